using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Simulation.Links;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Scripts for a primary, its armed standby and their arbiter. The oracle of the profile watches each.
/// </summary>
[Trait("Size", "Large")]
public sealed class StandbyScenarios
{
    private static readonly FailoverOptions Force = new() { Force = true };

    [Fact]
    public Task A_standby_with_a_fast_clock_waits_out_its_promise() => Scene.Play(scene =>
    {
        scene.East.Cluster.Nodes[0].Clock.SetRate(scene.World.Timeline.Now, -200_000);
        scene.West.Cluster.Nodes[0].Clock.SetRate(scene.World.Timeline.Now, 200_000);
        scene.Cut(scene.East, scene.Arbiter);
        scene.Wait(5);
        long lease = (long)scene.Standby.Terms.Arbiter!.LeaseDuration.TotalMilliseconds;
        Assert.True(scene.Writes(scene.East));

        scene.Commands.Failover(scene.West, Force);

        Assert.False(scene.World.RunFor(lease / 2, () => scene.Standby.IsSource));
        scene.Await(() => scene.Standby.IsSource);
    });

    [Fact]
    public Task A_replaced_primary_takes_no_writes_in_a_new_store() => Scene.Play(scene =>
    {
        scene.World.Network.Isolated.Add(scene.East);
        scene.Await(() => scene.Standby.IsSource);
        scene.Commands.Deploy(scene.East);
        scene.Await(() => scene.East.Groups[^1].State.ManagedLink is not null);

        Assert.False(scene.Writes(scene.East, store: ^1));
    });

    [Fact]
    public Task A_group_that_follows_a_successor_is_not_promoted_by_an_older_record() => Scene.Play(scene =>
    {
        GroupHead copy = scene.West.Groups[1].Head!;
        StandbyRecord promoted = StandbyRules.Promote(scene.Standby, epoch: 2, new(0, null, []));

        Assert.Equal(GroupAction.Promote, ActionAt(epoch: 1));
        Assert.Null(ActionAt(epoch: 4));

        GroupAction? ActionAt(long epoch) => GroupRules.Decide(
            promoted, new("store", copy with { Geo = copy.Geo with { Epoch = epoch } }, () => false, null))?.Action;
    });

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public Task A_switchover_returns_when_the_former_primary_copies(int secondsApart) => Scene.Play(scene =>
    {
        scene.BeginSwitchover();
        scene.Await(() => scene.Standby.IsSource);
        scene.Cut(scene.East, scene.West);
        scene.Wait(secondsApart);
        Assert.Null(scene.Commands.LastSwitchover);
        Assert.True(secondsApart == 0 || scene.Writes(scene.West));
        scene.World.Network.Cuts.Clear();

        scene.Await(() => scene.Commands.LastSwitchover is not null);

        Assert.Equal(GeoRole.Standby, scene.Primary.Role);
        Assert.Equal(GeoRole.Standby, scene.East.Groups[1].State.Role);
    });

    [Fact]
    public Task A_switchover_returns_although_the_former_primary_is_lost() => Scene.Play(scene =>
    {
        scene.BeginSwitchover();
        scene.Await(() => scene.Standby.IsSource);
        scene.World.Network.Isolated.Add(scene.East);

        scene.Await(() => scene.Commands.LastSwitchover is not null);

        Assert.Equal(GeoRole.Draining, scene.East.Groups[1].State.Role);
    });

    [Fact]
    public Task A_slow_switchover_goes_on_while_groups_catch_up() => Scene.Play(groups: 12, script: scene =>
    {
        scene.BeginSwitchover();
        List<SiteGroup> silent = scene.World.Network.Silent;
        for (silent.AddRange(scene.East.Groups.Skip(1).SkipLast(1)); silent.Count > 0; silent.RemoveAt(0))
        {
            scene.World.RunFor(1_500);
            Assert.Equal((GeoRole.Draining, GeoRole.Standby), (scene.Primary.Role, scene.Standby.Role));
        }

        scene.Await(() => scene.Commands.LastSwitchover is not null);
        Assert.Equal(1, scene.Standby.Promotion!.Attempt);
    });

    [Fact]
    public Task A_switchover_is_called_off_when_no_further_group_catches_up() => Scene.Play(groups: 5, script: scene =>
    {
        scene.BeginSwitchover();
        scene.World.Network.Silent.Add(scene.East.Groups[1]);
        scene.Wait(8);

        Assert.Equal((GeoRole.Primary, GeoRole.Standby), (scene.Primary.Role, scene.Standby.Role));
    });

