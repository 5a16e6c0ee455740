using Microsoft.Extensions.DependencyInjection;

namespace Replication;

/// <summary>Keeps the hosted jobs, relays and consumers of an embedded node in the primary region.</summary>
internal interface IWorkTurns
{
    /// <summary>Gets whether the node has started. A client always has.</summary>
    bool IsStarted { get; }

    Task WaitForStartAsync(CancellationToken stop);

    /// <summary>Tells whether the other cluster writes a group.</summary>
    bool IsStandby(string group);

    /// <summary>Runs work whenever this cluster writes a group, until the work returns by itself or is stopped.
    /// </summary>
    /// <param name="group">The store or log.</param>
    /// <param name="work">Its token also fires before a switchover, which then waits for it to return.</param>
    /// <param name="stop">Stops the work or the wait, without an exception.</param>
    Task RunAsync(string group, Func<CancellationToken, Task> work, CancellationToken stop);
}

/// <summary>Finds the turns of a store or log. Work on those of a client runs in any region.</summary>
internal static class WorkTurns
{
    public static IWorkTurns Always { get; } = new Unlimited();

    public static object KeyOf<THandle>(string name) => (typeof(THandle), name);

    public static IWorkTurns Of<THandle>(IServiceProvider provider, string name) =>
        provider.GetKeyedService<IWorkTurns>(KeyOf<THandle>(name)) ?? Always;

    /// <summary>Finds them for a partitioned name, which belongs to the application's only node or client.</summary>
    public static IWorkTurns OfPartitions(IServiceProvider provider) => provider.GetService<IWorkTurns>() ?? Always;

    private sealed class Unlimited : IWorkTurns
    {
        public bool IsStarted => true;

        public Task WaitForStartAsync(CancellationToken stop) => Task.CompletedTask;

        public bool IsStandby(string group) => false;

        public Task RunAsync(string group, Func<CancellationToken, Task> work, CancellationToken stop) => work(stop);
    }
}
