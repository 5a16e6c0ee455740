using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Healing;

/// <summary>Decides whether a group replaces a dead voter, and with which learner.</summary>
internal sealed class VoterReplacement(IHealingNode node, HealingSettings settings, Func<NodeId, PeerHealth> peers)
{
    /// <summary>Gets a possible replacement if there is one, else an impossible one; null if no voter is dead.
    /// </summary>
    public Decision? Decide(LedGroup group)
    {
        Decision? blocked = null;

        // Data voters first: a spare does more good in their place than in a witness's.
        foreach (RaftMember voter in group.Members.Where(member => member.Votes && IsOverdue(group, member.Id))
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
    private bool IsOverdue(LedGroup group, NodeId voter) => group.SilenceOf(voter) >= settings.ReplaceVoterAfter
        && (peers(voter).Silence >= settings.ReplaceVoterAfter || peers(voter).Silence < settings.ReportLifetime);

    private Decision Decide(LedGroup group, RaftMember voter)
    {
        string role = voter.HoldsData ? "voter" : "witness";
        Decision decision = new(
            HealingGoal.ReplaceVoter,
            $"replace {role} {voter.Id}",
            $"it has not responded for {Decision.Seconds(group.SilenceOf(voter.Id))}, no node has heard from it for "
                + $"{Decision.Seconds(peers(voter.Id).Silence)}, and the members are {group.Status.Raft.Membership}");
        if (ObstacleOfGroup(group, voter) is { } obstacle)
        {
            return decision with { Obstacle = obstacle };
        }

        List<string> refusals = [];
        foreach (RaftMember spare in group.Members.Where(member => member.Role == MemberRole.Learner)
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
                Members = FaultTolerance.Replace(group.Members, voter, spare),
            };
        }

        return decision with
        {
            Obstacle = refusals.Count > 0 ? string.Join("; ", refusals) : "there is no spare; add a learner",
        };
    }

    private string? ObstacleOfGroup(LedGroup group, RaftMember voter)
    {
        if (peers(voter.Id).Silence < settings.ReplaceVoterAfter)
        {
            return "its node is alive; check that it has this group and can reach this node";
        }

        if (group.IsChanging || group.UndisturbedFor < settings.ReplaceVoterAfter)
        {
            return "the members or the leader are changing, or an operator changed the members recently";
        }

        if (group.Joining is { } joining)
        {
            return $"new member {joining} is still receiving the data";
        }

        // The other nodes would forget its address and region.
        if (node.GroupThatNeeds(voter.Id) is { } placed)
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
        if (FaultTolerance.Loss(group.Members, voter, spare, group.Status.CommitRule) is { } loss)
        {
            return loss;
        }

        // An idle group asks its members rarely, so a missing report is the earlier sign of a failure.
        if (group.UptimeOf(spare.Id) < settings.SpareUptime || peers(spare.Id).HasStoppedReporting)
        {
            return "has not been responding steadily";
        }

        return !group.IsCaughtUp(spare.Id) ? "is not caught up"
            : !node.AllowsPlacement(group.Status.Name, spare.Id) ? "is excluded by a residency rule"
            : null;
    }
}
