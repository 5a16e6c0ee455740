using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;

namespace Replication.Tests.Placement.Stepped;

/// <summary>Three nodes with self-healing, whose moves the coordinator's spreading must agree with.</summary>
public sealed class LeaderBalanceTests
{
    private readonly ModelCluster _cluster = new(3)
    {
        Settings = ModelCluster.Manual with { IsAutomatic = true },
        HealsLeaders = true,
    };

    [Fact]
    public void Spreading_undoes_no_move_of_self_healing()
    {
        _cluster.Create(3);
        Array.ForEach([0, 1, 2], at => _cluster.Add($"users#{at}/3", 3, 1, 2, 3));
        _cluster.Settle();
        Elect(1, 2, 3, 1, 1, 1);

        _cluster.Run(40);

        Assert.Equal([1, 2, 3], Leaders()[..3]);
        Assert.Equal([1, 2, 3], Leaders()[3..].Order());
        AssertRebalanceMovesNothing();
    }

    [Fact]
    public void Self_healing_hands_over_many_stores_without_a_pause()
    {
        Enumerable.Range(0, 30).ToList().ForEach(at => _cluster.Add($"store{at}", 3, 1, 2, 3));
        _cluster.Settle();
        Elect([.. Enumerable.Repeat(1, 30)]);

        _cluster.RunUntil(() => Leaders().CountBy(node => node).All(led => led.Value == 10), intervals: 45);

        AssertRebalanceMovesNothing();
    }

    [Fact]
    public void Spreading_returns_no_leader_to_a_slow_node()
    {
        _cluster.Create(6);
        Array.ForEach(_cluster.Nodes, node => node.FlushLatency = TimeSpan.FromMilliseconds(1));
        _cluster[3].FlushLatency = TimeSpan.FromMilliseconds(100);

        _cluster.RunUntil(() => !Leaders().Contains(3));
        _cluster.Run(20);

        AssertRebalanceMovesNothing();
    }

    [Fact]
    public void Self_healing_leaves_the_leaders_that_an_operator_chose()
    {
        Roster roster = Roster.Of(_cluster.Catalog.Members);
        _cluster.State = _cluster.State with { Level = ClusterLevel.Record, Roster = roster };
        _cluster.Create(6);
        Elect(1, 1, 1, 1, 1, 1);
        _cluster.Groups[..3].ForEach(group => _cluster[1].Agent.LeaderChosen(group.Id, new(1)));

        _cluster.Run(40);

        Assert.Equal([true, true, true, false, false, false], Leaders().Select(node => node == 1));
    }

    private int[] Leaders() => [.. _cluster.Groups.Select(group => group.Leader.Value)];

    private void Elect(params int[] leaders)
    {
        foreach ((ModelGroup group, int leader) in _cluster.Groups.Zip(leaders))
        {
            group.Elect(new(leader));
        }
    }

    private void AssertRebalanceMovesNothing()
    {
        _cluster.Groups.ForEach(group => group.History.Clear());
        _cluster.Apply(new RequestRebalance());
        _cluster.Settle();
        _cluster.Run(20);
        Assert.Empty(_cluster.Groups.SelectMany(group => group.History));
    }
}
