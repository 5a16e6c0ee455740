using Replication.Hosting;
using Replication.Raft;

namespace Replication.Tests.Groups;

public sealed class RegionLossTests
{
    // A member is its region ('-' for none), then W for a witness or L for a learner. '!' means writes may be lost.
    [Theory]
    [InlineData("- - -", "", "", "")]
    [InlineData("a a a", "", "", "a:NoMajority!")]
    [InlineData("a a b b c", "", "", "a:Survives b:Survives c:Survives")]
    [InlineData("a a b", "", "", "a:NoMajority! b:Survives")]
    [InlineData("a a b b", "", "", "a:NoMajority b:NoMajority")]
    [InlineData("a a b", "", "regions=2", "a:NoMajority b:CommitRuleUnmet")]
    [InlineData("a b c", "", "region=b", "a:Survives b:CommitRuleUnmet c:Survives")]
    [InlineData("a b -W", "", "", ":Survives a:SurvivesIfCaughtUp! b:SurvivesIfCaughtUp!")]
    [InlineData("a b cW", "", "copies=2", "a:CommitRuleUnmet b:CommitRuleUnmet c:Survives")]
    [InlineData("a bL bL", "", "", "a:NoMajority! b:Survives")]
    [InlineData("a b cW cL", "", "regions=2", "a:SurvivesIfCaughtUp b:SurvivesIfCaughtUp c:Survives")]
    [InlineData("a b c", "a", "", "a:NoMajority! b:Survives c:Survives")]
    [InlineData("a b", "a b c", "", "a:NoMajority b:NoMajority c:Survives")]
    public void Each_region_is_evaluated(string members, string outgoing, string rule, string expected)
    {
        RegionLoss[] losses = RegionLoss.Evaluate(new(Parse(members), Parse(outgoing)), CopyRule.Parse(rule));

        Assert.Equal(
            expected, string.Join(' ', losses.Select(l => $"{l.Region}:{l.Outcome}{(l.MayLoseWrites ? "!" : "")}")));
    }

    private static IEnumerable<RaftMember> Parse(string members) =>
        members.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select((text, at) => new RaftMember(
            new(at + 1), Region: text[..1].Trim('-'),
            Role: text[^1] switch { 'W' => MemberRole.Witness, 'L' => MemberRole.Learner, _ => MemberRole.Voter }));
}
