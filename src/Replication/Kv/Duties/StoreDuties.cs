using Replication.Cluster.Levels;
using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Kv.Indexes;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Kv.Duties;

/// <summary>What a store's group does on its own: format upgrades, history retention, expiry and index builds.
/// </summary>
internal sealed class StoreDuties : IGroupDuties
{
    private static readonly TimeSpan ArbiterPoll = TimeSpan.FromMilliseconds(250);

    private readonly EpochFloorDuty _floor;
    private readonly HistoryRetention _retention;
    private readonly LeaseExpiry _leases;
    private readonly LeaseLoader _loader;
    private readonly DeadlineExpiry _deadlines;
    private readonly DowntimeHold? _downtime;
    private readonly ExactExpiry? _exact;
    private readonly IndexDuty _indexes = new();

    public StoreDuties(KvStateMachine machine, KeyValueStoreOptions options, StoreEnvironment environment)
    {
        (Machine, Options, Environment) = (machine, options, environment);
        machine.Timers.Drift = environment.ClockDrift;
        _retention = new HistoryRetention(options, environment);
        _leases = new LeaseExpiry(machine.Timers);
        _loader = new LeaseLoader(machine);
        _deadlines = new DeadlineExpiry(machine);
        machine.Timers.Clock.Replacement = environment.TestClock;
        _exact = environment.TestClock is null ? null : new ExactExpiry(machine.Timers);
        _downtime = _exact is null ? new DowntimeHold(machine) : null;
        _floor = new EpochFloorDuty(machine, environment);
        Gate = new RevisionGate(machine, options, environment, _retention);

        // A test's clock does not advance the lease clock, so the index does not tell which lease ends next.
        machine.Timers.Capacity = _exact is null ? options.LeasesInMemory : int.MaxValue;
    }

    public KvStateMachine Machine { get; }

    public KeyValueStoreOptions Options { get; }

    public StoreEnvironment Environment { get; }

    public RevisionGate Gate { get; }

    public bool AwaitsFormat => Gate.AwaitsFormat;

    public Instant Run(ReplicaGroup group, TurnContext turn)
    {
        bool leads = GroupRoles.Leads(group, turn);
        Instant deadline = Gate.Run(group, turn, leads);
        if (Machine.PublishedHead is { } head && !Gate.AwaitsFormat)
        {
            deadline = Instant.Min(deadline, _floor.Run(group, turn, leads));
            bool isWritable = leads
                ? Machine.Guard!.IsActive(head.Geo, turn.Now)
                : head.IsPrimary && !group.Raft.Leader.IsNone;
            bool mayExpire = leads && !Gate.AwaitsEpoch(group.Raft.CurrentTerm);
            _leases.GoesFirst = leads && _downtime?.IsActive(group, turn) == true;
            deadline = Instant.Min(
                deadline,
                _exact?.Run(group, turn, head, leads) ?? _leases.Run(group, turn, head, mayExpire, isWritable));
            deadline = Instant.Min(deadline, _downtime?.Run(group, turn) ?? Instant.Never);
            deadline = Instant.Min(deadline, _deadlines.Run(group, turn, leads && head.IsPrimary));
            _loader.Run(group);

            // Nothing wakes an idle group when it regains its arbiter's lease.
            bool awaitsArbiter = leads && head.IsPrimary && !isWritable;
            deadline = awaitsArbiter ? Instant.Min(deadline, turn.Now + ArbiterPoll) : deadline;
            deadline = leads ? Instant.Min(deadline, _retention.Run(group, turn, head, Machine.LogTime)) : deadline;
            deadline = leads ? Instant.Min(deadline, _indexes.Run(group, head, turn.Now)) : deadline;
        }

        return deadline;
    }

    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) =>
        Gate.HoldsWrites(group) || _floor.HoldsWrites() || HoldsReads(group, turn);

    public bool HoldsReads(ReplicaGroup group, TurnContext turn) =>
        _deadlines.Holds(group, turn) || (_exact?.Holds(group, turn) ?? _downtime!.Holds(group, turn))
        || Gate.HoldsReads(group);

    public bool IsUrgent(ReadOnlySpan<byte> payload) =>
        payload is [CommandEnvelope.Format, (byte)CommandKind.Command, var format, var kind, ..]
        && format is StoreCommand.Format or GroupFormat.Guarded
        && (StoreCommandKind)kind is StoreCommandKind.KeepAlive or StoreCommandKind.Revoke
            or StoreCommandKind.Expire or StoreCommandKind.AdvanceLeaseClock or StoreCommandKind.TimedTick;

    public bool Ignores(ReplicaGroup group, TurnContext turn, NodeId peer) => Gate.Ignores(group, turn, peer);

    public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) =>
        CommandEnvelope.TryReadKnown(payload, out _, out ReadOnlyMemory<byte> body)
        && StoreCommand.TryRead(body, out StoreCommand command)
            ? (command.After.Timestamp, command.IsTentative)
            : default;
}
