using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine;

/// <summary>Which versions reads at a timestamp may still need: those of the last stretch of log time, and what open
/// snapshots hold.</summary>
/// <remarks>For the owner. Log time is the timestamps of applied entries; no clock is read.</remarks>
internal sealed class VersionWindow
{
    private const int OpenGatesMax = 64;
    private const int FloorStepShare = 16;

    private readonly VersionTree _tree;
    private readonly ValueLedger _ledger;
    private readonly long _length;
    private readonly BlockQueue<KeyVersion> _successors = new();
    private readonly BlockQueue<RetiredGate> _retired = new();

    /// <summary>Creates a window that begins at a moment.</summary>
    /// <param name="length">How long it is.</param>
    /// <param name="begin">The moment before which nothing is known.</param>
    /// <param name="tree">Loses the keys whose tombstones are out of the window, and gets its nodes back.</param>
    /// <param name="ledger">Hears of versions that nobody needs.</param>
    public VersionWindow(TimeSpan length, HybridTimestamp begin, VersionTree tree, ValueLedger ledger)
    {
        _length = HybridTimestamp.FromUnixMilliseconds((long)length.TotalMilliseconds).Value;
        _tree = tree;
        _ledger = ledger;
        Floor = begin;
        PruneFloor = begin;
    }

    /// <summary>Gets the trees of all key spaces, which share one node pool.</summary>
    public required VersionTree[] Trees { private get; init; }

    /// <summary>Gets the earliest moment that a new snapshot may ask for.</summary>
    public HybridTimestamp Floor { get; private set; }

    /// <summary>Gets the earliest moment that any snapshot may ask for.</summary>
    public HybridTimestamp PruneFloor { get; private set; }

    /// <summary>Gets the gate that snapshots at a timestamp enter.</summary>
    public SnapshotGate Gate { get; private set; } = new();

    /// <summary>Gets the record bytes of overwritten and deleted versions that are not pruned yet.</summary>
    public long RetainedBytes { get; private set; }

    /// <summary>Gets whether publishing again at the same log time would bring pruning forward.</summary>
    public bool CanPrune(HybridTimestamp now) =>
        _successors.TryPeek(out KeyVersion oldest)
        && (oldest.Timestamp <= PruneFloor
            || (_retired.TryPeek(out RetiredGate retired) ? !retired.Gate.IsInUse : IsFloorDue(now)));

    /// <summary>A version came after another one of its key, or deleted the key.</summary>
    public void Add(KeyVersion successor)
    {
        _successors.Enqueue(successor);
        RetainedBytes += successor.Older is { } older ? ValueRecord.SizeOf(older) : 0;
    }

    /// <summary>Moves the floor up to a moment less the window's length; what is published next must carry the new
    /// floor and gate.</summary>
    public void MoveTo(HybridTimestamp now)
    {
        HybridTimestamp floor = new(now.Value - _length);
        if (!IsFloorDue(now) || _retired.Count == OpenGatesMax)
        {
            return;
        }

        _retired.Enqueue(new RetiredGate(Gate, floor, _tree.Nodes.Retired));
        Gate = new SnapshotGate();
        Floor = floor;
    }

    /// <summary>Lets go of the moments before the floor, as far as no snapshot is open there; once the floor is
    /// published.</summary>
    public void ShutGates()
    {
        while (_retired.TryPeek(out RetiredGate oldest) && oldest.Gate.TryShut())
        {
            PruneFloor = oldest.FloorAfter;
            _tree.Nodes.Release(oldest.RetiredNodes);
            _retired.Dequeue();
        }
    }

    /// <summary>Drops versions that are older than any snapshot may ask for.</summary>
    /// <param name="steps">The most versions to look at.</param>
    public void Prune(int steps)
    {
        for (; steps > 0 && _successors.TryPeek(out KeyVersion oldest) && oldest.Timestamp <= PruneFloor; steps--)
        {
            _successors.Dequeue();
            DropBehind(oldest);
        }
    }

    private bool IsFloorDue(HybridTimestamp now) =>
        now.Value - _length - Floor.Value >= Math.Max(1, _length / FloorStepShare);

    private void DropBehind(KeyVersion version)
    {
        if (version.Older is { } older)
        {
            RetainedBytes -= ValueRecord.SizeOf(older);
            version.Older = null;
            if (!version.IsDead)
            {
                _ledger.Kill(older);
                _ledger.Relinked(version);
            }
        }

        if (version.IsTombstone && !version.IsSuperseded)
        {
            Trees[(int)version.Space].Remove(version.Key);
            _ledger.Kill(version);
        }
    }

    private readonly record struct RetiredGate(SnapshotGate Gate, HybridTimestamp FloorAfter, long RetiredNodes);
}
