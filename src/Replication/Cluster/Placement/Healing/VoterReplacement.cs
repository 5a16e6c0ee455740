using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Decides whether a group replaces a dead voter, and with which learner. With the record, the decision for
/// the catalog is one for the node list.</summary>
internal sealed class VoterReplacement(PlacementContext context, Func<NodeId, PeerHealth> peers)
{
    private PlacementSettings Settings => context.Settings;

    /// <summary>Gets a possible replacement if there is one, else an impossible one; null if no voter is dead.
    /// </summary>
    public Decision? Decide(LedGroup group)
    {
        Decision? blocked = null;

        // Data voters first: a spare does more good in their place than in a witness's.
        foreach (RaftMember voter in MembersOf(group).Where(member => member.Votes && IsOverdue(group, member.Id))
            .OrderBy(member => !member.HoldsData))
        {
            Decision decision = Decide(group, voter);
            if (decision.Obstacle is null)
            {
                return decision;
            }

            blocked ??= decision;
        }

        return blocked;
    }

    // A node that is silent, but not for long enough yet, needs no decision. One that is alive elsewhere is reported.
    private bool IsOverdue(LedGroup group, NodeId voter) => group.SilenceOf(voter) >= Settings.DeadAfter
        && (peers(voter).Absence >= Settings.DeadAfter || peers(voter).Absence < Settings.ReportLifetime);

    private Decision Decide(LedGroup group, RaftMember voter)
    {
        string role = voter.HoldsData ? "voter" : "witness";
        Decision decision = new(
            HealingGoal.ReplaceVoter,
            $"replace {role} {voter.Id}",
            $"it has not responded for {Decision.Seconds(group.SilenceOf(voter.Id))}, no node has heard from it for "
                + $"{Decision.Seconds(peers(voter.Id).Absence)}, and the members are {group.Status.Raft.Membership}");
        if (ObstacleOfGroup(group, voter) is { } obstacle)
        {
            return decision with { Obstacle = obstacle };
        }

        List<string> refusals = [];
        foreach (RaftMember spare in MembersOf(group).Where(member => member.Role == MemberRole.Learner)
            .OrderBy(member => member.Region != voter.Region).ThenByDescending(member => member.Priority))
        {
            if (ObstacleOfSpare(group, voter, spare) is { } refusal)
            {
                refusals.Add($"learner {spare.Id} {refusal}");
                continue;
            }

            return decision with
            {
                Action = $"{decision.Action} with learner {spare.Id}",
                Evidence = $"{decision.Evidence}; the learner is caught up and has responded for "
                    + Decision.Seconds(group.UptimeOf(spare.Id)),
                Target = spare.Id,
                Members = ChoiceOf(group).Replace(MembersOf(group), voter.Id, spare),
            };
        }

        if (FindOutsider(group, voter) is { } outsider)
        {
            return decision with
            {
                Action = $"add node {outsider.Id} as a spare for {role} {voter.Id}",
                Target = outsider.Id,
                Members = [.. group.Members.Append(outsider).OrderBy(member => member.Id)],
            };
        }

        return decision with
        {
            Obstacle = refusals.Count > 0 ? string.Join("; ", refusals) : "there is no spare; add a learner",
        };
    }

    // A pinned group gets no learners from the node list, so it may lack the spare that the cluster has.
    private RaftMember? FindOutsider(LedGroup group, RaftMember voter) =>
        context.View.State.Roster.Find(group.Id) is not { IsPinned: true }
        || group.Members.Any(member => !member.Votes && Fits(group, voter, member))
            ? null
            : context.Plan.Nodes.Members.Where(node => group.Status.Raft.Membership.Find(node.Id) is null)
                .Select(MemberLists.AsLearner).Where(node => Fits(group, voter, node))
                .OrderBy(node => node.Region != voter.Region).Cast<RaftMember?>().FirstOrDefault();

    private bool Fits(LedGroup group, RaftMember voter, RaftMember node) =>
        context.View.HealthOf(node.Id).IsUsable && Allows(group, node.Id) && LossOf(group, voter, node) is null;

    private bool IsNodeList(LedGroup group) => context.View.State.HasRecord && group.Id == context.Node.CatalogId;

    private IReadOnlyList<RaftMember> MembersOf(LedGroup group) =>
        IsNodeList(group) ? context.Plan.Nodes.Members : group.Members;

    private VoterChoice ChoiceOf(LedGroup group) =>
        new([], IsNodeList(group) ? context.Plan.Rules : [group.Status.CommitRule]);

    private string? LossOf(LedGroup group, RaftMember voter, RaftMember spare) =>
        ChoiceOf(group).LossOf(MembersOf(group), voter, spare);

    private bool Allows(LedGroup group, NodeId node) => IsNodeList(group)
        ? context.Plan.GroupThatExcludes(node) is null
        : context.Node.AllowsPlacement(group.Status.Name, node);

    private string? ObstacleOfGroup(LedGroup group, RaftMember voter)
    {
        if (peers(voter.Id).Absence < Settings.DeadAfter)
        {
            return "its node is alive; check that it has this group and can reach this node";
        }

        if (group.IsChanging || group.UndisturbedFor < Settings.DeadAfter)
        {
            return "the members or the leader are changing, or an operator changed the members recently";
        }

        if (group.Joining is { } joining)
        {
            return $"new member {joining} is still receiving the data";
        }

        // The other nodes would forget its address and region.
        if (context.View.GroupThatNeeds(voter.Id) is { } placed)
        {
            return $"its replica of '{placed}' must be replaced first; see 'replication rebalance --status'";
        }

        // A joint configuration commits only if the old members can, and it cannot be withdrawn.
        RaftMember[] active = [.. group.Members.Where(member => group.IsActive(member.Id))];
        return 2 * active.Count(member => member.Votes) <= group.Members.Count(member => member.Votes)
            ? "no majority responds"
            : group.Status.CommitRule.Obstacle(active) is { } unmet
                ? $"the remaining members cannot commit the change: {unmet}"
                : null;
    }

    private string? ObstacleOfSpare(LedGroup group, RaftMember voter, RaftMember spare)
    {
        if (LossOf(group, voter, spare) is { } loss)
        {
            return loss;
        }

        // An idle group asks its members rarely, so a missing report is the earlier sign of a failure.
        if (group.UptimeOf(spare.Id) < Settings.SpareUptime || peers(spare.Id).HasStoppedReporting)
        {
            return "has not been responding steadily";
        }

        return !group.IsCaughtUp(spare.Id) ? "is not caught up"
            : !Allows(group, spare.Id) ? "is excluded by a residency rule"
            : context.View.State.Draining.Contains(spare.Id) ? "is draining"

            // A full node fails the probe of a recorded change, which would then stay unfinished.
            : context.View.HealthOf(spare.Id).IsDiskFull ? "lacks disk space"
            : null;
    }
}
