using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Transport;

namespace Replication.Kv.Duties;

/// <summary>What a store's group does on its own: turning revisions on, history retention and lease expiry.</summary>
internal sealed class StoreDuties : IGroupDuties
{
    private readonly HistoryRetention _retention;
    private readonly LeaseExpiry _leases;

    public StoreDuties(KvStateMachine machine, KeyValueStoreOptions options, StoreEnvironment environment)
    {
        (Machine, Options, Environment) = (machine, options, environment);
        machine.Timers.Drift = environment.ClockDrift;
        _retention = new HistoryRetention(options, environment);
        _leases = new LeaseExpiry(machine.Timers);
        Gate = new RevisionGate(machine, options, environment, _retention);
    }

    public KvStateMachine Machine { get; }

    public KeyValueStoreOptions Options { get; }

    public StoreEnvironment Environment { get; }

    public RevisionGate Gate { get; }

    public Instant Run(ReplicaGroup group, TurnContext turn)
    {
        // A leader knows the whole committed state once it has applied an entry of its own term.
        bool leads = group.Raft.Role == RaftRole.Leader && group.AppliedId.Term == group.Raft.CurrentTerm
            && !turn.IsStopping;
        Instant deadline = Gate.Run(group, turn, leads);
        if (Machine.PublishedHead is { } head)
        {
            deadline = Instant.Min(deadline, _leases.Run(group, head, turn.Now, leads && head.IsPrimary));
            deadline = leads ? Instant.Min(deadline, _retention.Run(group, turn, head, Machine.LogTime)) : deadline;
        }

        return deadline;
    }

    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => Gate.HoldsWrites(group, turn);

    public bool Intercept(ReplicaGroup group, TurnContext turn, NodeId from, PeerMessage message)
    {
        if (message is FormatReport report)
        {
            Gate.Received(group, turn, from, report);
            return true;
        }

        return Gate.Refuses(group, turn, from);
    }

    public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) =>
        CommandEnvelope.TryReadKnown(payload, out _, out ReadOnlyMemory<byte> body)
        && StoreCommand.TryRead(body, out StoreCommand command)
            ? (command.After.Timestamp, command.IsTentative)
            : default;
}
