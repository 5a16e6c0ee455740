using Replication.Groups.Resources;
using Replication.Kv.History;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>What a store needs to know about its node.</summary>
/// <param name="Node">This node.</param>
/// <param name="Entropy">Random bits, different at each start, for a new history id.</param>
internal sealed record StoreEnvironment(NodeId Node, long Entropy)
{
    /// <summary>Gets the cluster's incarnation, which a joining node learns after its start.</summary>
    public Func<int> Incarnation { get; init; } = () => 1;

    /// <summary>Gets the lowest epoch in which the store may accept writes once it is upgraded.</summary>
    public Func<int> MinEpoch { get; init; } = () => 0;

    /// <summary>Gets the clock of a test, if any; see <see cref="ExactExpiry"/>.</summary>
    public Func<Instant>? TestClock { get; init; }

    public double ClockDrift { get; init; } = 0.1;

    public long DiskReserveBytes { get; init; }

    public RequestMemory Requests { get; init; } = RequestMemory.Unlimited;

    public long MemoryLimitBytes { get; init; } = long.MaxValue;

    public HistoryCacheBudget? HistoryCaches { get; init; }

    /// <summary>Gets a number that rises with each recovery of the cluster, or of a group that is in a term.</summary>
    public long IncarnationIn(Term term) => Incarnation() + RecoveryTerms.NumberOf(term);
}
