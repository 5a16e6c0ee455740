using Replication.Cluster.Placement;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement.Stepped;

/// <summary>One group on nodes 1 to 3 of five. Node 1 leads it, and node 5 leads the catalog.</summary>
[Trait("Size", "Large")]
public sealed class MoveProtocolTests
{
    private const string Copying = "(1 2 3 4:Learner)";
    private readonly ModelCluster _cluster = new(5);
    private readonly ModelGroup _group;

    public MoveProtocolTests()
    {
        _cluster.Catalog.Elect(new NodeId(5));
        _group = _cluster.Create();
    }

    /// <summary>Gets a few seeds, or as many as <c>MOVE_SEEDS</c> says.</summary>
    public static TheoryData<int> Seeds => [.. Enumerable.Range(
        1, int.TryParse(Environment.GetEnvironmentVariable("MOVE_SEEDS"), out int n) ? n : TestSize.Of(1, 3))];

    [Fact]
    public void A_move_adds_a_learner_and_hands_over_the_leadership_before_it_swaps_and_frees()
    {
        StartCopy(from: 1);
        _cluster.Run(40);
        Assert.Equal(MovePhase.Copying, Assert.Single(_cluster[3].Agent.View().Moves).Phase);

        _group.HoldsCopy = false;
        _cluster.Settle(3);

        Assert.Equal([Copying, "leader 2", "(2 3 4)"], _group.History);
        Assert.Equal(0, _cluster[1].ReplicaCount);
        Assert.Equal([3920, 3921], _cluster.Events);
    }

    [Fact]
    public void A_single_replica_moves()
    {
        ModelGroup single = _cluster.Add("single", 1, 2);
        _cluster.Move(single, 2, 4);
        _cluster.Settle();

        Assert.Equal(["(2 4:Learner)", "(4)", "leader 4"], single.History);
    }

    [Theory]
    [InlineData("dies")]
    [InlineData("fills its disk")]
    [InlineData("drains")]
    [InlineData("is forbidden")]
    [InlineData("is cancelled")]
    public void A_target_that_fails_just_as_it_has_caught_up_is_removed_again(string failure)
    {
        StartCopy(from: 3);
        _group.HoldsCopy = false;
        _cluster[4].IsUp = failure != "dies";
        _cluster[4].IsDiskFull = failure == "fills its disk";
        _cluster[4].IsForbidden = failure == "is forbidden";
        _cluster.Apply(
            failure == "is cancelled" ? new CancelRebalance() : new SetDraining(new(4), failure == "drains"));
        _cluster.Settle(failure == "is forbidden" ? 40 : 15);

        Assert.Equal([Copying, "(1 2 3)"], _group.History);
    }

    [Fact]
    public void A_working_replica_stays_while_another_is_down()
    {
        StartCopy(from: 3);
        (_cluster[2].IsUp, _group.HoldsCopy) = (false, false);
        _cluster.Run(10);
        Assert.Equal([Copying], _group.History);
        Assert.StartsWith("Node 2 ", _cluster[4].Agent.View().Moves[0].Obstacle, StringComparison.Ordinal);

        _cluster[2].Restart();
        _cluster.Settle();
        Assert.Equal([Copying, "(1 2 4)"], _group.History);
    }

    [Fact]
    public void A_cancellation_waits_for_a_delayed_proposal()
    {
        _group.HoldsProposals = true;
        _cluster.Move(_group, 3, 4);
        _cluster.RunUntil(() => _group.Proposals.Count > 0);
        _cluster.Apply(new CancelRebalance());
        _cluster.Run(50);

        _group.HoldsProposals = false;
        _cluster.Run(3);

        Assert.Equal([Copying, "(1 2 3)"], _group.History);
        Assert.True(_cluster.IsSettled);
    }

    [Fact]
    public void A_deposed_leader_cannot_end_a_move()
    {
        _cluster.Delays = command => command is ConfirmJoin;
        _cluster.Move(_group, 3, 4);
        _cluster.Run(1);
        _group.Deposed[new(1)] = _group.StatusOn(new(1));
        _group.Elect(new(2));
        _cluster.Apply(new ClaimMove(_group.Id, 2, new Term(2)));
        (_cluster.Delays, _group.HoldsCopy) = (_ => false, true);
        _cluster.Run(1);

        _cluster.Apply(new ClaimMove(_group.Id, 2, new Term(1)));
        _cluster.Apply(new FinishMove(_group.Id, 2, [new(1), new(2), new(3)], _group.Deposed[new(1)].AppliedId));
        _cluster.Run(1);

        Assert.Equal(new Term(2), _cluster.State.Find(_group.Id)!.Move!.Term);
    }

