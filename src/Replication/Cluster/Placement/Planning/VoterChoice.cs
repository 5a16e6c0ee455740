using Replication.Cluster.Nodes;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Planning;

/// <summary>Chooses the voters of the cluster or of an unplaced group. Pure; applying it twice changes nothing.
/// </summary>
/// <param name="fit">The nodes that may gain a vote, the most preferred first. Others lose theirs first.</param>
/// <param name="rules">The commit rules of the groups that will have these voters.</param>
internal sealed class VoterChoice(IReadOnlyList<NodeId> fit, params CopyRule[] rules)
{
    public const int MaxVoters = 5;

    /// <summary>Creates a choice that prefers the voters of a model, and gives no vote to a draining node.</summary>
    public static VoterChoice Among(
        IEnumerable<RaftMember> nodes, Membership model, Func<NodeId, bool> isHealthy, Func<NodeId, bool> isDraining,
        params CopyRule[] rules)
    {
        IEnumerable<RaftMember> fit = nodes
            .Where(node => isHealthy(node.Id) && (model.IsVoter(node.Id) || !isDraining(node.Id)))
            .OrderBy(node => (!model.IsVoter(node.Id), isDraining(node.Id), -node.Priority, node.Id));
        return new([.. fit.Select(node => node.Id)], rules);
    }

    /// <summary>Promotes learners to reach three or five votes, unless that makes the loss of a region worse. A sole
    /// voter tolerates no failure, so it gets two more even if they form a majority in another region.</summary>
    public RaftMember[] Grow(IReadOnlyList<RaftMember> members) => Promotions([.. members], MaxVoters)
        .FirstOrDefault(next => IsNoWorse(next, members) || PutsWitnessToUse(next, members))
        ?? (Votes(members) == 1 && Promotions([.. members], 3).TryPop(out RaftMember[]? three)
            ? Grow(three)
            : [.. members]);

    /// <summary>Removes a node. The result is as tolerant as before if possible, and never less tolerant than without
    /// a change of roles.</summary>
    /// <returns>Null if the others cannot form a group.</returns>
    public RaftMember[]? Remove(IReadOnlyList<RaftMember> members, NodeId node)
    {
        RaftMember[] rest = [.. members.Where(member => member.Id != node)];
        if (Votes(rest) == Votes(members))
        {
            return ObstacleOf(rest) is null || rest.Length == members.Count ? rest : null;
        }

        RaftMember[][] options =
        [
            .. Promotions(rest, Math.Max(MaxVoters, Votes(members))).Concat(Demotions(rest)).Append(rest)
                .Where(IsViable),
        ];
        return Array.Find(options, next => IsNoWorse(next, members) && Votes(next) % 2 == 1)
            ?? Array.Find(options, next => !IsViable(rest) || IsNoWorse(next, rest));
    }

    /// <summary>Moves votes to learners in other regions, if the group then survives the loss of more regions.
    /// </summary>
    /// <param name="members">The members.</param>
    /// <param name="isFixed">Tells whether a node keeps its role.</param>
    public RaftMember[] Spread(IReadOnlyList<RaftMember> members, Func<NodeId, bool> isFixed)
    {
        RaftMember[] best = [.. members];
        for (RaftMember[]? next = best; next is not null; next = Swaps(next, isFixed).FirstOrDefault())
        {
            best = Survived(next) > Survived(best) && IsNoWorse(next, best) ? next : best;
        }

        return best;
    }

    /// <summary>Grows and spreads the votes. Three stay three if they survive the loss of more regions than five would.
    /// </summary>
    /// <inheritdoc cref="Spread"/>
    public RaftMember[] GrowAndSpread(IReadOnlyList<RaftMember> members, Func<NodeId, bool> isFixed)
    {
        (RaftMember[] grown, RaftMember[] kept) = (Spread(Grow(members), isFixed), Spread(members, isFixed));
        return Votes(kept) == 3 && Survived(kept) > Survived(grown) ? kept : grown;
    }

    /// <summary>Gives a node's place to another, which may be a member already.</summary>
    /// <returns>Null if the result cannot form a group.</returns>
    public RaftMember[]? Replace(IReadOnlyList<RaftMember> members, NodeId node, RaftMember successor)
    {
        if (members.Any(member => member.Id == successor.Id && member.Votes))
        {
            return Remove(members, node);
        }

        MemberRole role = !successor.HoldsData ? MemberRole.Witness
            : members.Any(member => member.Id == node && member.Votes) ? MemberRole.Voter
            : MemberRole.Learner;
        RaftMember[] next =
        [
            .. members.Where(member => member.Id != node && member.Id != successor.Id)
                .Append(successor with { Role = role }).OrderBy(member => member.Id),
        ];
        return IsViable(next) ? next : null;
    }

    /// <summary>Tells what would be worse if a learner took a voter's place; null if nothing.</summary>
    /// <remarks>The voter counts as if it worked. Otherwise any spare would look like an improvement, and a long outage
    /// of one region would gather the votes in another.</remarks>
    public string? LossOf(IReadOnlyList<RaftMember> members, RaftMember voter, RaftMember spare)
    {
        RaftMember[] before = [.. members.Where(member => member.Id != spare.Id)];
        RaftMember[] after = [.. before.Where(member => member != voter), spare with { Role = MemberRole.Voter }];

        // The table of region losses covers one region at a time. This covers the loss of several.
        bool isLessSpread = spare.Region != voter.Region
            && (VotesBeside(before, spare) >= VotesBeside(before, voter) || DataRegions(after) < DataRegions(before));
        return ObstacleOf(after) is { } obstacle ? $"would break the commit rule: {obstacle}"
            : Worsened(after, before).FirstOrDefault() is { } old
                ? $"would make the loss of region '{old.Region}' worse"
            : isLessSpread ? $"would concentrate the voters in region '{spare.Region}'"
            : null;
    }

