namespace Replication.Load.Systems;

/// <summary>Three server processes on loopback with their data on disk.</summary>
internal interface IServers : IAsyncDisposable
{
    /// <summary>Starts three fresh nodes and waits for a leader.</summary>
    Task StartAsync(string directory);

    /// <summary>Gets the processor time of the server processes that live.</summary>
    ServerTimes Times();
}
