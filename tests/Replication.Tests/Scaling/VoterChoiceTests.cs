using Replication.Cluster.Placement.Planning;
using Replication.Hosting;
using Replication.Raft;

namespace Replication.Tests.Scaling;

/// <summary>A letter is a node's region: upper case for a voter, lower case for a learner, W for a witness.</summary>
public sealed class VoterChoiceTests
{
    [Theory]
    [InlineData("Aa", "Aa")]
    [InlineData("Aaa", "AAA")]
    [InlineData("Abb", "ABB")]
    [InlineData("Abbbb", "ABBBB")]
    [InlineData("Abbbc", "ABbbC")]
    [InlineData("AAAa", "AAAa")]
    [InlineData("AAAaaa", "AAAAAa")]
    [InlineData("AAAAa", "AAAAA")]
    [InlineData("ABCaa", "ABCaa")]
    [InlineData("ABCaab", "ABCAaB")]
    [InlineData("ABWab", "ABWAB")]
    [InlineData("AWb", "AWB")]
    [InlineData("AWbbb", "AWBbb")]
    [InlineData("AAAAAAAaa", "AAAAAAAaa")]
    [InlineData("AAAaaa", "AAAaAA", 4)]
    [InlineData("AAAaa", "AAAaa", 4)]
    public void Learners_are_promoted_to_an_odd_number_of_votes(string before, string after, int unfit = 0) =>
        Assert.Equal(after, TextOf(ChoiceOf(before, unfit).Grow(Parse(before))));

    [Theory]
    [InlineData("AAAa", "AAA")]
    [InlineData("aAAAA", "AAAA")]
    [InlineData("AAAAA", "AAAa")]
    [InlineData("AAAAA", "aAAA", 2)]
    [InlineData("AAA", "AA")]
    [InlineData("CABac", "ABaC")]
    [InlineData("CABa", "ABA")]
    [InlineData("BAABCa", "AaBCa")]
    [InlineData("AAAAAAAa", "AAAAAAA")]
    [InlineData("ABWa", "BWA")]
    [InlineData("Aa", "A")]
    [InlineData("A", null)]
    [InlineData("AW", null)]
    public void The_first_node_is_replaced_or_the_votes_stay_odd(string before, string? after, int unfit = 0) =>
        Assert.Equal(after, TextOf(ChoiceOf(before, unfit).Remove(Parse(before), new(1))));

    [Theory]
    [InlineData("AAABCbc", "AAaBCBc")]
    [InlineData("AAAbc", "AaaBC")]
    [InlineData("AAAbb", "AAAbb")]
    [InlineData("AAAbc", "AAAbc", 5)]
    [InlineData("ABCaa", "ABCaa")]
    public void Votes_move_only_if_more_region_losses_are_survived(string before, string after, int unfit = 0) =>
        Assert.Equal(after, TextOf(ChoiceOf(before, unfit).Spread(Parse(before), _ => false)));

    [Theory]
    [InlineData("AAAbc", "AaaBC")]
    [InlineData("AaaBC", "AaaBC")]
    [InlineData("AaaBCb", "AAaBCB")]
    [InlineData("AAAbb", "AAABB")]
    [InlineData("Abc", "ABC")]
    [InlineData("AAAAAbcb", "AAaaaBCB")]
    public void Five_votes_never_cost_a_region_that_three_survive(string before, string after) =>
        Assert.Equal(after, TextOf(ChoiceOf(before, 0).GrowAndSpread(Parse(before), _ => false)));

    [Fact]
    public void A_learner_with_priority_zero_is_not_promoted() => Assert.Equal(
        "AAAab", TextOf(ChoiceOf("AAAab", 0).Grow([.. Parse("AAAa"), Parse("AAAab")[4] with { Priority = 0 }])));

    [Fact]
    public void A_removal_that_breaks_the_commit_rule_is_refused() =>
        Assert.Null(new VoterChoice([], CopyRule.Parse("regions=2")).Remove(Parse("BAA"), new(1)));

    [Fact]
    public void Random_clusters_settle_in_one_step_and_survive_the_regions_that_they_did()
    {
        Random random = new(1);
        for (int round = 0; round < 3000; round++)
        {
            string text = "A" + new string(random.GetItems("ABCDabcdab".AsSpan(), random.Next(1, 9)));
            int unfit = random.Next(12);
            (VoterChoice choice, RaftMember[] before) = (ChoiceOf(text, unfit), Parse(text));
            RaftMember[] grown = choice.Grow(before);
            RaftMember[] shrunk = choice.Remove(before, before[^1].Id)!;

            Assert.True(grown.SequenceEqual(before) || Votes(grown) is 3 or 5, text);
            Assert.Equal(TextOf(grown), TextOf(choice.Grow(grown)));
            Assert.Equal(shrunk, choice.Remove(shrunk, before[^1].Id));
            Assert.True(Votes(grown) >= 3 || before.Count(each => each.Votes || each.Id.Value != unfit) < 3, text);
            Assert.True(Votes(before) == 1 || !Survived(before).Except(Survived(grown)).Any(), text);
            Assert.Empty(Survived(before).Intersect(Survived(before[..^1])).Except(Survived(shrunk)));
        }
    }

    private static int Votes(RaftMember[] members) => members.Count(member => member.Votes);

    private static IEnumerable<string> Survived(RaftMember[] members) =>
        RegionLoss.Evaluate(new(members), CopyRule.Majority)
            .Where(loss => loss.Outcome == RegionLossOutcome.Survives).Select(loss => loss.Region);

    private static VoterChoice ChoiceOf(string text, int unfit) =>
        new([.. Parse(text).Select(member => member.Id).Where(id => id.Value != unfit)], CopyRule.Majority);

    private static RaftMember[] Parse(string text) =>
    [
        .. text.Select((letter, index) => new RaftMember(
            new(index + 1),
            Role: letter == 'W' ? MemberRole.Witness : char.IsUpper(letter) ? MemberRole.Voter : MemberRole.Learner,
            Region: $"{char.ToUpperInvariant(letter)}")),
    ];

    private static string? TextOf(RaftMember[]? members) => members is null
        ? null
        : string.Concat(members.Select(member => member.Votes ? member.Region : member.Region.ToLowerInvariant()));
}
