using Replication.Geo.State;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>Raises a store to the epoch that a restore or recovery asked for. Writes wait for that.</summary>
internal sealed class EpochFloorDuty(KvStateMachine machine, StoreEnvironment environment)
{
    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private bool _isHolding;

    private bool IsDue => environment.MinEpoch() is > 1 and int floor && machine.PublishedHead?.WriteEpoch < floor;

    public bool HoldsWrites() => _isHolding = IsDue;

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        if (_isHolding && !HoldsWrites())
        {
            group.Slot.Wake();
        }

        // The epoch of a recovery comes first, because it marks where the history was cut.
        if (!leads || !IsDue || machine.PublishedHead is not { } head
            || head.Incarnation < environment.IncarnationIn(group.Raft.CurrentTerm))
        {
            return Instant.Never;
        }

        if (turn.Now >= _proposer.ReadyAt)
        {
            _proposer.Propose(group, EpochRules.Raise(head, environment.MinEpoch(), environment.Entropy).ToPayload());
        }

        return _proposer.ReadyAt;
    }
}
