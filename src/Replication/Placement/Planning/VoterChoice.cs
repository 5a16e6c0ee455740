using Replication.Groups;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;

namespace Replication.Placement.Planning;

/// <summary>Chooses the voters of a group that is on every node. Pure; applying it twice changes nothing.</summary>
/// <param name="fit">The nodes that may gain a vote, the most preferred first. Others lose theirs first.</param>
/// <param name="rule">The group's commit rule.</param>
internal sealed class VoterChoice(IReadOnlyList<NodeId> fit, CopyRule rule)
{
    public const int MaxVoters = 5;

    /// <summary>Promotes learners to reach three or five votes, unless that makes the loss of a region worse.</summary>
    public RaftMember[] Grow(IReadOnlyList<RaftMember> members) =>
        Promotions([.. members], MaxVoters).FirstOrDefault(next => IsNoWorse(next, members)) ?? [.. members];

    /// <summary>Removes a node. The result is as tolerant as before if possible, and never less tolerant than without
    /// a change of roles.</summary>
    /// <returns>Null if the others cannot form a group.</returns>
    public RaftMember[]? Remove(IReadOnlyList<RaftMember> members, NodeId node)
    {
        RaftMember[] rest = [.. members.Where(member => member.Id != node)];
        if (Votes(rest) == Votes(members))
        {
            return rule.Obstacle(rest) is null || rest.Length == members.Count ? rest : null;
        }

        RaftMember[][] options =
        [
            .. Promotions(rest, Math.Max(MaxVoters, Votes(members))).Concat(Demotions(rest)).Append(rest)
                .Where(IsViable),
        ];
        return Array.Find(options, next => IsNoWorse(next, members) && Votes(next) % 2 == 1)
            ?? Array.Find(options, next => !IsViable(rest) || IsNoWorse(next, rest));
    }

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

    private bool IsViable(RaftMember[] members) => Votes(members) > 0
        && 2 * members.Count(member => !member.HoldsData) <= Votes(members) && rule.Obstacle(members) is null;

    // Fewer than three votes tolerate no failure at all, which is worse than a majority in one region.
    private bool IsNoWorse(RaftMember[] next, IReadOnlyList<RaftMember> before) =>
        RegionLoss.Evaluate(new(next), rule).Join(
            RegionLoss.Evaluate(new(before), rule), loss => loss.Region, loss => loss.Region,
            (loss, old) => (Votes(before) < 3 && old.Outcome == RegionLossOutcome.NoMajority)
                || (loss.Outcome <= old.Outcome && (old.MayLoseWrites || !loss.MayLoseWrites)))
        .All(isNoWorse => isNoWorse);
}
