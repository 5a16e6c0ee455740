using Microsoft.Extensions.Logging;
using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Log.Machine;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Log.Links;

/// <summary>What a log's group does on its own: the format gate, and retention.</summary>
internal sealed partial class LogDuties(LogStateMachine machine, Func<int> incarnation, long entropy)
    : FormatGate, IGroupDuties
{
    private const long MaxSleepMilliseconds = 60_000;

    private static readonly TimeSpan RetentionInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan DiskPollInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly LeaderProposer _retention = new();
    private Instant _retainAt;
    private Instant _pollAt;
    private Instant _warnAt;

    public bool HoldsUpgrade { get; init; }

    public override int Format => machine.PublishedHead?.Format ?? GroupFormat.First;

    protected override bool HasFormats => machine.LinkEngine is not null;

    protected override bool IsNew => machine.LinkEngine is { PublishedTimestamp.Value: 0 };

    protected override bool IsRecovered(Term term) => (machine.PublishedHead?.Incarnation ?? 1) < IncarnationIn(term);

    public Instant Run(ReplicaGroup group, TurnContext turn)
    {
        bool leads = GroupRoles.Leads(group, turn);
        Instant deadline = Run(group, turn, leads);
        return leads && !AwaitsFormat ? Instant.Min(deadline, RunRetention(group, turn)) : deadline;
    }

    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => HoldsWrites(group);

    public bool HoldsReads(ReplicaGroup group, TurnContext turn) => HoldsReads(group);

    public bool IsUrgent(ReadOnlySpan<byte> payload) =>
        payload is [CommandEnvelope.Format, (byte)CommandKind.Command, _, var kind, ..]
        && LogControl.IsOne(payload[2..]) && (LogCommandKind)kind is LogCommandKind.Commit or LogCommandKind.Release;

    public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) => default;

    protected override bool NeedsSegment(Term term, bool hasWrites) =>
        machine.PublishedHead?.NeedsSegment(term, hasWrites) == true;

    protected override byte[] EntryFor(ReplicaGroup group, TurnContext turn, int format)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(format, GroupFormat.Guarded);
        return new LogUpkeep(IncarnationIn(group.Raft.CurrentTerm), entropy) { Format = format }.ToPayload();
    }

    private long IncarnationIn(Term term) => incarnation() + RecoveryTerms.NumberOf(term);

    private Instant RunRetention(ReplicaGroup group, TurnContext turn)
    {
        if (machine.PublishedHead is not { Settings.Retention: not { MaxAge: null, MaxBytes: null } } head)
        {
            return Instant.Never;
        }

        long now = Math.Max(turn.UtcUnixMilliseconds, machine.LinkEngine!.PublishedTimestamp.UnixMilliseconds);
        bool awaitsGate = !HoldsUpgrade && RetentionRules.NeedsNewerFormat(head);
        if (!awaitsGate && (head.Settings.Retention.WaitUpToBytes is not null || !RetentionRules.IsHeld(head, now)))
        {
            return Retain(group, turn, head, now, lowDisk: NodeId.None);
        }

        // The default wait lasts only while the replicas have space, which an idle log must ask for.
        if (turn.Now >= _pollAt)
        {
            _pollAt = turn.Now + DiskPollInterval;
            group.Resources.Poll(group.Raft.Membership);
        }

        NodeId lowDisk = group.Resources.FindLowDisk();
        return awaitsGate && lowDisk.IsNone ? _pollAt : Instant.Min(_pollAt, Retain(group, turn, head, now, lowDisk));
    }

    private Instant Retain(ReplicaGroup group, TurnContext turn, LogHead head, long now, NodeId lowDisk)
    {
        if (RetentionRules.NextEntryAt(head, !lowDisk.IsNone) is not long dueAt)
        {
            return Instant.Never;
        }

        if (dueAt > now)
        {
            return turn.Now + TimeSpan.FromMilliseconds(Math.Min(dueAt - now, MaxSleepMilliseconds));
        }

        if (turn.Now >= _retainAt && turn.Now >= _retention.ReadyAt)
        {
            if (!lowDisk.IsNone && turn.Now >= _warnAt)
            {
                _warnAt = turn.Now + WarningInterval;
                RetentionStopsWaiting(turn.Logger, group.Name, lowDisk.Value);
            }

            // A test that advances its clock expects records to expire.
            long maxStep = turn.Clock.IsDisabled ? 0 : RetentionClock.MaxStep;
            _retainAt = turn.Now + RetentionInterval;
            _retention.Propose(group, LogControl.Retain(maxStep, !lowDisk.IsNone).ToPayload());
        }

        return _retainAt > _retention.ReadyAt ? _retainAt : _retention.ReadyAt;
    }

    [LoggerMessage(3753, LogLevel.Warning, "Log {GroupName}: retention trims records that a consumer or standby still "
        + "needs, because node {NodeId} has less than a fifth of its disk free. Add space, or set WaitUpToBytes.")]
    private static partial void RetentionStopsWaiting(ILogger logger, string groupName, int nodeId);
}