    // Ten times the groups take ten times as long, so a linear switchover must scan them a tenth as often.
    [Theory]
    [InlineData(2, 400)]
    [InlineData(20, 40)]
    public Task A_switchover_scans_many_groups_less_often(int stores, int maxScans) => Scene.Play(scene =>
    {
        ListedStore[] padding =
            [.. Enumerable.Range(0, stores).Select(n => new ListedStore($"large{n}", GroupKind.KeyValueStore, 100))];
        scene.Commands.Update(scene.West, new() { Exclude = [.. padding.Select(store => store.Name)] });
        scene.Await(() => scene.Primary.Excluded.Length == stores);
        SimulatedStandbyNode standby = scene.West.Standby!.Running.Single();
        standby.Padding = padding;
        scene.BeginSwitchover();
        scene.World.Network.Silent.Add(scene.East.Groups[1]);
        scene.Wait(1);
        int before = standby.Scans;

        scene.Wait(3);

        Assert.Equal(GeoRole.Draining, scene.Primary.Role);
        Assert.InRange(standby.Scans - before, 1, maxScans);
    });

    [Fact]
    public Task A_failback_saves_the_lost_writes_of_a_deleted_store_before_it_follows() => Scene.Play(
        scene =>
        {
            ScratchOperator scratch = new(scene.World, scene.Commands);
            scratch.Create(scene.East);
            scene.Await(() => scene.West.Standby!.ListedScratch?.Head is { IsPrimary: false, HasData: true });
            scene.World.Network.Isolated.Add(scene.East);
            scratch.Write(scene.East);
            scene.Await(() => scene.West.Standby!.ListedScratch!.State.Role == GeoRole.Primary);
            scratch.Delete(scene.West);
            scene.World.Network.Isolated.Clear();
            scene.Await(() => scene.Primary.Role == GeoRole.Fenced);

            scene.Commands.Failback(scene.East);

            scene.Await(() => scratch.IsGone);
            Assert.Equal(1, Assert.Single(scene.East.Standby!.Scratch[0].State.Reports).Changes);
        },
        scratchGroups: 1);

    [Fact]
    public Task Removing_the_arbiter_does_not_finish_a_switchover_behind_the_primary() => Scene.Play(scene =>
    {
        scene.HoldSwitchover();
        scene.Cut(scene.West, scene.East);
        scene.Commands.Update(scene.West, new() { RemovesArbiter = true });
        scene.Wait(15);

        Assert.Null(scene.Standby.Terms.Arbiter);
        Assert.Equal((GeoRole.Primary, GeoRole.Standby), (scene.Primary.Role, scene.Standby.Role));
    });

    [Fact]
    public Task A_standby_that_joins_again_changes_the_terms_before_its_primary() => Scene.Play(scene =>
    {
        LinkArbiter other = scene.Standby.Terms.Arbiter! with { LeaseDuration = TimeSpan.FromSeconds(5) };
        scene.Commands.Create(definition => definition with { Arbiter = other, DiscardDivergentWrites = true });
        scene.Await(() => scene.Primary.Terms.Number == 2);

        Assert.Equal(scene.Primary.Terms.Id, scene.Standby.Terms.Id);
        Assert.Equal(other.LeaseDuration, scene.Standby.Terms.Arbiter!.LeaseDuration);
    });

    [Fact]
    public Task A_failback_does_not_withdraw_a_forced_failover() => Scene.Play(scene =>
    {
        scene.Commands.Failover(scene.West, Force);
        scene.Await(() => scene.Standby.Claim is not null);
        long claimed = scene.Standby.Claim!.Epoch;
        scene.World.RunFor(400);
        scene.Commands.Failback(scene.West);
        scene.Wait(10);

        Assert.Equal((GeoRole.Primary, claimed), (scene.Standby.Role, scene.Standby.Epoch));
    });

    [Fact]
    public Task A_switchover_survives_the_loss_of_the_arbiters_reply() => Scene.Play(scene =>
    {
        scene.BeginSwitchover();
        scene.World.Network.Cuts.Add(new(scene.Arbiter, scene.West));
        scene.Wait(1);
        scene.World.Network.Cuts.Clear();
        scene.Await(() => scene.Standby.IsSource);

        Assert.Equal((2, TimeSpan.Zero), (scene.Standby.Epoch, scene.Standby.Promotion!.Rpo));
    });

