using Replication.Cluster.Nodes;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Placement;

/// <summary>Lets one node of the cluster act at a time.</summary>
/// <remarks>A node announces that it waits, and acts once that has reached its peers, no peer acts, and no peer with a
/// lower id waits. This excludes others only while reports arrive. Safety does not depend on it: a group accepts one
/// change at a time, and only for the members that the decision was based on.</remarks>
internal sealed class HealingTurn(NodeId self, PlacementSettings settings)
{
    private TimeSpan _since;

    public HealingActivity Activity { get; private set; }

    /// <summary>Asks for the turn, or keeps it. Returns whether this node has it.</summary>
    public bool TryTake(TimeSpan now, IEnumerable<PeerHealth> peers)
    {
        if (Activity == HealingActivity.Idle)
        {
            (Activity, _since) = (HealingActivity.Waiting, now);
        }
        else if (Activity == HealingActivity.Acting || (now - _since >= settings.ReportDelay && !peers.Any(GoesFirst)))
        {
            (Activity, _since) = (HealingActivity.Acting, now);
        }

        return Activity == HealingActivity.Acting;
    }

    /// <summary>Notes that an action has just ended.</summary>
    public void Used(TimeSpan now) => _since = now;

    /// <summary>Gives the turn up, once the reports show the effect of the last action.</summary>
    public void Release(TimeSpan now)
    {
        if (Activity == HealingActivity.Waiting || now - _since >= settings.ReportDelay)
        {
            Activity = HealingActivity.Idle;
        }
    }

    private bool GoesFirst(PeerHealth peer) => peer.Report?.Activity == HealingActivity.Acting
        || (peer.Report?.Activity == HealingActivity.Waiting && peer.Id.Value < self.Value);
}
