using MessagePack;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement.Stepped;

/// <summary>A cluster with the record: nodes 1 to 3 have the unplaced groups a and b, and nodes 4 to 7 wait.</summary>
public sealed class NodeListTests
{
    private ModelCluster _cluster = Start(ModelCluster.Manual);

    private Roster Roster => _cluster.State.Roster;

    private ModelGroup A => _cluster.Groups[0];

    private ModelGroup B => _cluster.Groups[1];

    private NodePlan Plan => _cluster[1].Agent.Plan();

    private string Members => $"{_cluster.Catalog.Members} {A.Members} {B.Members}";

    [Fact]
    public void A_replacement_finishes_after_all_nodes_restart_at_any_step()
    {
        for (int ticks = 0; ticks < 40; ticks++)
        {
            _cluster = Start(ModelCluster.Manual);
            Edit(B, 1, 3);
            ModelGroup placed = _cluster.Create();
            _cluster.Apply(Plan.Add(Node(4), replaces: new(3)));
            for (int tick = 0; tick < ticks; tick++)
            {
                _cluster.Tick();
            }

            Array.ForEach(_cluster.Nodes, node => node.Restart());

            _cluster.RunUntil(() => Members == "(1 2 4) (1 2 4) (1 4)");
            Assert.Equal("(1 2 4)", $"{placed.Members}");
            Assert.Equal((false, true), (Roster.Find(A.Id)!.IsPinned, Roster.Find(B.Id)!.IsPinned));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replacement_in_another_region_takes_the_replicas_of_a_stopped_node_at_once(bool isUp)
    {
        Add(4, "b");
        ModelGroup placed = _cluster.Add("placed", 3, 1, 2, 4);
        placed.Change(new([Node(1), Node(2), Node(4) with { Region = "b" }]));
        _cluster[4].IsUp = isUp;
        _cluster.Run(4);
        Assert.Equal("(1 2 4)", $"{placed.Members}");

        Apply(Plan.Add(Node(5), replaces: new(4)));

        Assert.Equal(isUp ? "(1 2 4)" : "(1 2 3)", $"{placed.Members}");
    }

    [Fact]
    public void A_change_pins_a_group_until_all_groups_have_it()
    {
        Edit(A, 1, 2, 4);
        Assert.Equal(("(1 2 3) (1 2 4) (1 2 3)", true), (Members, Roster.Find(A.Id)!.IsPinned));

        Edit(B, 1, 2, 4);

        Assert.Equal("(1 2 4) (1 2 4) (1 2 4)", Members);
        Assert.DoesNotContain(Roster.Groups.Values, group => group.IsPinned);
    }

    [Fact]
    public void A_change_to_all_groups_updates_the_node_list_although_one_has_its_own_members()
    {
        Edit(B, 1);
        Edit(A, 1, 2, 4);
        Assert.Equal("(1 2 3)", $"{_cluster.Catalog.Members}");

        Edit(B, 1, 4);
        Assert.Equal("(1 2 4) (1 2 4) (1 4)", Members);

        Apply(new Unpin(B.Id));
        Assert.Equal("(1 2 4) (1 2 4) (1 2 4)", Members);
    }

    [Fact]
    public void A_change_that_is_not_pinned_yet_is_not_undone()
    {
        _cluster.Delays = command => command is ReportMembers report && report.Group == A.Id;
        Edit(A, 1, 2);
        Add(4);
        A.Elect(new(2));
        _cluster.Delays = _ => false;
        _cluster.Run(5);

        Assert.Equal("(1 2 3 4:Learner) (1 2) (1 2 3 4:Learner)", Members);
    }

    [Fact]
    public void A_step_that_an_operator_takes_back_before_its_report_is_not_made_again()
    {
        _cluster.Delays = command => command is ReportMembers { Next: null, At.Term.Value: 1 };
        Add(4);
        Assert.Equal("(1 2 3 4:Learner)", $"{A.Members}");

        A.Elect(new(2));
        Edit(A, 1, 2, 3);

        Assert.Equal(("(1 2 3)", true), ($"{A.Members}", Roster.Find(A.Id)!.IsPinned));
    }

    [Fact]
    public void A_state_machine_keeps_its_voter_until_the_new_node_has_its_code()
    {
        NodeGoal goal = new() { Added = [new(4)], Removed = [new(3)] };
        _cluster[4].Dormant.Add(B.Id);
        Apply(Plan.Add(Node(4), replaces: new(3)));

        Assert.Equal("(1 2 3:Learner 4) (1 2 4) (1 2 3 4:Learner)", Members);
        (string name, MoveNote? note) = goal.Unfinished(Plan, _cluster[1]).First();
        Assert.StartsWith("b The replica on node 4 does not", $"{name} {note?.Obstacle}", StringComparison.Ordinal);

        _cluster[4].Dormant.Clear();
        _cluster.RunUntil(() => !goal.Unfinished(Plan, _cluster[1]).Any());
        Assert.Equal("(1 2 4) (1 2 4) (1 2 4)", Members);
    }

    [Fact]
    public void A_state_machine_that_no_node_runs_blocks_nothing_and_follows_later()
    {
        Array.ForEach(_cluster.Nodes, node => node.Dormant.Add(B.Id));
        Edit(A, 1, 2, 4);
        Assert.Equal("(1 2 4) (1 2 4) (1 2 3)", Members);

        Array.ForEach(_cluster.Nodes, node => node.Dormant.Clear());

        _cluster.RunUntil(() => $"{B.Members}" == "(1 2 4)");
    }

    [Fact]
    public void Voters_spread_over_new_regions_and_pass_a_draining_node_over()
    {
        Add(4, "b");
        Apply(new SetDraining(new(4), IsDraining: true));
        Add(5, "c");
        Assert.Equal("(1 2 3 4:Learner 5:Learner)", $"{A.Members}");

        Add(6, "b");
        Add(7, "c");

        Assert.Equal("(1 2 3:Learner 4:Learner 5 6 7)", $"{A.Members}");
        Assert.Equal(A.Members, _cluster.Catalog.Members);
    }

    [Fact]
    public void Self_healing_replaces_a_dead_member_of_a_pinned_group_too()
    {
        _cluster = Start(ModelCluster.Manual with { IsAutomatic = true });
        Add(4);
        Edit(B, 1, 2, 3);

        _cluster[3].IsUp = false;

        _cluster.RunUntil(() => Members == "(1 2 4) (1 2 4) (1 2 4)", intervals: 60);
    }

    [Fact]
    public void A_successor_in_another_region_leaves_the_voters_spread()
    {
        RaftMember learner = Node(4) with { Region = "c", Role = MemberRole.Learner };
        Apply(Roster.ChangeTo([Node(1), Node(2) with { Region = "b" }, Node(3) with { Region = "c" }, learner]));

        Apply(Plan.Add(Node(5), replaces: new(3)));

        _cluster.RunUntil(() => $"{A.Members}" == "(1:Learner 2 4 5)");
    }

    [Fact]
    public void Self_healing_passes_a_full_spare_over()
    {
        _cluster = Start(ModelCluster.Manual with { IsAutomatic = true });
        Apply(Roster.ChangeTo([Node(1), Node(2), Node(3), Learner(4), Learner(5)]));

        (_cluster[3].IsUp, _cluster[4].IsDiskFull) = (false, true);

        _cluster.RunUntil(() => $"{A.Members}" == "(1 2 4:Learner 5)", intervals: 60);
    }

    [Fact]
    public void A_recovery_gives_no_vote_to_a_draining_node()
    {
        Apply(Roster.ChangeTo([Node(1), Node(2), Node(3), Learner(4), Learner(5), Learner(6)]));
        _cluster.Apply(new SetDraining(new(4), IsDraining: true));

        _cluster.Apply(new RecordRecovery(1, [new(2), new(3)], [], []));

        Assert.Equal("(1 4:Learner 5 6)", $"{Roster.ActiveMembers()}");
    }

    [Fact]
    public void A_node_gets_no_placed_replica_before_it_is_admitted()
    {
        _cluster.Create(4);
        _cluster.Delays = command => command is ChangeNodes;
        Add(4);
        Apply(new RequestRebalance());
        Assert.Equal(("(1 2 3 4:Learner)", 0), ($"{_cluster.Catalog.Members}", _cluster[4].ReplicaCount));

        _cluster.Delays = _ => false;
        Apply(new RequestRebalance());

        _cluster.RunUntil(() => _cluster[4].ReplicaCount == 3);
    }

    [Fact]
    public void A_node_that_cannot_leave_yet_causes_no_writes_to_the_catalog()
    {
        Edit(B, 1, 2, 4);
        B.HoldsProposals = true;
        Apply(new ChangeNodes(Roster.Generation, [new(Node(4), NodeState.Leaving)], Evicted: new(4)));
        List<PlacementCommand> written = [];
        _cluster.Delays = command =>
        {
            written.Add(command);
            return false;
        };

        _cluster.Run(5);

        Assert.Equal(NodeState.Leaving, Roster.Find(new NodeId(4))!.State);
        Assert.Empty(written);
    }

    [Fact]
    public void Leaders_spread_after_a_restart_except_those_that_an_operator_chose()
    {
        _cluster.Create(6);
        List<ModelGroup> partitions = _cluster.Groups[2..];
        partitions.ForEach(group => group.Elect(new(1)));
        partitions[..3].ForEach(group => _cluster[2].Agent.LeaderChosen(group.Id, new(1)));

        _cluster[3].Restart();
        _cluster.Run(15);

        Assert.Equal([true, true, true, false, false, false], partitions.Select(group => group.Leader.Value == 1));
        Apply(new RequestRebalance());
        Assert.All(partitions.CountBy(group => group.Leader), led => Assert.Equal(2, led.Value));
    }

    [Fact]
    public void An_idle_cluster_with_4000_unplaced_groups_only_reports_and_looks_at_a_few()
    {
        _cluster = Start(ModelCluster.Manual, groups: 4000);
        (int sent, long version) = (_cluster.Sent, _cluster.State.Version);
        _cluster[1].Reads = 0;

        _cluster.Run(5);

        Assert.Equal((5 * 6, version), (_cluster.Sent - sent, _cluster.State.Version));
        Assert.InRange(_cluster[1].Reads, 1, 5 * 64);
    }

    [Fact]
    public void Damaged_rosters_and_commands_are_refused_or_harmless()
    {
        Edit(B, 1, 3);
        _cluster.Apply(Plan.Add(Node(4), replaces: new(3)));
        _cluster.RunUntil(() => Roster.Find(B.Id)!.Next is not null);
        byte[] state = PlacementCodec.WriteState(_cluster.State);
        byte[] commands = PlacementCodec.WriteCommands(
        [
            new ReportMembers(B.Id, Roster.Find(B.Id)!.Generation, new(new(2), new(9)), A.Members) { Next = B.Members },
            Plan.Remove(new(2))!, new Unpin(B.Id), new RecoverRoster(Node(1), 2), new SpreadLeaders(new(1)),
            new ChooseLeader(A.Id, new(1)),
        ]);
        Assert.Equal(state, PlacementCodec.WriteState(PlacementCodec.ReadState(state)));
        Assert.Equal(commands, PlacementCodec.WriteCommands(PlacementCodec.ReadCommands(commands)));

        Random random = new(1);
        for (int round = 0; round < 2000; round++)
        {
            byte[][] parts = [[.. state], [.. commands]];
            parts[round % 2][random.Next(parts[round % 2].Length)] = (byte)random.Next(round % 4 < 2 ? 6 : 256);
            Exception? error = Record.Exception(() => PlacementCodec.ReadCommands(parts[1])
                .Aggregate(PlacementCodec.ReadState(parts[0]), (before, command) => before.Apply(command)));
            Assert.True(error is null or MessagePackSerializationException or NewerFormatException, $"{error}");
        }
    }

    private static RaftMember Node(int id) => new(new(id), Region: "a");

    private static RaftMember Learner(int id) => MemberLists.AsLearner(Node(id));

    private static ModelCluster Start(PlacementSettings settings, int groups = 2)
    {
        ModelCluster cluster = new(7) { Settings = settings };
        Membership nodes = new(Enumerable.Range(1, 3).Select(Node));
        cluster.Catalog.Change(nodes);
        Roster roster = Roster.Of(nodes);
        for (int id = 1; id <= groups; id++)
        {
            cluster.Groups.Add(new ModelGroup(cluster, new(id), nodes));
            roster = roster.Add(new(new(id), $"{id + 9:x}", IsPinned: false));
        }

        cluster.State = PlacementState.Empty with { Version = 1, Level = ClusterLevel.Record, Roster = roster };
        cluster.Run(2);
        return cluster;
    }

    private void Add(int id, string region = "a") => Apply(Plan.Add(Node(id) with { Region = region }, NodeId.None));

    private void Apply(PlacementCommand command)
    {
        _cluster.Apply(command);
        _cluster.Run(8);
    }

    private void Edit(ModelGroup group, params int[] voters)
    {
        group.Change(new(voters.Select(Node)));
        _cluster.Run(5);
    }
}
