using Replication.Geo;
using Replication.Simulation.Links;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;

namespace Replication.Simulation.Tests.Scenarios;

[Trait("Size", "Large")]
public sealed class GeoScenarios
{
    private static readonly (string, ulong)[] FirstSeeds =
        [("geo", 1), ("mishaps", 27051180), ("standby", 2), ("etcd", 1), ("mesh", 1), ("streams", 1)];

    private static readonly (string, ulong)[] FurtherSeeds =
        [("geo", 2), ("geo", 7), ("mishaps", 11), ("standby", 7), ("etcd", 7)];

    public static TheoryData<string, ulong> Seeds => new(FirstSeeds.Concat(TestSize.Of([], FurtherSeeds)));

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_seed_passes_and_repeats_exactly(string name, ulong seed)
    {
        Profile profile = Profile.Named(name);
        (SimulationResult first, SimulationResult second) = (profile.Run(seed), profile.Run(seed));

        Assert.True(first.Verdict.Validity == Validity.Valid, $"{first.Verdict}\n{profile.ReplayLine(seed)}");
        Assert.Equal((first.Hash, first.Events, first.Verdict), (second.Hash, second.Events, second.Verdict));
    }

    [Fact]
    public Task A_switchover_after_a_lossy_failover_does_not_report_zero_loss() => Play(FailoverMode.Forced, world =>
    {
        world.Network.Cuts.Add(new(world.East, world.West));
        new GeoClients(world).Write(world.East.Leader!, isGeoAcked: false);
        world.RunFor(500);
        Promote(world, world.West, isForced: true);
        world.Network.Cuts.Clear();

        Assert.Equal(new Promotion(2, 1, Rpo: null), Promote(world, world.West, isForced: false));
    });

    // A lagging node cannot tell whether its own cluster has been promoted and acknowledges writes already.
    [Fact]
    public Task A_draining_source_does_not_renew_the_recovery_point() => Play(FailoverMode.Arbiter, world =>
    {
        StallSwitchover(world);

        Assert.InRange(world.West.Leader!.Links.Staleness!.Value.TotalSeconds, 9, 20);
    });

    [Fact]
    public Task A_draining_source_does_not_prove_a_minority_node_current() => Play(FailoverMode.Arbiter, world =>
    {
        StallSwitchover(world);
        world.West.Cluster.Nodes[0].Kill();
        world.West.Cluster.Nodes[1].Kill();
        SiteNode node = Assert.Single(world.West.Running);

        Task read = world.RunAsync(node.Process, () => Assert.ThrowsAsync<QuorumUnavailableException>(
            () => node.Links.CatchUpWithPrimaryAsync(default, CancellationToken.None).AsTask()));

        Assert.True(world.RunFor(20_000, () => read.IsCompleted));
    }, nodes: 3);

    [Fact]
    public Task A_standby_that_missed_an_epoch_still_takes_over() => Play(FailoverMode.Arbiter, world =>
    {
        StallSwitchover(world);
        world.Network.Cuts.Add(new(world.East, world.West));
        Assert.Equal(3, Promote(world, world.East, isForced: true)?.Epoch);
        world.East.Cluster.Nodes[0].Kill();
        world.Network.Cuts.Clear();
        world.RunFor(20_000);

        Assert.Equal((GeoRole.Primary, 4), (world.West.State.Role, world.West.State.Epoch));
    });

    private static void StallSwitchover(GeoWorld world)
    {
        GeoOperator.Call(world, world.West, "switchover", links => links.SwitchoverAsync(GeoWorld.Link));
        Assert.True(world.RunFor(5_000, () => world.East.State.Role == GeoRole.Draining));
        world.Network.Cuts.Add(new(world.West, world.Sites[2]));
        world.RunFor(10_000);
        Assert.Equal((GeoRole.Draining, GeoRole.Standby), (world.East.State.Role, world.West.State.Role));
    }

    private static Promotion? Promote(GeoWorld world, Site site, bool isForced)
    {
        Promotion? result = null;
        GroupLinks links = site.Leader!.Links.Operator;
        Task call = world.RunAsync(site.Leader.Process, async () =>
            result = await (isForced ? links.FailoverAsync(GeoWorld.Link) : links.SwitchoverAsync(GeoWorld.Link)));
        Assert.True(world.RunFor(20_000, () => call.IsCompleted));
        return result;
    }

    // A pool thread has no synchronization context.
    private static Task Play(FailoverMode mode, Action<GeoWorld> script, int nodes = 1) => Task.Run(() =>
    {
        GeoWorld world = new(new SimulationCase(GeoProfile.Draw(1) with { Nodes = nodes }, FaultPlan.None), mode);
        world.RunFor(2_000);
        new GeoOperator(world, new GeoClients(world)).Repair();
        world.RunFor(5_000);
        Assert.NotNull(world.West.Leader!.Links.Staleness);
        script(world);
        Assert.Null(world.Timeline.Violation);
    });
}
