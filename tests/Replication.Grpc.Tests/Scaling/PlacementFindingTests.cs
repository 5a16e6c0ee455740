using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using Replication.Grpc.Tests.Doctor;
using Replication.Hosting;
using GroupStatus = Replication.Grpc.Api.V1.GroupStatus;
using MemberRole = Replication.Raft.MemberRole;

namespace Replication.Grpc.Tests.Scaling;

public sealed class PlacementFindingTests
{
    private const string Partition = "orders#1/2";

    private static readonly MoveInfo Move = new(Partition, new(3), new(4), MoveReason.Balance);

    private static readonly ClusterPlacement Still = new()
    {
        Nodes =
        [
            .. Enumerable.Range(1, 4).Select(id => new ClusterNode(
                new(new(id), new($"http://127.0.0.1:{id}")), id < 4 ? MemberRole.Voter : MemberRole.Learner)),
        ],
        Groups = [new(Partition, [new(1), new(2), new(3)]) { Replicas = 3 }],
    };

    [Fact]
    public async Task An_empty_node_is_an_imbalance_until_the_rebalance()
    {
        await using TestCluster cluster = await Growth.StartAsync(4, node => node.KeyValueStores.Clear());
        await cluster.CreateOrdersAsync(partitions: 4);
        await cluster.AddAsync(4);

        Assert.Equal(4, (await cluster.Client.ExpectAsync([FindingKind.Imbalance])).Nodes);
        await Wait.UntilAsync(
            async () => (await cluster.Client.Cluster.RebalanceAsync()).Nodes.All(node => node.Replicas == 3));

        Assert.Equal(4, (await cluster.Client.ExpectHealthyAsync(Checkup.Quick with { Group = "orders" })).Groups);
        Assert.Equal(4, (await cluster.Client.GetGroupsAsync()).Count);
    }

    [Fact]
    public void The_target_of_a_move_is_no_finding_although_it_is_behind()
    {
        Survey survey = SurveyOf(Still with { Moves = [Move], Pending = [Move] });

        Assert.Empty(KindsOf(survey, survey));
        GroupView view = Assert.Single(SurveyView.Of(survey, 1).Groups);
        Assert.Equal((Condition.Ok, "Moving", "orders"), (view.Health, view.Status, view.Store));
    }

    [Fact]
    public void A_partition_that_no_responding_node_hosts_is_unavailable()
    {
        Survey survey = SurveyOf(Still, 1, 2, 3);

        Assert.Equal(
            [FindingKind.NoCatalogQuorum, FindingKind.NoLeader, FindingKind.UnreachableNode], KindsOf(survey, survey));
        GroupView view = Assert.Single(SurveyView.Of(survey, 4).Groups);
        Assert.False(survey.IsLed(survey.Groups[0]));
        Assert.Equal(("No quorum", null), (view.Status, view.KeyCount));
    }

    [Theory]
    [InlineData("shared address")]
    [InlineData("denied")]
    [InlineData("heard")]
    public void A_partition_whose_nodes_could_not_be_checked_is_not_called_unavailable(string reason)
    {
        ClusterNode[] nodes = [.. Still.Nodes.Select(node => node with { IsReachable = reason == "heard" })];
        Survey survey = new([.. SurveyOf(Still with { Nodes = nodes }, 1, 2, 3).Nodes.Select(node => node.Id == 4 ? node
            : reason == "denied" ? node with { State = NodeState.Denied }
            : node with { WasAsked = reason == "heard" })]);

        Diagnosis diagnosis = Diagnosis.Of(survey, survey, [new(survey, survey, survey.Groups[0])], [], [], default);

        Assert.Equal(reason == "heard" ? 3 : 0, diagnosis.Findings.Count);
        Assert.DoesNotContain(diagnosis.Findings, finding => finding.Severity == Severity.Critical);
        Assert.Contains(diagnosis.Skipped, check => check is { IsExpected: false, Groups: [Partition] });
        Assert.Null(survey.IsLed(survey.Groups[0]));
        DashboardState dashboard = SurveyView.Of(survey, 4);
        Assert.Equal("Not reported", Assert.Single(dashboard.Groups).Status);
        Assert.DoesNotContain(dashboard.Nodes, node => node.Health == Condition.Critical);
    }