    [Fact]
    public Task A_store_that_is_declared_during_a_switchover_needs_no_failback() => Scene.Play(scene =>
    {
        scene.HoldSwitchover();
        scene.World.Network.Cuts.Clear();
        scene.Cut(scene.West, scene.East);
        scene.Commands.Deploy(scene.East);
        scene.Await(() => scene.Standby.IsSource);
        scene.World.Network.Cuts.Clear();
        scene.Commands.Deploy(scene.West);
        scene.Wait(10);

        Assert.True(scene.East.Groups[^1].Head is { Geo.Role: GeoRole.Standby, HasData: true });
    });

    [Fact]
    public Task A_primary_whose_lease_a_withdrawn_claim_has_revoked_claims_again() => Scene.Play(scene =>
    {
        scene.Cut(scene.East, scene.West);
        scene.Commands.Failover(scene.West, Force);
        scene.Await(() => scene.Standby.IsSource);
        long epoch = scene.Standby.Epoch;
        scene.Wait(1);
        scene.Commands.Failover(scene.East, Force);
        scene.Await(() => scene.Primary.Claim is not null);
        scene.World.RunFor(300);
        scene.World.Network.Cuts.Clear();
        scene.Wait(20);

        Assert.Equal(GeoRole.Fenced, scene.Primary.Role);
        Assert.True(scene.Standby.Epoch > epoch && scene.Writes(scene.West));
    });

    [Fact]
    public Task A_primary_that_was_not_armed_yet_replaces_the_standby_that_inherited_its_lease() => Scene.Play(scene =>
    {
        scene.Commands.Update(scene.West, new() { Arbiter = scene.Standby.Terms.Arbiter });
        scene.Await(() => scene.Primary.Terms.Number == 2);
        scene.BeginSwitchover();
        scene.World.Network.Cuts.Add(new(scene.Arbiter, scene.West));
        scene.Wait(1);
        scene.World.Network.Isolated.Add(scene.West);
        Assert.False(scene.Primary.IsArmed);

        scene.Await(() => scene.Primary is { Role: GeoRole.Primary, Epoch: > 2 });
    });

