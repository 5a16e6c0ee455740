using System.Numerics;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>On the leader, replicates the store's limits and has history trimmed by age and holds expired. The state
/// machine trims by size itself.</summary>
internal sealed class HistoryRetention(KeyValueStoreOptions options, StoreEnvironment environment)
{
    private const long MinDiskBytes = 1 << 20;

    // Replacing the largest value by another must fit.
    private const long MinEntryBytes = 8 << 20;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RaiseInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CompactionGrace = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(10);

    private readonly LeaderProposer _proposer = new();
    private StoreHead? _checked;
    private (HybridTimestamp Time, Instant SeenAt) _log;
    private Instant _checkAt;
    private Instant _dueAt;
    private Instant _raiseAt;
    private Instant _ageAt;
    private Instant _warnAt;
    private Instant _discardAt = Instant.Never;

    /// <summary>Gets the configured limits, lowered to what the disk and the memory allow.</summary>
    public StoreLimits LimitsFor(ReplicaGroup group, TurnContext turn, long historyBytes, bool isEtcd = false)
    {
        // A quarter leaves room for keys and other stores. Powers of two keep the limits from changing often.
        long space = ((turn.CheckpointSpaceBytes - environment.DiskReserveBytes) / 4) + (historyBytes / 4);
        long disk = group.IsOutOfSpace ? MinDiskBytes : RoundDown(Math.Max(space, MinDiskBytes));
        long memory = RoundDown(Math.Min(environment.MemoryLimitBytes / 3, group.Resources.SmallestMemoryBytes) | 1);
        return new StoreLimits(
            Math.Min(isEtcd ? options.MaxEtcdHistoryBytes : options.MaxHistoryBytes, disk),
            Math.Min(options.MaxHeldHistoryBytes, disk),
            Math.Clamp(memory / 8, MinEntryBytes, StoreLimits.MaxEntryBytes),
            options.MaxLeases);
    }

    public Instant Run(ReplicaGroup group, TurnContext turn, StoreHead head, HybridTimestamp logTime)
    {
        Instant readyAt = Instant.Max(_checkAt, _proposer.ReadyAt);
        if (turn.Now < readyAt)
        {
            return ReferenceEquals(head, _checked) ? Instant.Max(readyAt, _dueAt) : readyAt;
        }

        WarnOfEtcdTrim(group, turn, head);
        (_checked, _checkAt) = (head, turn.Now + CheckInterval);
        _discardAt = head.OldestChange > head.Start.Revision + 1
            ? Instant.Min(_discardAt, turn.Now + CompactionGrace)
            : Instant.Never;

        // A leader that alone is out of space is about to hand over, and the others keep their history.
        StoreLimits limits = turn.IsDiskFull
            && group.Resources.HasQuorumOfPeersWithSpace(group.Raft.Membership, group.Peers)
            ? head.Limits
            : LimitsFor(group, turn, head.HistoryBytes, head.IsEtcd);
        _dueAt = Instant.Min(
            limits == head.Limits ? Instant.Never
                : limits.HistoryBytes < head.Limits.HistoryBytes ? turn.Now : _raiseAt,
            TrimAt(head, turn.Now, EstimateLogTime(turn, logTime)));
        _dueAt = Instant.Min(_dueAt, _discardAt);
        if (_dueAt > turn.Now)
        {
            return _dueAt;
        }

        (_raiseAt, _ageAt) = (turn.Now + RaiseInterval, turn.Now + (options.MaxHistoryAge / 10));
        _discardAt = Instant.Never;
        long maxAge = (long)options.MaxHistoryAge.TotalMilliseconds;
        _proposer.Propose(group, StoreCommand.Of(StoreCommandKind.Retain, [maxAge, .. limits.ToNumbers()]).ToPayload());
        return _proposer.ReadyAt;
    }

    private static long RoundDown(long bytes) => 1L << BitOperations.Log2((ulong)bytes);

    // etcd's clients expect history to stay until they compact it. Only a limit discards the record of the oldest
    // revision: a compaction or a jump keeps it.
    private void WarnOfEtcdTrim(ReplicaGroup group, TurnContext turn, StoreHead head)
    {
        if (head.IsEtcd && turn.Now >= _warnAt && head.HistoryId == _checked?.HistoryId
            && head.OldestRevision > Math.Max(_checked.OldestRevision, head.CompactedRevision)
            && head.IsPrimary && head.Start.Revision == head.OldestRevision)
        {
            _warnAt = turn.Now + WarningInterval;
            turn.Logger.EtcdHistoryTrimmed(
                group.Name, head.OldestRevision, head.Limits.HistoryBytes, head.Limits.EntryBytes);
        }
    }

    // While the log is ahead of the clock, its time runs at half speed, but only a new entry shows that.
    private long EstimateLogTime(TurnContext turn, HybridTimestamp logTime)
    {
        _log = logTime == _log.Time ? _log : (logTime, turn.Now);
        long elapsed = (long)(turn.Now - _log.SeenAt).TotalMilliseconds;
        return Math.Max(turn.UtcUnixMilliseconds, logTime.UnixMilliseconds + (elapsed / 2));
    }

    private Instant TrimAt(StoreHead head, Instant now, long logMilliseconds)
    {
        bool isTrimmed = head.HistoryBytes == 0 || head.OldestRevision == head.Revision;
        Instant at = isTrimmed || head.IsEtcd ? Instant.Never : Instant.Max(
            _ageAt, When(head.Start.Timestamp.UnixMilliseconds + (long)options.MaxHistoryAge.TotalMilliseconds));
        return head.Holds.Length == 0 ? at
            : head.Holds[0].Revision < head.OldestRevision ? now
            : Instant.Min(at, When(head.Holds.Min(hold => hold.Until)));

        Instant When(long milliseconds) => now + TimeSpan.FromMilliseconds(Math.Max(0, milliseconds - logMilliseconds));
    }
}
