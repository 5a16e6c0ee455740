using Replication.Diagnostics;
using Replication.Geo.State;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;

namespace Replication.Kv.Duties;

/// <summary>Raises a store to the epoch that a restore or recovery of this node asked for. Writes wait for that.
/// </summary>
internal sealed class EpochFloorDuty(KvStateMachine machine, StoreEnvironment environment)
{
    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private bool _isHolding;
    private bool _hasWarned;

    private bool IsDue => environment.MinEpoch > 1 && machine.PublishedHead?.WriteEpoch < environment.MinEpoch;

    public bool HoldsWrites() => _isHolding = IsDue;

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        if (_isHolding && !HoldsWrites())
        {
            group.Slot.Wake();
        }

        // The epoch of a recovery comes first, because it marks where the history was cut.
        if (!leads || !IsDue || machine.PublishedHead is not { } head || head.Incarnation < environment.Incarnation())
        {
            return Instant.Never;
        }

        if (!head.IsUpgraded)
        {
            if (!_hasWarned)
            {
                _hasWarned = true;
                turn.Logger.EpochNeedsUpgrade(group.Name, environment.MinEpoch);
            }

            return Instant.Never;
        }

        if (turn.Now >= _proposer.ReadyAt)
        {
            _proposer.Propose(group, EpochRules.Raise(head, environment.MinEpoch, environment.Entropy).ToPayload());
        }

        return _proposer.ReadyAt;
    }
}
