using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using Replication.Placement;
using Replication.Raft.Members;

namespace Replication.Grpc.Tests.Doctor;

public sealed class RecordRulesTests
{
    [Fact]
    public void Findings_name_the_nodes_and_must_last()
    {
        ClusterRecord waiting = new() { GateWaitsFor = { 2 } };
        ClusterRecord conflict = new() { Version = 1, Conflicts = { "a" } };

        Assert.Equal("UpgradePending 2", Check(waiting, new(waiting) { HoldsGate = true }));
        Assert.Equal("UpgradePending 2", Check(waiting, null));
        Assert.Equal("", Check(waiting, waiting));
        Assert.Equal("", Check(waiting, new(waiting) { HoldsGate = true, IsUnsupported = true }));
        Assert.Equal("ConflictingGroup 2", Check(waiting, conflict));
        Assert.Equal("ConcentratedVoters ", Check(new() { Version = 2, CrowdedRegions = { "a" } }, null));
        Assert.Equal("UnfinishedRecovery 2", Check(new() { Version = 2 }, new() { Version = 2, IsRecovering = true }));
        Assert.Empty(RecordRules.Check(SurveyOf(waiting, waiting), SurveyOf(waiting, conflict), []));
    }

    [Theory]
    [InlineData("aaabc", "bc", "a")]
    [InlineData("aabbc", "ac", "")]
    [InlineData("aaa", "bb", "")]
    public void A_region_is_crowded_only_if_other_nodes_could_do_better(string voters, string learners, string expected)
    {
        IEnumerable<RaftMember> nodes = (voters + learners).Select((region, at) => new RaftMember(new(at + 1))
        {
            Region = $"{region}",
            Role = at < voters.Length ? MemberRole.Voter : MemberRole.Learner,
        });
        PlacementState state = PlacementState.Empty with { Roster = Roster.Of(new(nodes)) };

        Assert.Equal(expected, string.Concat(RecordReporter.FindCrowded(state, Raft.Quorums.CopyRule.Majority)));
    }

    private static string Check(params ClusterRecord?[] records) => string.Concat(
        RecordRules.Check(SurveyOf(records), SurveyOf(records), []).Select(f => $"{f.Kind} {string.Concat(f.Nodes)}"));

    private static Survey SurveyOf(params ClusterRecord?[] records) => new([.. records.Select((record, at) =>
        new SurveyedNode(at + 1, "", Surveys.NodeState.Reported)
        {
            Report = new() { Record = record, UptimeMs = 60_000 },
        })]);
}