    [Fact]
    public void Problems_of_the_placement_count_only_if_they_last()
    {
        MoveInfo stuck = Move with { Obstacle = "No room." };
        ClusterNode[] draining = [.. Still.Nodes.Select(node => node with { IsDraining = node.Id == Move.From })];
        (FindingKind Kind, ClusterPlacement State)[] cases =
        [
            (FindingKind.StuckMove, Still with { Moves = [stuck] }),
            (FindingKind.StuckMove, Still with { Blocked = [stuck with { Reason = MoveReason.SurplusReplica }] }),
            (FindingKind.NoRoomForReplica, Still with { WithoutRoom = [stuck] }),
            (FindingKind.BlockedDrain, Still with { Nodes = draining, Blocked = [stuck] }),
            (FindingKind.MisplacedReplica, Still with { Pending = [Move with { Reason = MoveReason.Residency }] }),
            (FindingKind.Imbalance, Still with { Pending = [Move, Move] }),
            (FindingKind.UnderReplicated, Still with { Groups = [Still.Groups[0] with { Replicas = 5 }] }),
        ];

        Assert.All(cases, each => Assert.Equal([each.Kind], KindsOf(SurveyOf(each.State), SurveyOf(each.State))));
        Assert.All(cases, each => Assert.Empty(KindsOf(SurveyOf(Still), SurveyOf(each.State))));
    }

    [Theory]
    [InlineData(3, false)]
    [InlineData(4, true)]
    public void The_dashboard_warns_of_a_missing_replica_only_if_a_node_could_hold_it(int nodes, bool warns)
    {
        Survey survey = SurveyOf(
            new() { Nodes = [.. Still.Nodes.Take(nodes)], Groups = [Still.Groups[0] with { Replicas = 5 }] });

        Assert.Equal(warns ? Condition.Warning : Condition.Ok, Assert.Single(SurveyView.Of(survey, 1).Groups).Health);
    }

    [Fact]
    public void One_move_between_even_nodes_is_no_imbalance()
    {
        Survey survey = SurveyOf(Still with { Pending = [Move] });

        Assert.Empty(KindsOf(survey, survey));
    }

    [Fact]
    public void A_missing_replica_asks_for_the_node_that_is_down()
    {
        Survey survey = SurveyOf(Still with { Groups = [Still.Groups[0] with { Replicas = 4 }] }, 4);

        Finding finding = Assert.Single(
            PlacementRules.Check(survey, survey, [new GroupHealth(survey, survey, survey.Groups.Single())]));

        Assert.StartsWith("Start node 4", finding.Remedy, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, new[] { 3 }, "node replace 3 ADDRESS")]
    [InlineData(1, new[] { 2, 3 }, "recover --lost-nodes")]
    [InlineData(0, new[] { 3 }, "node drain 3")]
    [InlineData(0, new[] { 2, 3 }, "in the manual")]
    public void The_remedy_for_lost_nodes_is_one_that_the_cluster_accepts(int record, int[] down, string remedy)
    {
        Survey survey = SurveyOf(Still, down);
        survey.Find(1)!.Report!.Record = new() { Version = record };

        Finding[] findings = [.. PlacementRules.Check(survey, survey, [new(survey, survey, survey.Groups[0])])];

        Assert.Equal(down.Length, findings.Length);
        Assert.All(findings, finding => Assert.Contains(remedy, finding.Remedy, StringComparison.Ordinal));
    }