    [Fact]
    public Task A_waived_lease_ends_when_the_arbiter_names_another_cluster() => Scene.Play(scene =>
    {
        scene.World.Network.Isolated.Add(scene.East);
        scene.Await(() => scene.Standby.IsSource);
        SiteOutage stopped = new(scene.World, scene.West, isDown: true);
        scene.Commands.Failover(scene.East, new() { IsPrimaryStopped = true });
        scene.Await(() => scene.Primary.IsLeaseWaived);
        scene.Wait(1);
        Assert.True(scene.Writes(scene.East));

        scene.World.Network.Isolated.Remove(scene.East);
        scene.Wait(10);

        Assert.False(scene.Writes(scene.East));

        // Both are primaries of one epoch, and the status advises this on the one to keep.
        stopped.End();
        scene.Wait(5);
        scene.Commands.Failover(scene.West, Force);
        scene.Await(() => scene.Primary.Role == GeoRole.Fenced && scene.Standby.IsSource);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_restarted_standby_takes_over_only_if_any_lag_is_allowed(bool allowsAny) => Scene.Play(scene =>
    {
        TimeSpan? limit = allowsAny ? Timeout.InfiniteTimeSpan : null;
        scene.Commands.Update(scene.West, new() { Arbiter = scene.Standby.Terms.Arbiter! with { MaxLag = limit } });
        scene.Await(() => scene.Standby is { Terms.Number: 2, IsArmed: true });
        scene.World.Network.Isolated.Add(scene.East);
        GeoFaults.Crash(scene.World, scene.West.Cluster.Nodes[0]);

        Assert.Equal(allowsAny, scene.World.RunFor(25_000, () => scene.Standby.IsSource));
        Assert.True(allowsAny || scene.Obstacle.Contains("the lag is unknown", StringComparison.Ordinal));
    });

    [Theory]
    [InlineData(45, true)]
    [InlineData(80, false)]
    public Task By_default_a_standby_takes_over_with_a_lag_of_up_to_a_minute(int seconds, bool isDue) =>
        Scene.Play(scene =>
        {
            scene.West.Cluster.Nodes[0].Clock.SetRate(scene.World.Timeline.Now, -100_000);
            scene.Cut(scene.East, scene.West);
            scene.Wait(seconds);
            Assert.Equal(isDue, scene.Obstacle.Length == 0);
            scene.World.Network.Isolated.Add(scene.East);

            Assert.Equal(isDue, scene.World.RunFor(20_000, () => scene.Standby.IsSource));
        });

    [Fact]
    public Task Leaders_that_have_restarted_use_the_proofs_of_the_other_replicas() => Scene.Play(
        scene =>
        {
            scene.Wait(3);
            scene.World.Network.Isolated.Add(scene.East);
            scene.Cut(scene.West, scene.Arbiter);
            GeoFaults.Crash(scene.World, scene.West.Cluster.Nodes[0]);
            GeoFaults.Crash(scene.World, scene.West.Cluster.Nodes[1]);
            scene.West.Cluster.Nodes[2].PauseUntil(scene.World.Timeline.Now + (5_000 * GeoWorld.Millisecond));
            scene.Wait(7);
            Assert.Null(scene.West.Groups[1].Leader!.Links.Staleness);

            scene.World.Network.Cuts.Clear();

            scene.Await(() => scene.Standby.IsSource);
        },
        nodes: 3);

    [Fact]
    public Task A_former_primary_replaces_a_successor_that_is_lost_after_the_switchover() => Scene.Play(scene =>
    {
        scene.BeginSwitchover();
        scene.Await(() => scene.Standby.IsSource);
        scene.World.Network.Isolated.Add(scene.West);

        scene.Await(() => scene.Primary is { Role: GeoRole.Primary, Epoch: > 2 });
    });

    private sealed class Scene(GeoWorld world, StandbyOperator commands)
    {
        public GeoWorld World => world;

        public StandbyOperator Commands => commands;

        public Site East => world.East;

        public Site West => world.West;

        public Site Arbiter => world.Sites[2];

        /// <summary>Gets the record of the cluster that is the primary at first.</summary>
        public StandbyRecord Primary => East.Standby!.Record;

        public StandbyRecord Standby => West.Standby!.Record;

        /// <summary>Gets why the cluster that is the standby at first would not take over; empty if it would.</summary>
        public string Obstacle =>
            string.Concat(West.Standby!.Running.Select(node => node.Agent.LastStatus?.FailoverObstacle));

        // A pool thread has no synchronization context.
        public static Task Play(
            Action<Scene> script, int groups = 3, int nodes = 1, int scratchGroups = 0) => Task.Run(() =>
        {
            SimulationConfig config = GeoProfile.DrawStandby(2) with
            {
                Nodes = nodes,
                Groups = groups + scratchGroups,
                ScratchGroups = scratchGroups,
                ClockDriftPartsPerMillion = 200_000,
            };
            GeoWorld world = new(new SimulationCase(config, FaultPlan.None), FailoverMode.Arbiter);
            StandbySite.AddTo(world);
            Scene scene = new(world, new(world, new(world)));
            scene.Wait(2);
            scene.Commands.Create();
            scene.Await(() => scene.Standby.IsArmed);
            scene.Wait(1);
            script(scene);
            Assert.Null(world.Timeline.Violation);
        });

        public void Wait(int seconds) => world.RunFor(seconds * 1_000);

        public void Await(Func<bool> condition) => Assert.True(
            world.RunFor(30_000, condition), $"{world.Timeline.Violation} {East.Standby}. {West.Standby}");

        public void Cut(Site one, Site other) => world.Network.Cuts.AddRange([new(one, other), new(other, one)]);

        public void BeginSwitchover()
        {
            commands.Switchover(West);
            Await(() => Primary.Role == GeoRole.Draining);
        }

        /// <summary>Lets all groups drain, and keeps the standby from the arbiter.</summary>
        public void HoldSwitchover()
        {
            BeginSwitchover();
            Cut(West, Arbiter);
            Wait(1);
        }

        public bool Writes(Site site, Index? store = null)
        {
            SiteGroup target = site.Groups[store ?? 1];
            GeoClients clients = new(world, target.Index);
            bool isAcknowledged = false;
            clients.Served += _ => isAcknowledged = true;
            clients.Write(target.Leader!, isGeoAcked: false);
            return world.RunFor(1_000, () => isAcknowledged);
        }
    }
}
