using Microsoft.Extensions.Logging;
using Replication.Geo.State;
using Replication.Raft;

namespace Replication.Geo.Shell;

/// <summary>Carries link messages to a group in another cluster, preferably to its leader.</summary>
/// <remarks>Every request may be repeated. A call fails with a <see cref="ReplicationException"/> if no node responds
/// within a few seconds; a server responds within about one. A stream has a message at least every second, and fails
/// if it stalls. Messages can be as large as a revision.</remarks>
internal interface ILinkTransport
{
    ValueTask<ReadOnlyMemory<byte>> CallAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, CancellationToken cancellationToken);

    /// <summary>Streams until <paramref name="admits"/> refuses the size of a message that begins to arrive.</summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, Func<long, bool> admits,
        CancellationToken cancellationToken);
}

/// <summary>Who sent a link message, as the transport has authenticated it.</summary>
/// <param name="IsOperator">Whether it may do everything: an operator, a member, or anyone without TLS.</param>
/// <param name="Cluster">The cluster whose node it is; null if it is no node.</param>
internal readonly record struct LinkCaller(bool IsOperator, Guid? Cluster = null);

/// <summary>What links need from their node.</summary>
/// <param name="ClusterId">This cluster.</param>
/// <param name="Transport">Reaches other clusters; null if the node cannot.</param>
/// <param name="Entropy">Random bits, different for each node and start.</param>
/// <param name="Logger">The log.</param>
internal sealed record LinkEnvironment(Guid ClusterId, ILinkTransport? Transport, long Entropy, ILogger Logger)
{
    /// <summary>Gets what starts a background loop outside the current step.</summary>
    public Func<Func<Task>, Task> Spawn { get; init; } = Task.Run;

    /// <summary>Gets what lists the cluster's nodes. It returns null without a catalog.</summary>
    public Func<Membership?> ClusterNodes { get; init; } = () => null;

    /// <summary>Gets what lists the addresses of nodes that have been in the cluster, and may have left.</summary>
    public Func<IEnumerable<Uri>> EarlierNodes { get; init; } = () => [];

    /// <summary>Gets the role and the lease of the whole node.</summary>
    public ClusterGuard Cluster { get; init; } = new();

    /// <summary>Gets what asks the leader of another group for its status, wherever it is. Null if none replies.
    /// </summary>
    public Func<string, CancellationToken, Task<GeoStatus?>> FindCopyAsync { get; init; } =
        (_, _) => Task.FromResult<GeoStatus?>(null);

    /// <summary>Gets what tells whether a group is a key-value store that this cluster has or awaits, and can copy.
    /// </summary>
    public Func<string, bool> MayCopyStore { get; init; } = _ => false;

    public KeyValueLimits Limits { get; init; } = new();

    public LinkBudget Sending { get; init; } = LinkBudget.Unlimited;

    public LinkBudget Receiving { get; init; } = LinkBudget.Unlimited;

    /// <summary>Gets the budget for new changes, which must not wait behind long copies.</summary>
    public LinkBudget Arriving { get; init; } = LinkBudget.Unlimited;

    public ProbeTurns Probes { get; init; } = new();

    public double ClockDrift { get; init; } = 0.1;

    public TimeSpan WriteTimeout { get; init; } = TimeSpan.FromSeconds(10);

    public TimeSpan ReadTimeout { get; init; } = TimeSpan.FromSeconds(5);
}
