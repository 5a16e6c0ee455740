using Replication.Geo;
using Replication.Geo.State;
using Replication.Simulation.Links;
using Replication.Testing.Simulation;
using static Replication.Simulation.Tests.Scenarios.LinkScene;

namespace Replication.Simulation.Tests.Scenarios;

public sealed class OnePrimaryScenarios
{
    [Fact]
    public Task A_survivor_without_a_quorum_does_not_keep_the_lease() => Play(scene =>
    {
        scene.East.Cluster.Nodes[0].Kill();
        scene.East.Cluster.Nodes[1].Kill();

        Assert.True(scene.World.RunFor(15_000, () => scene.West.State.Role == GeoRole.Primary));
    }, FailoverMode.Arbiter, nodes: 3);

    [Fact]
    public Task A_forced_failover_waits_until_the_isolated_primary_has_stopped() => Play(scene =>
    {
        scene.Cut(scene.East, scene.West);
        Assert.Matches(
            "--force",
            Assert.Throws<LinkException>(() => scene.Operate(scene.West, at => at.FailoverAsync(Name))).Message);

        scene.Operate(scene.West, links => links.ForceFailoverAsync(Name));

        Assert.Throws<NotPrimaryException>(() => scene.TryWrite(scene.East, "a"));
        scene.Write(scene.West, "b");
    }, FailoverMode.Arbiter);

    [Fact]
    public Task Without_the_arbiter_a_forced_failover_needs_the_operators_word() => Play(scene =>
    {
        scene.Cut(scene.West, scene.Arbiter);
        scene.East.Cluster.Nodes[0].Kill();
        Assert.Matches(
            "--primary-is-stopped",
            Assert.Throws<LinkException>(() => scene.Operate(scene.West, at => at.ForceFailoverAsync(Name))).Message);

        scene.Operate(scene.West, links => links.ForceFailoverAsync(Name, isPrimaryStopped: true));
        scene.Write(scene.West, "a");

        // The former primary's lease has ended, but that must not let it take over again.
        scene.East.Cluster.Nodes[0].StartAt(scene.East.Cluster.Now);
        scene.Wait(5);
        scene.Operate(scene.East, links => links.FailbackAsync(Name));
        scene.Wait(20);
        Assert.Equal((GeoRole.Standby, GeoRole.Primary), scene.Roles);

        // Once it is back, the arbiter guards the new primary.
        scene.Reconnect();
        scene.Wait(5);
        scene.Cut(scene.West, scene.Arbiter);
        scene.Wait(20);
        Assert.Equal(GeoRole.Primary, scene.East.State.Role);
    }, FailoverMode.Arbiter);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_replaced_primary_is_fenced_although_the_link_was_deleted(bool onSuccessor) => Play(scene =>
    {
        scene.Cut(scene.East, scene.West);
        scene.Write(scene.East, "lost");
        scene.Operate(scene.West, links => links.FailoverAsync(Name));
        scene.Operate(onSuccessor ? scene.West : scene.East, links => links.DeleteAsync(Name));
        scene.Reconnect();
        scene.Wait(6);

        Assert.Equal((GeoRole.Fenced, GeoRole.Primary), scene.Roles);
        Assert.Equal("lost", scene.Read(scene.East, scene.Ask(scene.East, links => links.FailbackAsync(Name))));
        Assert.Equal(WriteOutcome.Committed, scene.TryWrite(scene.West, "a", isGeoAcked: true).Outcome);
    });

    [Fact]
    public Task A_link_that_fencing_adds_again_keeps_its_arbiter() => Play(scene =>
    {
        scene.Cut(scene.East, scene.West);
        scene.Cut(scene.East, scene.Arbiter);
        Assert.True(scene.World.RunFor(20_000, () => scene.West.State.Role == GeoRole.Primary));
        scene.Operate(scene.East, links => links.DeleteAsync(Name));
        scene.Reconnect();
        scene.Wait(6);
        scene.Operate(scene.East, links => links.FailbackAsync(Name));

        Assert.Matches(
            "arbiter refused",
            Assert.Throws<LinkException>(() => scene.Operate(scene.East, at => at.FailoverAsync(Name))).Message);
    }, FailoverMode.Arbiter);

    [Fact]
    public Task A_fenced_cluster_saves_its_report_although_it_cannot_be_linked_again() => Play(scene =>
    {
        scene.Cut(scene.East, scene.West);
        scene.Write(scene.East, "lost");
        scene.Operate(scene.West, links => links.ForceFailoverAsync(Name));
        scene.Operate(scene.West, links => links.DeleteAsync(Name));
        scene.Reconnect();
        scene.Cut(scene.West, scene.Arbiter);
        scene.Wait(6);

        for (int attempt = 0; attempt < 2; attempt++)
        {
            var error = Assert.Throws<LinkException>(() => scene.Operate(scene.East, at => at.FailbackAsync(Name)));
            Assert.Matches("saved in divergence report 1, but this cluster stays fenced", error.Message);
        }

        Assert.Equal("lost", scene.Read(scene.East, Assert.Single(scene.East.State.Reports)));
    }, FailoverMode.Arbiter);