    [Fact]
    public void A_leader_that_has_missed_a_whole_move_cannot_report_the_old_members()
    {
        _group.Deposed[new(1)] = _group.StatusOn(new(1));
        _group.Elect(new(2));
        _cluster.Move(_group, 3, 4);
        _cluster.RunUntil(() => _cluster.State.CompletedMoves == 1);

        _cluster[2].IsDeaf = true;
        _cluster.Run(5);

        Assert.Equal([1, 2, 4], _cluster.State.Find(_group.Id)!.Nodes.Select(node => node.Value));
    }

    [Fact]
    public void A_new_leader_with_an_old_state_does_not_resume_a_cancelled_move()
    {
        StartCopy(from: 3);
        _cluster[2].IsDeaf = true;
        _cluster.Apply(new CancelRebalance());
        _cluster.Settle();

        _group.Elect(new(2));
        _cluster.Run(10);

        Assert.Equal([Copying, "(1 2 3)", "leader 2"], _group.History);
    }

    [Fact]
    public void A_node_that_sees_its_removal_late_keeps_the_replica_that_has_returned()
    {
        _cluster[3].IsDeaf = true;
        _cluster.Move(_group, 3, 4);
        _cluster.RunUntil(() => !_cluster.State.Moving.Any());
        PlacementState removed = _cluster.State;
        _cluster.Move(_group, 4, 3);
        _cluster.Run(3);
        _cluster[3].State = removed;
        _cluster.Run(1);
        _cluster[3].IsDeaf = false;
        _cluster.Settle();

        _cluster[3].Restart();
        (_cluster[3].IsDeaf, _cluster[3].State) = (true, removed);
        _cluster.Run(3);

        Assert.Equal("(1 2 3)", _group.Members.ToString());
        Assert.Equal(1, _cluster[3].ReplicaCount);
    }

    [Fact]
    public void A_new_node_with_a_founders_id_does_not_found_the_group_while_it_replays_the_catalog()
    {
        PlacementState created = _cluster.State;
        _cluster.Move(_group, 3, 4);
        _cluster.Settle();

        _cluster[3].Delete(_group.Id);
        _cluster[3].Restart();
        (_cluster[3].IsDeaf, _cluster[3].State) = (true, created);
        _cluster.Run(3);

        Assert.Equal(0, _cluster[3].ReplicaCount);
    }

    [Fact]
    public void Deleting_a_store_ends_its_move_and_the_rebalance()
    {
        StartCopy(from: 3);
        _cluster.Apply(new RequestRebalance());
        _cluster.State = _cluster.State.Remove(_group.Id);
        Array.ForEach(_cluster.Nodes, node => node.Delete(_group.Id));
        _cluster.Run(3);
        int sent = _cluster.Sent;
        _cluster.Run(10);

        Assert.True(_cluster.IsSettled);
        Assert.Equal(sent, _cluster.Sent);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Moves_are_safe_and_converge_under_restarts_stale_leaders_and_delayed_commands(int seed)
    {
        Random random = new(seed);
        List<PlacementCommand> seen = [new CancelRebalance()];
        _cluster.Delays = _ => random.Next(3) == 0;
        for (int tick = 0; tick < 4000; tick++)
        {
            seen.AddRange(_cluster.Commands);
            Disturb(random, _cluster.Nodes[random.Next(5)]);
            _cluster.Apply(seen[Math.Max(0, seen.Count - random.Next(1, 40))]);
            _cluster.Move(_group, random.Next(1, 6), random.Next(1, 6));
            _cluster.Tick();
            Assert.Equal(3, _group.Voters.Count(voter => _cluster[voter.Value].ReplicaCount == 1));
        }

        Heal();
        _cluster.Settle();
        Assert.InRange(_cluster.State.CompletedMoves, 10, 4000);
    }

    private void Disturb(Random random, ModelNode node)
    {
        switch (random.Next(50))
        {
            case 0:
                node.Restart();
                break;
            case 1:
                node.IsDeaf = true;
                break;
            case 2 or 3 when _group.Members.IsVoter(node.Id):
                _group.Deposed[_group.Leader] = _group.StatusOn(_group.Leader);
                _group.Elect(node.Id);
                break;
            case 4:
                _cluster.Catalog.Elect(node.Id);
                break;
            case 5:
                _cluster.Apply(new CancelRebalance());
                break;
            case 6:
                _group.HoldsProposals = true;
                break;
            case 7 or 8 or 9:
                Heal();
                break;
        }
    }

    private void Heal()
    {
        _group.HoldsProposals = false;
        _group.Deposed.Clear();
        Array.ForEach(_cluster.Nodes, node => node.IsDeaf = false);
    }

    private void StartCopy(int from)
    {
        _group.HoldsCopy = true;
        _cluster.Move(_group, from, 4);
        _cluster.RunUntil(() => _group.History.Contains(Copying));
    }
}
