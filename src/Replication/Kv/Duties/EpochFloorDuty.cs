using Replication.Cluster.Levels;
using Replication.Diagnostics;
using Replication.Geo.State;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;

namespace Replication.Kv.Duties;

/// <summary>Raises a store to the epoch that a restore or recovery asked for. That needs the upgrade, which writes
/// wait for only if the operator chose the epoch.</summary>
internal sealed class EpochFloorDuty(KvStateMachine machine, StoreEnvironment environment)
{
    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private bool _isHolding;
    private bool _hasWarned;

    private bool IsDue => environment.MinEpoch() is > 1 and int floor && machine.PublishedHead?.WriteEpoch < floor;

    public bool HoldsWrites() => _isHolding =
        IsDue && machine.PublishedHead is { } head
        && (head.Has(Feature.ChosenEpochs) || head.WriteEpoch < environment.ChosenEpoch);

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

        if (!head.Has(Feature.ChosenEpochs))
        {
            if (!_hasWarned && head.WriteEpoch < environment.ChosenEpoch)
            {
                turn.Logger.EpochNeedsUpgrade(group.Name, environment.ChosenEpoch);
            }
            else if (!_hasWarned)
            {
                turn.Logger.EpochBelowFloor(group.Name, environment.MinEpoch());
            }

            _hasWarned = true;
            return Instant.Never;
        }

        if (turn.Now >= _proposer.ReadyAt)
        {
            _proposer.Propose(group, EpochRules.Raise(head, environment.MinEpoch(), environment.Entropy).ToPayload());
        }

        return _proposer.ReadyAt;
    }
}
