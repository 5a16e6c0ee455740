using Replication.Raft;

namespace Replication.Hosting;

/// <summary>What happens to a group if it loses one region while all its other members work.</summary>
/// <param name="Region">The region; empty for the members without one.</param>
/// <param name="Outcome">Whether the group continues.</param>
/// <param name="MayLoseWrites">Whether a write can be committed with all its copies in that region.</param>
public sealed record RegionLoss(string Region, RegionLossOutcome Outcome, bool MayLoseWrites)
{
    /// <summary>Evaluates each region, in order of their names; none if no member names a region.</summary>
    internal static RegionLoss[] Evaluate(Membership membership, CopyRule rule)
    {
        IReadOnlyList<RaftMember>[] sets =
            membership.IsJoint ? [membership.Members, membership.Outgoing] : [membership.Members];
        string[] regions =
            [.. sets.SelectMany(set => set).Select(member => member.Region).Distinct().Order(StringComparer.Ordinal)];

        // A joint membership continues only if both sets do, and holds writes that one of them committed alone.
        return regions is [""] ? [] : Array.ConvertAll(regions, region => new RegionLoss(
            region, sets.Max(set => OutcomeOf(set, rule, region)),
            sets.Any(set => Commits(set, rule, member => member.Region == region || !member.HoldsData))));
    }

    private static RegionLossOutcome OutcomeOf(IReadOnlyList<RaftMember> set, CopyRule rule, string lost) =>
        !Commits(set, CopyRule.Majority, member => member.Region != lost) ? RegionLossOutcome.NoMajority
        : !Commits(set, rule, member => member.Region != lost) ? RegionLossOutcome.CommitRuleUnmet
        : Commits(set, rule, member => member.Region == lost || member.Role != MemberRole.Voter)
            ? RegionLossOutcome.SurvivesIfCaughtUp
            : RegionLossOutcome.Survives;

    private static bool Commits(IReadOnlyList<RaftMember> set, CopyRule rule, Func<RaftMember, bool> takesPart) =>
        2 * set.Where(takesPart).Count(member => member.Votes) > set.Count(member => member.Votes)
        && rule.Obstacle([.. set.Where(takesPart)]) is null;
}

/// <summary>Whether a group continues without a region, from best to worst. The numbers are part of the wire format.
/// </summary>
public enum RegionLossOutcome
{
    /// <summary>A newer node reported an outcome that this release does not know.</summary>
    Unknown = 0,

    /// <summary>The group continues with every committed write.</summary>
    Survives = 1,

    /// <summary>The group continues unless a witness has stood in for the remaining data voters, and they have not
    /// caught up since.</summary>
    SurvivesIfCaughtUp = 2,

    /// <summary>A majority remains, but it cannot satisfy the commit rule.</summary>
    CommitRuleUnmet = 3,

    /// <summary>No majority of the voters remains.</summary>
    NoMajority = 4,
}
