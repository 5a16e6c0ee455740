using Replication.Raft;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Counts majorities on its own, not with the code that is tested.</summary>
internal static class Quorum
{
    /// <summary>Gets whether a majority counts, of both configurations while a change is under way.</summary>
    public static bool IsHeldBy(Membership membership, Func<int, bool> counts) =>
        HasMajority(membership.Members, counts)
        && (!membership.IsJoint || HasMajority(membership.Outgoing, counts));

    /// <summary>Gets whether so many voters with data count, of both configurations while a change is under
    /// way.</summary>
    public static bool HasCopies(Membership membership, int copies, Func<int, bool> counts) =>
        CopiesIn(membership.Members, counts) >= copies
        && (!membership.IsJoint || CopiesIn(membership.Outgoing, counts) >= copies);

    /// <summary>Gets whether members with data count in all the regions that a rule asks for, of both configurations
    /// while a change is under way.</summary>
    public static bool HasRegions(Membership membership, CopyRule rule, Func<int, bool> counts) =>
        rule is { RegionsMin: 1, Regions.Count: 0 }
        || (HasRegions(membership.Members, rule, counts)
            && (!membership.IsJoint || HasRegions(membership.Outgoing, rule, counts)));

    /// <summary>Gets whether witnesses alone are a majority of one configuration.</summary>
    public static bool IsHeldByWitnesses(IReadOnlyList<RaftMember> members) => HasMajority(
        members, node => members.Any(member => member.Id.Value == node && member.Role == MemberRole.Witness));

    private static bool HasRegions(IReadOnlyList<RaftMember> members, CopyRule rule, Func<int, bool> counts)
    {
        HashSet<string> regions =
        [
            .. members.Where(member => member.Role != MemberRole.Witness && counts(member.Id.Value))
                .Select(member => member.Region),
        ];
        return regions.Count >= rule.RegionsMin && regions.IsSupersetOf(rule.Regions);
    }

    private static int CopiesIn(IReadOnlyList<RaftMember> members, Func<int, bool> counts) =>
        members.Count(member => member.Role == MemberRole.Voter && counts(member.Id.Value));

    private static bool HasMajority(IReadOnlyList<RaftMember> members, Func<int, bool> counts)
    {
        int voters = 0;
        int counted = 0;
        foreach (RaftMember member in members)
        {
            if (member.Role is MemberRole.Voter or MemberRole.Witness)
            {
                voters++;
                counted += counts(member.Id.Value) ? 1 : 0;
            }
        }

        return counted > voters / 2;
    }
}
