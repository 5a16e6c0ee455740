using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>Where an entry must be besides on a majority, before it is committed or acknowledged.</summary>
public class CopyRuleTests
{
    // Voters 1 and 2 in one region, 3 in another, a witness in a third, and learner 5 far away.
    private static readonly Membership Regions = new(
    [
        Member(1, "north"), Member(2, "north"), Member(3, "south"),
        Member(4, "west") with { Role = MemberRole.Witness }, Member(5, "far") with { Role = MemberRole.Learner },
    ]);

    public static TheoryData<CopyRule, int[]> CommittedWith => new()
    {
        { CopyRule.Majority, [2, 4] },
        { new CopyRule(dataCopiesMin: 2), [4, 2] },
        { new CopyRule(dataCopiesMin: 3), [4, 2, 3] },
        { new CopyRule(regionsMin: 2), [2, 4, 3] },
        { new CopyRule(regionsMin: 2), [2, 4, 5] },
        { new CopyRule(regionsMin: 3), [2, 3, 5] },
        { new CopyRule(regions: ["south"]), [2, 4, 5, 3] },
        { new CopyRule(regions: ["north", "far"]), [2, 3, 4, 5] },
    };

    [Theory]
    [MemberData(nameof(CommittedWith))]
    public void An_entry_is_committed_when_the_last_of_these_has_it(CopyRule rule, int[] nodes)
    {
        SingleCore core = SettledLeader(Config(rule));
        core.Propose();
        core.Persist();
        foreach (int node in nodes)
        {
            Assert.Equal(new LogIndex(1), core.Status.CommitIndex);
            core.Receive(Acknowledge(node, term: 1, match: 2));
        }

        Assert.Equal(new LogIndex(2), core.Status.CommitIndex);
    }

    [Fact]
    public void The_majority_is_always_needed()
    {
        SingleCore core = SettledLeader(Config(new CopyRule(regionsMin: 2)));
        core.Propose();
        core.Persist();
        core.Receive(Acknowledge(5, term: 1, match: 2));
        core.Receive(Acknowledge(3, term: 1, match: 2));

        Assert.Equal(new LogIndex(1), core.Status.CommitIndex);
    }

    [Fact]
    public void A_leader_knows_where_its_entries_are()
    {
        SingleCore core = SettledLeader(Config(CopyRule.Majority));
        CopyRule far = new(regions: ["far"]);
        core.Propose();
        Assert.Equal((0, new LogIndex(1)), (core.Core.DataCopies(new LogIndex(2)), core.Core.CopiedTo(far)));

        core.AcknowledgeAll(2, 4);
        Assert.Equal((2, new LogIndex(1)), (core.Core.DataCopies(new LogIndex(2)), core.Core.CopiedTo(far)));

        core.Receive(Acknowledge(5, term: 1, match: 2));
        Assert.Equal((2, new LogIndex(2)), (core.Core.DataCopies(new LogIndex(2)), core.Core.CopiedTo(far)));
        Assert.Equal(LogIndex.Zero, core.Core.CopiedTo(new CopyRule(regions: ["nowhere"])));

        core.Receive(Beat(2, term: 2));
        Assert.Equal((0, LogIndex.Zero), (core.Core.DataCopies(new LogIndex(2)), core.Core.CopiedTo(far)));
    }

    public static TheoryData<string, CopyRule> Unmet => new()
    {
        { "4 data copies are required, but 3", new CopyRule(dataCopiesMin: 4) },
        { "4 regions are required, but 3", new CopyRule(regionsMin: 4) },
        { "region 'west' is required", new CopyRule(regions: ["north", "west"]) },
    };

    [Theory]
    [MemberData(nameof(Unmet))]
    public void A_rule_that_the_members_can_never_fulfil_is_refused(string why, CopyRule rule)
    {
        ArgumentException error = Assert.Throws<ArgumentException>(() => SettledLeader(Config(rule)));

        Assert.Equal(nameof(RaftConfig.CommitRule), error.ParamName);
        Assert.Contains(why, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Members_that_could_not_fulfil_the_rule_are_refused()
    {
        SingleCore core = SettledLeader(Config(new CopyRule(regions: ["far"])));

        Assert.Equal(
            ProposalResult.CommitRuleUnmet, core.Change(new Membership(Regions.Members.SkipLast(1))).Proposal);
        Assert.Equal(Regions, core.Status.Membership);
    }

    [Fact]
    public void Rules_are_equal_if_they_ask_for_the_same_and_bounded()
    {
        Assert.Equal(new CopyRule(1, 2, ["b", "a"]), new CopyRule(1, 2, ["a", "b"]));
        Assert.NotEqual(new CopyRule(1, 2, ["b"]), new CopyRule(1, 2, ["a"]));
        Assert.Throws<ArgumentOutOfRangeException>(() => new CopyRule(0));
        Assert.Throws<ArgumentOutOfRangeException>(() => new CopyRule(regionsMin: 65));
        Assert.Throws<ArgumentException>(() => new CopyRule(regions: ["a", "a"]));
        Assert.Throws<ArgumentException>(() => new CopyRule(regions: [null!]));
    }

    private static RaftMember Member(int node, string region) => new(new NodeId(node), Region: region);

    private static RaftConfig Config(CopyRule rule) =>
        new() { NodeId = new NodeId(1), Founders = Regions, Seed = 1, CommitRule = rule };
}
