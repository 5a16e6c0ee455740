using Replication.Geo;
using Replication.Simulation.Links;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;

namespace Replication.Simulation.Tests.Scenarios;

public sealed class ArbiterScenarios
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_healthy_primary_stays_when_the_arbiter_returns_to_the_standby_first(bool isLinkUp) => Play(world =>
    {
        world.Network.Cuts.AddRange(isLinkUp ? [] : [new(world.East, world.West)]);
        Write(world, count: 5);
        (RegionCut east, RegionCut west) = (new(world.East, world.Sites[2]), new(world.West, world.Sites[2]));
        world.Network.Cuts.AddRange([east, west]);
        world.RunFor(15_000);

        world.Network.Cuts.Remove(west);
        world.RunFor(2_500);
        world.Network.Cuts.Remove(east);
        world.RunFor(15_000);

        Assert.Equal((GeoRole.Primary, GeoRole.Standby), (world.East.State.Role, world.West.State.Role));
        Write(world, count: 1);
    });

    [Fact]
    public Task A_primary_that_died_during_the_outage_is_replaced_after_it() => Play(world =>
    {
        world.Network.Cuts.Add(new(world.West, world.Sites[2]));
        world.East.Cluster.Nodes[0].Kill();
        world.RunFor(15_000);
        world.Network.Cuts.Clear();

        Assert.True(IsPromoted(world));
    });

    [Fact]
    public Task A_standby_copies_a_reachable_primary_before_it_replaces_it() => Play(world =>
    {
        world.Network.TimePerByte = 150_000;
        Write(world, count: 60);
        long acknowledged = world.East.Leader!.Links.Status.Revision;
        world.Network.Cuts.Add(new(world.East, world.Sites[2]));

        Assert.True(world.RunFor(10_000, () => ErrorOf(world).Contains("first copies", StringComparison.Ordinal)));
        Assert.True(IsPromoted(world));
        Assert.Equal(acknowledged, world.West.Leader!.Head!.Epochs[^1].AfterRevision);
    });

    [Theory]
    [InlineData(4, true)]
    [InlineData(11, false)]
    public Task The_lag_limit_stops_only_an_automatic_failover_beyond_it(int seconds, bool isAutomatic) => Play(world =>
    {
        LimitLag(world);
        world.Network.Cuts.Add(new(world.East, world.West));
        world.RunFor(seconds * 1_000);
        world.East.Cluster.Nodes[0].Kill();

        Assert.Equal(isAutomatic, IsPromoted(world));
        Assert.Equal(!isAutomatic, ErrorOf(world).Contains("the limit is 10 s", StringComparison.Ordinal));
        Run(world, world.West, node => node.Links.Operator.FailoverAsync(GeoWorld.Link));
    });

    [Fact]
    public Task A_restarted_standby_takes_over_if_any_lag_is_allowed() => Play(world =>
    {
        Run(world, world.West, node => node.Links.Operator.UpdateAsync(
            new(GeoWorld.Link) { MaxLag = Timeout.InfiniteTimeSpan }));
        world.East.Cluster.Nodes[0].Kill();
        GeoFaults.Crash(world, world.West.Cluster.Nodes[0]);

        Assert.True(IsPromoted(world));
    });

    [Fact]
    public Task A_restarted_standby_does_not_take_its_unknown_lag_for_low() => Play(world =>
    {
        world.East.Cluster.Nodes[0].Kill();
        GeoFaults.Crash(world, world.West.Cluster.Nodes[0]);

        Assert.False(IsPromoted(world));
        Assert.Matches("lag is unknown, and the limit is 60 s", ErrorOf(world));
    });

    [Fact]
    public Task A_former_primary_replaces_a_successor_that_is_lost_after_the_switchover() => Play(world =>
    {
        GeoOperator.Call(world, world.West, "switchover", links => links.SwitchoverAsync(GeoWorld.Link));
        Assert.True(world.RunFor(10_000, () => world.East.State.Role == GeoRole.Standby));
        world.Network.Isolated.Add(world.West);

        Assert.True(world.RunFor(40_000, () => world.East.State.Role == GeoRole.Primary));
    });

    [Fact]
    public Task A_failover_on_a_replaced_primary_does_not_report_that_it_is_the_primary() => Play(world =>
    {
        world.Network.Cuts.AddRange(
            [new(world.East, world.West), new(world.West, world.East), new(world.East, world.Sites[2])]);
        Assert.True(IsPromoted(world));

        Run(world, world.East, node =>
            Assert.ThrowsAsync<LinkException>(() => node.Links.Operator.FailoverAsync(GeoWorld.Link)));
    });

    [Fact]
    public Task A_pause_on_a_draining_primary_reaches_the_standby() => Play(world =>
    {
        GeoOperator.Call(world, world.West, "switchover", links => links.SwitchoverAsync(GeoWorld.Link));
        Assert.True(world.RunFor(5_000, () => world.East.State.Role == GeoRole.Draining));
        world.Network.Cuts.Add(new(world.West, world.Sites[2]));

        Run(world, world.East, node => node.Links.Operator.PauseAsync(GeoWorld.Link));

        Assert.True(world.West.State.Source!.IsPaused);
    });

    private static bool IsPromoted(GeoWorld world) =>
        world.RunFor(40_000, () => world.West.State.Role == GeoRole.Primary);

    private static string ErrorOf(GeoWorld world) => world.West.Leader!.Links.Status.Links[0].Error ?? "";

    private static void LimitLag(GeoWorld world) => Run(world, world.West, node =>
        node.Links.Operator.UpdateAsync(new(GeoWorld.Link) { MaxLag = TimeSpan.FromSeconds(10) }));

    private static void Write(GeoWorld world, int count)
    {
        foreach (int at in Enumerable.Range(0, count))
        {
            Run(world, world.East, node => node.Store.PutAsync($"k{at}", new byte[1_000]));
        }
    }

    private static void Run(GeoWorld world, Site site, Func<SiteNode, Task> work)
    {
        Task? call = null;
        _ = world.RunAsync(site.Leader!.Process, () => call = work(site.Leader));
        world.RunFor(20_000, () => call?.IsCompleted == true);
        Assert.True(call!.IsCompletedSuccessfully, call.Exception?.ToString());
    }

    // A pool thread has no synchronization context.
    private static Task Play(Action<GeoWorld> script) => Task.Run(() =>
    {
        SimulationConfig config = GeoProfile.Draw(1) with
        {
            Nodes = 1,
            ClockDriftPartsPerMillion = 50,
            CheckpointLogBytes = 1 << 20,
            LogBytesMax = 4 << 20,
            MaxHistoryBytes = 1 << 20,
        };
        GeoWorld world = new(new SimulationCase(config, FaultPlan.None), FailoverMode.Arbiter);
        world.RunFor(2_000);
        Run(world, world.West, node => node.Links.Operator.CreateAsync(world.Definition));
        world.RunFor(10_000);
        script(world);
        Assert.Null(world.Timeline.Violation);
    });
}
