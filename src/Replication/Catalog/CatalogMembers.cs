using Replication.Raft.Members;

namespace Replication.Catalog;

/// <summary>Chooses the members of the catalog's group, which new stores and logs start with.</summary>
internal static class CatalogMembers
{
    /// <summary>Picks the member list that most groups have. A tie keeps the present one.</summary>
    /// <param name="groups">The memberships of the groups. Those in the middle of a change do not count.</param>
    /// <param name="present">The catalog's membership.</param>
    public static Membership Choose(IEnumerable<Membership> groups, Membership present)
    {
        Membership current = new(present.Members);
        return groups.Where(group => !group.IsJoint).GroupBy(group => new Membership(group.Members))
            .OrderByDescending(same => same.Count()).ThenByDescending(same => same.Key.Equals(current))
            .FirstOrDefault()?.Key ?? current;
    }

    /// <summary>Gets the next change on the way to a member list. New voters first catch up as learners.</summary>
    public static IReadOnlyList<RaftMember> NextStep(Membership present, Membership wanted)
    {
        RaftMember[] learners =
        [
            .. wanted.Members.Where(member => member.Role == MemberRole.Voter && present.Find(member.Id) is null)
                .Select(member => member with { Role = MemberRole.Learner }),
        ];
        return learners.Length > 0 ? [.. present.Members, .. learners] : wanted.Members;
    }
}
