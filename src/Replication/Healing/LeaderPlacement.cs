using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Healing;

/// <summary>Decides whether a group's leadership moves off this node, and where to.</summary>
/// <remarks>Leadership moves only between voters of equal priority. Raft would return it from a lower priority, and
/// gives it to a higher one by itself.</remarks>
internal sealed class LeaderPlacement(IHealingNode node, HealingSettings settings, Func<NodeId, PeerHealth> peers)
{
    /// <summary>Decides about a move off a slow disk; null if no voter has been much faster for long enough.</summary>
    public Decision? DecideIfSlow(LedGroup group, TimeSpan ownLatency)
    {
        Decision? blocked = null;
        foreach (RaftMember voter in Candidates(group)
            .Where(voter => peers(voter.Id).FasterFor >= settings.MoveLeaderAfter)
            .OrderBy(voter => peers(voter.Id).Leaders))
        {
            string? obstacle = Obstacle(group, voter);
            Decision decision = new(
                HealingGoal.LeaveSlowNode,
                $"move leadership from slow node {node.Id} to node {voter.Id}",
                $"flushes take {Decision.Milliseconds(ownLatency)} here and "
                    + $"{Decision.Milliseconds(peers(voter.Id).Report!.FlushLatency)} there, and have been much slower "
                    + $"for {Decision.Seconds(settings.MoveLeaderAfter)}")
            {
                Target = voter.Id,
                Obstacle = obstacle,
            };
            if (obstacle is null)
            {
                return decision;
            }

            blocked ??= decision;
        }

        return blocked;
    }

    /// <summary>Decides about a move for balance; null if there is none to make.</summary>
    /// <remarks>A move needs a difference of two leaders. It therefore lowers the sum of the squared counts, and
    /// balancing ends.</remarks>
    public Decision? DecideIfUnbalanced(LedGroup group, int ownLeaders, TimeSpan ownLatency)
    {
        // A new leader would start its wait for a dead voter from the beginning.
        if (group.Members.Any(member => member.Votes && !group.IsActive(member.Id)))
        {
            return null;
        }

        PeerHealth? target = Candidates(group)
            .Where(voter => peers(voter.Id) is var peer
                && ownLeaders - peer.Leaders >= 2 && peer.LighterFor >= settings.MoveLeaderAfter
                && !PeerHealth.IsMuchSlower(peer.Report!.FlushLatency, ownLatency) && Obstacle(group, voter) is null)
            .Select(voter => peers(voter.Id)).MinBy(peer => peer.Leaders);
        return target is null ? null : new Decision(
            HealingGoal.BalanceLeaders,
            $"move leadership to node {target.Id} for balance",
            $"this node leads {ownLeaders} groups and the target leads {target.Report!.Leaders}, and they have "
                + $"differed by two or more for {Decision.Seconds(target.LighterFor)}")
        {
            Target = target.Id,
        };
    }

    // The wait also leaves a leader where an operator has just put it.
    private IEnumerable<RaftMember> Candidates(LedGroup group) =>
        group.IsChanging || group.UndisturbedFor < settings.MoveLeaderAfter || group.Joining is not null
            ? []
            : group.Members.Where(member =>
                member.Role == MemberRole.Voter && member.Id != node.Id && peers(member.Id).Report is not null);

    private string? Obstacle(LedGroup group, RaftMember voter) =>
        voter.Priority != group.Status.Raft.Membership.Find(node.Id)?.Priority ? "that node has another priority"
        : !node.AllowsPlacement(group.Status.Name, voter.Id) ? "a residency rule excludes that node"
        : !peers(voter.Id).Report!.AcceptsLeaders ? "that node's disk is full, or was slow recently"
        : !group.IsCaughtUp(voter.Id) || group.UptimeOf(voter.Id) < settings.MoveLeaderAfter
            ? "that node is behind, or has not been responding steadily"
        : null;
}
