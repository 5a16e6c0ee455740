using Replication.Groups;
using Replication.Raft.Members;
using Replication.Raft.Quorums;

namespace Replication.Healing;

/// <summary>Checks that a learner can take a voter's place without making the group less fault tolerant.</summary>
/// <remarks>The voter counts as if it worked. Otherwise any spare would look like an improvement, and a long outage of
/// one region would gather the votes in another.</remarks>
internal static class FaultTolerance
{
    /// <summary>Gets the members after the replacement. The number of votes stays the same.</summary>
    public static RaftMember[] Replace(IReadOnlyList<RaftMember> members, RaftMember voter, RaftMember spare) =>
    [
        .. members.Where(member => member != voter)
            .Select(member => member == spare ? spare with { Role = MemberRole.Voter } : member),
    ];

    /// <summary>Tells what the replacement would make worse; null if nothing.</summary>
    public static string? Loss(IReadOnlyList<RaftMember> members, RaftMember voter, RaftMember spare, CopyRule rule)
    {
        RaftMember[] before = [.. members.Where(member => member != spare)];
        RaftMember[] after = Replace(members, voter, spare);
        if (rule.Obstacle(after) is { } obstacle)
        {
            return $"would break the commit rule: {obstacle}";
        }

        RegionLoss[] losses = RegionLoss.Evaluate(new Membership(before), rule);
        foreach (RegionLoss loss in RegionLoss.Evaluate(new Membership(after), rule))
        {
            if (Array.Find(losses, old => old.Region == loss.Region) is { } old
                && (loss.Outcome > old.Outcome || (loss.MayLoseWrites && !old.MayLoseWrites)))
            {
                return $"would make the loss of region '{loss.Region}' worse";
            }
        }

        // The table above covers the loss of one region. This covers the loss of several.
        bool isLessSpread = spare.Region != voter.Region
            && (VotesIn(before, spare.Region) >= VotesIn(before, voter.Region)
                || DataRegions(after) < DataRegions(before));
        return isLessSpread ? $"would concentrate the voters in region '{spare.Region}'" : null;
    }

    private static int VotesIn(RaftMember[] members, string region) =>
        members.Count(member => member.Votes && member.Region == region);

    private static int DataRegions(RaftMember[] members) =>
        members.Where(member => member.Role == MemberRole.Voter).Select(member => member.Region).Distinct().Count();
}
