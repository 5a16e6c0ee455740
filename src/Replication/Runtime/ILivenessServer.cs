namespace Replication.Runtime;

/// <summary>A transport that can answer liveness probes before it is started.</summary>
internal interface ILivenessServer
{
    /// <summary>Reports the node as live but not ready while work runs, and rejects clients and peers.</summary>
    /// <param name="phase">What clients are told that the node is doing.</param>
    /// <param name="work">Starts the work.</param>
    /// <param name="cancellationToken">Cancels the start of the listener.</param>
    Task ServeDuringAsync(string phase, Func<Task> work, CancellationToken cancellationToken);
}
