using Replication.Groups;
using Replication.Groups.Formats;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Transport;

namespace Replication.Kv.Duties;

/// <summary>What a store's group does on its own: format upgrades, history retention and lease expiry.</summary>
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
        bool leads = FormatGate.Leads(group, turn);
        Instant deadline = Gate.Run(group, turn, leads);
        if (Machine.PublishedHead is { } head)
        {
            deadline = Instant.Min(deadline, _leases.Run(group, head, turn.Now, leads && head.IsPrimary));
            deadline = leads ? Instant.Min(deadline, _retention.Run(group, turn, head, Machine.LogTime)) : deadline;
        }

        return deadline;
    }

    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => Gate.HoldsWrites(group, turn);

    public bool Intercept(ReplicaGroup group, TurnContext turn, NodeId from, PeerMessage message) =>
        Gate.Intercept(group, turn, from, message);

    public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) =>
        CommandEnvelope.TryReadKnown(payload, out _, out ReadOnlyMemory<byte> body)
        && StoreCommand.TryRead(body, out StoreCommand command)
            ? (command.After.Timestamp, command.IsTentative)
            : default;
}