    [Fact]
    public void Without_a_majority_every_remedy_is_the_recovery()
    {
        // The partition itself has a majority.
        Survey survey =
            SurveyOf(Still with { Groups = [new(Partition, [new(1), new(2), new(4)]) { Replicas = 3 }] }, 2, 3);
        survey.Find(1)!.Report!.Record = new() { Version = 1 };
        survey.Find(4)!.Report!.Groups.Add(survey.Find(1)!.Report!.Groups[0].Clone());

        IReadOnlyList<Finding> findings = FindingsOf(survey);

        Assert.Equal(FindingKind.NoCatalogQuorum, findings[0].Kind);
        Assert.Contains(findings, each => each.Kind == FindingKind.UnderReplicated);
        Assert.All(findings, each => Assert.EndsWith("--lost-nodes 2,3'.", each.Remedy, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(1, "Add voters with 'replication node add ADDRESS'")]
    [InlineData(2, "Add a third node")]
    public void A_small_cluster_is_told_to_grow(int nodes, string remedy)
    {
        ClusterPlacement placement = new() { Nodes = [Still.Nodes[0]], Groups = [new(Partition, [new(1)])] };
        NodeReport report = ReportOf(placement, 1);
        if (nodes == 2)
        {
            // The learner has not reported yet.
            report.Groups[0].Members.Placed = false;
            report.Groups[0].Members.Members.Add(new Member { NodeId = 2, Role = Member.Types.Role.Learner });
        }

        Finding finding = Assert.Single(
            FindingsOf(new([new(1, "", NodeState.Reported) { Report = report }])),
            each => each.Kind == FindingKind.NoFaultTolerance);

        Assert.StartsWith(remedy, finding.Remedy, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(2, "Run 'replication store update orders --replicas 3'.")]
    [InlineData(4, "It lacks some of its replicas.")]
    public void A_store_is_told_to_raise_its_count_only_if_it_has_all_its_replicas(int intended, string remedy)
    {
        Survey survey = SurveyOf(Still with { Groups = [new(Partition, [new(1), new(2)]) { Replicas = intended }] });

        Finding finding = Assert.Single(FindingsOf(survey), each => each.Kind == FindingKind.NoFaultTolerance);

        Assert.StartsWith(remedy, finding.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void An_unplaced_group_does_not_get_the_remedy_of_a_placed_one()
    {
        NodeReport report = ReportOf(new() { Nodes = Still.Nodes, Groups = [new(Partition, [new(1)])] }, 1);
        report.Groups.Add(report.Groups[0].Clone());
        (report.Groups[1].Status.Group, report.Groups[1].Members.Placed) = ("kv", false);
        Survey survey = new([.. Enumerable.Range(1, 4).Select(id =>
            new SurveyedNode(id, "", NodeState.Reported) { Report = id == 1 ? report : new() })]);
        GroupHealth[] groups = [.. survey.Groups.Select(group => new GroupHealth(survey, survey, group))];

        Finding finding = Assert.Single(
            Diagnosis.Of(survey, survey, groups, [], [], default).Findings, each => each.Groups.Contains("kv"));

        Assert.Equal(["kv"], finding.Groups);
        Assert.StartsWith("Add voters", finding.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void Partitions_are_named_by_their_store() => Assert.Equal(
        ["a", "b (partitions 2, 10)", "own#0/1"],
        Amounts.Stores(["a#0/2", "a#1/2", "b#10/12", "b#2/12", "own#0/1"], name => name != "own#0/1"));

    private static IReadOnlyList<Finding> FindingsOf(Survey survey) =>
        Diagnosis.Of(survey, survey, [new(survey, survey, survey.Groups[0])], [], [], default).Findings;

    private static FindingKind[] KindsOf(Survey before, Survey after)
    {
        GroupHealth[] groups = [.. after.Groups.Select(group => new GroupHealth(before, after, group))];
        return [.. Diagnosis.Of(before, after, groups, [], [], default).Findings.Select(each => each.Kind).Distinct()];
    }

    private static Survey SurveyOf(ClusterPlacement placement, params int[] down) => new(
    [
        .. Enumerable.Range(1, 4).Select(id => down.Contains(id)
            ? new SurveyedNode(id, "", NodeState.Unreachable)
            : new SurveyedNode(id, "", NodeState.Reported) { Report = ReportOf(placement, id) }),
    ]);

    // Node 1 leads. During a move, node 4 is a learner that has nothing yet.
    private static NodeReport ReportOf(ClusterPlacement placement, int id)
    {
        GroupReport group = new()
        {
            Kind = GroupReport.Types.Kind.Store,
            Members = placement.MembersOf(placement.Groups[0]),
            Status = id == 4 ? new() { Group = Partition } : new()
            {
                Group = Partition,
                Role = id == 1 ? GroupStatus.Types.Role.Leader : GroupStatus.Types.Role.Follower,
                Leader = new() { NodeId = 1 },
                CommitIndex = 9,
                Applied = new() { Index = 9 },
            },
        };
        NodeReport report =
            new() { NodeId = id, MaxIndexBytes = long.MaxValue, Placement = placement.ToApi(_ => true) };
        if (placement.Moves.Count > 0)
        {
            group.Members.Members.Add(new Member { NodeId = 4, Role = Member.Types.Role.Learner });
            group.Peers.Add(new PeerReport { NodeId = 4, NeedsSnapshot = true });
        }

        report.Groups.AddRange(id < 4 || placement.Moves.Count > 0 ? [group] : []);
        return report;
    }
}
