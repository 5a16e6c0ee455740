namespace Replication.Load.Systems;

/// <summary>A system that replaces a leader that dies.</summary>
internal interface IElectedSystem : ILoadedSystem
{
    /// <summary>Gets the process and the data directory of each node.</summary>
    IEnumerable<(int ProcessId, string Directory)> Nodes { get; }

    /// <summary>Sets a key by way of whoever leads; true if it was acknowledged.</summary>
    Task<bool> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken);

    /// <summary>Gets the leader's term, of several groups the sum: it grows with each election.</summary>
    Task<long> TermAsync();

    /// <summary>Gets what the nodes have logged; null if it isn't known.</summary>
    NodeLogs? Logs() => null;

    /// <summary>Finds the leader and readies the client to do without it; the returned act kills it and ends
    /// when its process is gone.</summary>
    Task<Func<Task>> PrepareKillAsync();

    /// <summary>Starts the killed node again and waits until it has caught up.</summary>
    Task RestoreAsync();

    /// <summary>Starts an empty node, adds it as a learner, and waits until it has applied everything that was
    /// committed before.</summary>
    Task AddLearnerAsync(CancellationToken limit);
}
