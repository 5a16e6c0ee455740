using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Pure functions over member lists. Every membership change takes its steps from here.</summary>
internal static class MemberLists
{
    /// <summary>Gets the next change on the way to a member list. New voters first catch up as learners.</summary>
    public static RaftMember[] NextStep(IReadOnlyList<RaftMember> present, IReadOnlyList<RaftMember> wanted)
    {
        RaftMember[] learners =
        [
            .. wanted.Where(member => member.HoldsData && !present.Any(old => old.Id == member.Id))
                .Select(AsLearner).Take(Membership.MembersMax - present.Count),
        ];
        IEnumerable<RaftMember> next =
            learners.Length > 0 && Promoted(present, wanted).Any() ? present.Concat(learners) : wanted;
        return [.. next.OrderBy(member => member.Id)];
    }

    /// <summary>Picks the member list that most groups have. A tie keeps the present one.</summary>
    /// <param name="groups">The memberships of the groups. Those in the middle of a change do not count.</param>
    /// <param name="present">The catalog's membership.</param>
    public static Membership MostCommon(IEnumerable<Membership> groups, Membership present)
    {
        Membership current = new(present.Members);
        return groups.Where(group => !group.IsJoint).GroupBy(group => new Membership(group.Members))
            .OrderByDescending(same => same.Count()).ThenByDescending(same => same.Key.Equals(current))
            .FirstOrDefault()?.Key ?? current;
    }

    public static RaftMember AsLearner(RaftMember member) => member with { Role = MemberRole.Learner };

    public static IEnumerable<NodeId> Ids(this Membership list) => list.Members.Select(member => member.Id);

    public static IEnumerable<NodeId> VoterIds(this IEnumerable<RaftMember> members) =>
        members.Where(member => member.Votes).Select(member => member.Id);

    /// <summary>Lists the data nodes that gain a vote.</summary>
    public static IEnumerable<NodeId> Promoted(IEnumerable<RaftMember> before, IEnumerable<RaftMember> after) =>
        after.Where(member => member.HoldsData).VoterIds().Except(before.VoterIds());

    /// <summary>Tells whether members can form a group.</summary>
    public static bool IsValid(IReadOnlyList<RaftMember> members) =>
        members.Count <= Membership.MembersMax && members.Count(member => member.Role == MemberRole.Voter) is var voters
        && voters > 0 && members.Count(member => !member.HoldsData) <= voters;
}