    [Theory]
    [InlineData("detached")]
    [InlineData("restored")]
    [InlineData("raised")]
    public Task A_higher_epoch_alone_fences_nobody(string how) => Play(scene =>
    {
        scene.Operate(scene.West, links => links.RaiseEpochAsync(20));
        if (how == "restored")
        {
            scene.West.Replace(new SiteBackup(scene.West.Leader!).Restore(scene.West.Cluster, entropy: 7));
        }
        else if (how == "detached")
        {
            scene.Cut(scene.East, scene.West);
            scene.Operate(scene.West, links => links.DeleteAsync(Name));
            scene.Reconnect();
        }

        scene.Wait(10);

        scene.Write(scene.East, "a");
        Assert.Equal(how == "raised", StatusOf(scene.East).Error is null);
    });

    [Fact]
    public Task Two_primaries_of_one_epoch_say_so_and_one_command_chooses() => Play(scene =>
    {
        // A standby that has stopped and a draining primary both skip an epoch.
        SimulatedDisk[] images = scene.East.TakeImages();
        scene.Write(scene.East, "a");
        scene.Wait(2);
        scene.East.Replace(images);
        scene.Wait(8);
        scene.Cut(scene.East, scene.West);
        Drain(scene);
        Assert.All(scene.World.Ends, site => Assert.Equal(3, scene.Ask(site, at => at.FailoverAsync(Name)).Epoch));
        scene.Reconnect();
        scene.Wait(4);
        Assert.All(scene.World.Ends, site => Assert.Matches("a primary too.*--force", StatusOf(site).Error));
        Assert.Equal(WriteOutcome.Rejected, scene.TryWrite(scene.East, "b", isGeoAcked: true).Outcome);

        scene.Operate(scene.West, links => links.ForceFailoverAsync(Name));
        scene.Wait(2);

        Assert.Equal((GeoRole.Fenced, GeoRole.Primary), scene.Roles);
    });

    [Theory]
    [InlineData(FailoverMode.None)]
    [InlineData(FailoverMode.Arbiter)]
    internal Task A_switchover_that_the_standby_cannot_finish_is_called_off(FailoverMode mode) => Play(scene =>
    {
        long history = scene.East.Leader!.Head!.HistoryId;
        StartSwitchover(scene);
        scene.Wait(7);

        Assert.Equal((GeoRole.Primary, GeoRole.Standby), scene.Roles);
        scene.Write(scene.East, "b");
        Assert.Equal((1, history), (scene.East.State.Epoch, scene.East.Leader!.Head!.HistoryId));

        // A late copy of the request has no effect, but the next attempt works.
        Assert.Equal(GeoRole.Primary, Drain(scene));
        scene.World.Network.Stalls = 0;
        scene.Wait(3);
        Assert.Equal(TimeSpan.Zero, scene.Ask(scene.West, links => links.SwitchoverAsync(Name)).Rpo);
    }, mode);

    [Theory]
    [InlineData(FailoverMode.None, GeoRole.Draining)]
    [InlineData(FailoverMode.Arbiter, GeoRole.Primary)]
    internal Task Without_its_standby_only_an_arbiter_lets_the_primary_resume(FailoverMode mode, GeoRole role) => Play(
        scene =>
        {
            StartSwitchover(scene);
            scene.West.Cluster.Nodes[0].Kill();
            scene.Wait(60);

            Assert.Equal(role, scene.East.State.Role);
            Assert.Equal(role == GeoRole.Draining, StatusOf(scene.East).Error!.Contains("'link failover' here"));
        },
        mode);

    // The primary stops with a write that does not arrive.
    private static void StartSwitchover(LinkScene scene)
    {
        scene.World.Network.Stalls = 1;
        scene.Write(scene.East, "a");
        Assert.Equal(GeoRole.Draining, Drain(scene));
    }

    // Delivers the standby's request for the first attempt.
    private static GeoRole Drain(LinkScene scene)
    {
        byte[] request = new LinkMessage(LinkCall.Drain, Name)
        {
            From = scene.West.Address.ClusterId,
            LinkId = scene.East.State.Links[0].Id,
            Sender = new(GeoRole.Standby, 1, new(scene.West.Leader!.Head!.Epochs, 1, 0)) { AllowsIndexes = true },
            Attempt = 1,
        }.Encode();
        return LinkMessage.DecodeReply(scene.Run(
            scene.East, node => node.Links.Server.CallAsync(request, new(IsOperator: true), default).AsTask()))
            .Sender!.Role;
    }
}
