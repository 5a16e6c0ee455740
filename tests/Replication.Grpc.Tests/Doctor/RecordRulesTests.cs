using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using Replication.Raft;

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

        Assert.Equal(expected, string.Concat(RecordReporter.FindCrowded(state, Replication.CopyRule.Majority)));
    }

    [Theory]
    [InlineData("aaabc", "", true)]
    [InlineData("aabbc", "", false)]
    [InlineData("aaabb", "", false)]
    [InlineData("aaa", "bc", false)]
    [InlineData("aaaaa", "bc", true)]
    [InlineData("aaaab", "c", true)]
    [InlineData("aaaaa", "bc", false, 0)]
    public void Nodes_in_three_regions_must_survive_the_loss_of_each(
        string voters, string learners, bool needsNode, int priority = 1)
    {
        GroupReport group = new() { Status = new() { Group = "kv" }, Members = new() };
        group.Members.Members.AddRange((voters + learners).Select((region, at) => new Member
        {
            NodeId = at + 1,
            Priority = priority,
            Region = $"{region}",
            Role = at < voters.Length ? Member.Types.Role.Voter : Member.Types.Role.Learner,
        }));
        Grpc.Api.V1.NodeReport report = new() { Record = new() { Version = 1 }, Groups = { group } };
        Survey survey = new([new(1, "", Surveys.NodeState.Reported) { Report = report }]);

        Finding[] findings = [.. RecordRules.Check(survey, survey, [])];

        Assert.Equal(needsNode ? [FindingKind.ConcentratedVoters] : [], findings.Select(finding => finding.Kind));
        Assert.All(findings, each => Assert.Contains("node add ADDRESS", each.Remedy, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(new[] { 1, 2, 3 }, "^Add nodes with 'replication node add")]
    [InlineData(new[] { 1, 2, 3, 4, 5 }, "^Add nodes with 'replication node add")]
    [InlineData(new[] { 1, 2, 3, 5, 6 }, "^Start node 6. .*node replace 6 ")]
    public void A_node_that_was_given_up_is_never_to_be_started(int[] holders, string remedy)
    {
        PlacementReport placement = new() { Version = 1 };
        placement.Groups.Add(new PlacementReport.Types.Group { Name = "orders", Nodes = { holders }, Replicas = 5 });
        Grpc.Api.V1.NodeReport report = new() { Record = new() { Version = 1, LostNodes = { 3, 4 } } };
        report.Placement = placement;
        int[] running = [1, 2, 5];
        Survey survey =
            new([.. running.Select(id => new SurveyedNode(id, "", Surveys.NodeState.Reported) { Report = report })]);

        Finding finding = new Precautions(survey, survey)
            .Apply(Assert.Single(PlacementRules.Check(survey, survey, [new(survey, survey, survey.Groups[0])])));

        Assert.Matches($"{remedy}.*gave up nodes? 3.*must never run again", finding.Remedy);
    }

    private static string Check(params ClusterRecord?[] records) => string.Concat(
        RecordRules.Check(SurveyOf(records), SurveyOf(records), []).Concat(RecoveryRules.FindingsOf(SurveyOf(records)))
            .Select(f => $"{f.Kind} {string.Concat(f.Nodes)}"));

    private static Survey SurveyOf(params ClusterRecord?[] records) => new([.. records.Select((record, at) =>
        new SurveyedNode(at + 1, "", Surveys.NodeState.Reported)
        {
            Report = new() { Record = record, UptimeMs = 60_000 },
        })]);
}