    /// <summary>Chooses up to <paramref name="votes"/> voters among the survivors of a recovery. Witnesses that would
    /// outnumber the other voters leave. A draining node gains a vote only if no other node has data.</summary>
    public static RaftMember[] Refill(RaftMember[] members, int votes, Func<NodeId, bool> isDraining)
    {
        RaftMember[] learners =
            [.. members.Where(member => !member.Votes).OrderBy(each => (isDraining(each.Id), -each.Priority))];
        VoterChoice choice = new([.. learners.Select(learner => learner.Id).Where(id => !isDraining(id))]);
        members = choice.Promotions(members, votes).FirstOrDefault(members);
        if (learners.Length > 0 && !members.Any(member => member.Role == MemberRole.Voter))
        {
            members = WithRole(members, learners[0], MemberRole.Voter);
        }

        int voters = members.Count(member => member.Role == MemberRole.Voter);
        return [.. members.Except(members.Where(member => !member.HoldsData).Skip(voters))];
    }

    private static int DataRegions(RaftMember[] members) =>
        members.Where(member => member.Role == MemberRole.Voter).Select(member => member.Region).Distinct().Count();

    private static int Survived(RaftMember[] members) => RegionLoss.Evaluate(new(members), CopyRule.Majority)
        .Count(loss => loss.Outcome != RegionLossOutcome.NoMajority);

    private static int Votes(IEnumerable<RaftMember> members) => members.Count(member => member.Votes);

    private static int VotesBeside(RaftMember[] members, RaftMember node) =>
        Votes(members.Where(member => member.Region == node.Region));

    private static RaftMember[] WithRole(RaftMember[] members, RaftMember node, MemberRole role) =>
        Array.ConvertAll(members, member => member == node ? member with { Role = role } : member);

    // Lists the results with an odd number of votes, the largest first.
    private Stack<RaftMember[]> Promotions(RaftMember[] members, int maxVotes)
    {
        Stack<RaftMember[]> results = [];
        List<RaftMember> learners =
            [.. members.Where(member => member is { Votes: false, Priority: > 0 } && fit.Contains(member.Id))];
        while (learners.Count > 0 && Votes(members) < maxVotes)
        {
            RaftMember best = learners.MinBy(learner => (VotesBeside(members, learner), RankOf(learner)));
            learners.Remove(best);
            members = WithRole(members, best, MemberRole.Voter);
            if (Votes(members) % 2 == 1)
            {
                results.Push(members);
            }
        }

        return results;
    }

    // Two votes stay two, because one would leave a committed write with a single copy. While a voter is unfit, a
    // working one keeps its vote.
    private IEnumerable<RaftMember[]> Demotions(RaftMember[] members)
    {
        bool areAllFit = members.All(member => !member.Votes || fit.Contains(member.Id));
        return Votes(members) is > 2 and int votes && votes % 2 == 0
            ? members.Where(member => member.Role == MemberRole.Voter && (areAllFit || !fit.Contains(member.Id)))
                .OrderByDescending(voter => (VotesBeside(members, voter), RankOf(voter)))
                .Select(voter => WithRole(members, voter, MemberRole.Learner))
            : [];
    }

    private int RankOf(RaftMember member) => fit.TakeWhile(node => node != member.Id).Count();

    // Each swap lowers the sum of the squared votes per region, so swapping ends.
    private IEnumerable<RaftMember[]> Swaps(RaftMember[] members, Func<NodeId, bool> isFixed) =>
        from voter in members
        where voter.Role == MemberRole.Voter && !isFixed(voter.Id)
        from learner in members
        where learner is { Votes: false, Priority: > 0 } && fit.Contains(learner.Id) && !isFixed(learner.Id)
        let gap = VotesBeside(members, voter) - VotesBeside(members, learner)
        where gap >= 2
        orderby gap descending, RankOf(voter) descending, RankOf(learner)
        select WithRole(WithRole(members, voter, MemberRole.Learner), learner, MemberRole.Voter);

    private string? ObstacleOf(RaftMember[] members) =>
        rules.Select(rule => rule.Obstacle(members)).FirstOrDefault(obstacle => obstacle is not null);

    private bool IsViable(RaftMember[] members) => MemberLists.IsValid(members) && ObstacleOf(members) is null;

    // Fewer than three votes tolerate no failure at all, which is worse than a majority in one region.
    private bool IsNoWorse(RaftMember[] next, IReadOnlyList<RaftMember> before) =>
        Worsened(next, before).All(old => Votes(before) < 3 && old.Outcome == RegionLossOutcome.NoMajority);

    // A witness needs a second voter with data. That it may then stand in for one is what the operator has asked for.
    private bool PutsWitnessToUse(RaftMember[] next, IReadOnlyList<RaftMember> before) =>
        before.Count(member => member.Role == MemberRole.Voter) == 1 && before.Any(member => !member.HoldsData)
        && rules.All(rule => RegionLoss.Evaluate(new(next), rule).Zip(RegionLoss.Evaluate(new(before), rule))
            .All(loss => loss.First.Outcome <= RegionLossOutcome.SurvivesIfCaughtUp
                || loss.First.Outcome <= loss.Second.Outcome));

    // Lists the earlier outcomes of the region losses that become worse.
    private IEnumerable<RegionLoss> Worsened(RaftMember[] next, IReadOnlyList<RaftMember> before) =>
        from rule in rules
        let losses = RegionLoss.Evaluate(new(next), rule)
        from old in RegionLoss.Evaluate(new(before), rule)
        where losses.Any(loss => loss.Region == old.Region
            && (loss.Outcome > old.Outcome || (loss.MayLoseWrites && !old.MayLoseWrites)))
        select old;
}
