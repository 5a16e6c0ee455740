using Replication.Geo;
using Replication.Geo.State;
using Replication.Simulation.Links;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Subjects;
using static Replication.Simulation.Tests.Scenarios.LinkScene;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>A cluster's disks go back, or it is restored, while the other end of its link has more.</summary>
[Trait("Size", "Large")]
public sealed class OnlyCopyScenarios
{
    [Theory]
    [InlineData(false, 0)]
    [InlineData(false, 5)]
    [InlineData(true, 0)]
    [InlineData(true, 5)]
    public Task A_standby_keeps_what_a_rolled_back_primary_lost(bool isLog, int laterWrites) => Play(scene =>
    {
        string later = RollBackEast(scene, laterWrites);
        Assert.Equal(("a b c", (GeoRole.Primary, GeoRole.Fenced)), (scene.Read(scene.West), scene.Roles));
        Assert.Matches("only copy.*link failover", StatusOf(scene.West).Error);
        Assert.Matches("is fenced and copies nothing", StatusOf(scene.East).Error);
        Assert.InRange(StatusOf(scene.West).Rpo!.Value.TotalSeconds, 5, 60);
        Assert.Equal(
            (WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), scene.TryWrite(scene.East, "no", isGeoAcked: true));

        Assert.Equal("b c", scene.Read(scene.West, scene.Ask(scene.West, links => links.FailbackAsync(Name))));
        Assert.Equal(WriteOutcome.Committed, scene.TryWrite(scene.East, "z", isGeoAcked: true).Outcome);
        Assert.Equal($"a{later} z", scene.Read(scene.West));
    }, subject: isLog ? SubjectKind.Streams : SubjectKind.Geo);

    [Theory]
    [InlineData(FailoverMode.Forced)]
    [InlineData(FailoverMode.Arbiter)]
    internal Task A_forced_failover_makes_the_only_copy_the_primary(FailoverMode mode) => Play(scene =>
    {
        RollBackEast(scene, laterWrites: 3);
        scene.Operate(scene.West, links => links.ForceFailoverAsync(Name));
        scene.Wait(2);

        Assert.Equal("x0 x1 x2", scene.Read(scene.East, scene.Ask(scene.East, links => links.FailbackAsync(Name))));
        Assert.Equal("a b c", scene.Read(scene.East));
    }, mode);

    [Fact]
    public Task After_a_rollback_past_a_rehearsal_both_ends_name_the_same_cluster_to_promote() => Play(scene =>
    {
        SimulatedDisk[] images = scene.East.TakeImages();
        Rehearse(scene);
        scene.Write(scene.East, "a");
        scene.Wait(2);
        scene.East.Replace(images);
        scene.Wait(8);

        Assert.Equal((GeoRole.Fenced, GeoRole.Standby), scene.Roles);
        Assert.Matches("^Neither .*'link failover' there", StatusOf(scene.East).Error);
        Assert.Matches("^Neither .*'link failover' here", StatusOf(scene.West).Error);
        Assert.Null(StatusOf(scene.West).Lag);
    });

    [Fact]
    public Task A_write_is_not_confirmed_by_another_at_its_revision() => Play(scene =>
    {
        SimulatedDisk[] images = scene.East.TakeImages();

        // The standby's copy is then later than anything that the returning primary writes.
        scene.East.Cluster.Nodes[0].Clock.Jump(milliseconds: 50_000);
        scene.Write(scene.East, "a");
        scene.Wait(2);
        scene.Operate(scene.West, links => links.PauseAsync(Name));
        scene.East.Replace(images);
        scene.Wait(5);

        Assert.Equal(WriteOutcome.Indeterminate, scene.TryWrite(scene.East, "b", isGeoAcked: true).Outcome);
    });

    [Theory]
    [InlineData(20, GeoRole.Standby)]
    [InlineData(HistorySegments.Max + 1, GeoRole.Fenced)]
    public Task A_standby_that_was_away_gets_its_proof_within_the_bound(int elections, GeoRole role) => Play(scene =>
    {
        scene.Write(scene.East, "a");
        scene.Wait(1);
        scene.Cut(scene.East, scene.West);
        for (int i = 0; i < elections; i++)
        {
            scene.East.Cluster.Nodes[0].Kill();
            scene.East.Cluster.Nodes[0].StartAt(scene.East.Cluster.Now);
            scene.Write(scene.East, "b");
        }

        scene.Run(scene.East, async node =>
        {
            await node.Store.CompactAsync(node.Head!.Revision);
            return true;
        });
        scene.Reconnect();
        scene.Wait(10);

        Assert.Equal((role, role == GeoRole.Standby ? "a b" : "a"), (scene.West.State.Role, scene.Read(scene.West)));
    });

    [Fact]
    public Task A_restored_primary_is_followed_with_one_command_after_a_rehearsal() => Play(scene =>
    {
        scene.Write(scene.East, "a");
        SiteBackup backup = new(scene.East.Leader!);
        Rehearse(scene);
        scene.Write(scene.East, "b");
        scene.Wait(1);
        scene.East.Replace(backup.Restore(scene.East.Cluster, entropy: 7));
        scene.Write(scene.East, "c");
        scene.Wait(3);

        // The standby once replaced this cluster, but not this history.
        Assert.Equal((GeoRole.Primary, GeoRole.Standby), scene.Roles);
        LinkUpdate update = new(Name) { Source = scene.East.Address };
        Assert.Equal(
            LinkError.Diverged,
            Assert.Throws<LinkException>(() => scene.Ask(scene.West, links => links.UpdateAsync(update))).Error);
        update = update with { DiscardDivergentWrites = true };
        Assert.Equal("b", scene.Read(scene.West, scene.Ask(scene.West, links => links.UpdateAsync(update))));
        Assert.Equal(("a c", 3, 3), (scene.Read(scene.West), scene.East.State.Epoch, scene.West.State.Epoch));
    });

    [Fact]
    public Task A_backup_of_the_lost_branch_is_not_taken_for_the_later_one() => Play(scene =>
    {
        SimulatedDisk[] images = scene.East.TakeImages();
        scene.Cut(scene.East, scene.West);
        scene.Write(scene.East, "a", "b", "c");
        SiteBackup backup = new(scene.East.Leader!);
        scene.East.Replace(images);
        scene.Reconnect();
        scene.Write(scene.East, "x");
        scene.Wait(5);
        scene.East.Replace(backup.Restore(scene.East.Cluster, entropy: 7));
        scene.Wait(5);

        LinkUpdate update = new(Name) { Source = scene.East.Address, DiscardDivergentWrites = true };
        Assert.Equal("x", scene.Read(scene.West, scene.Ask(scene.West, links => links.UpdateAsync(update))));
        Assert.Equal("a b c", scene.Read(scene.West));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_restored_standby_is_linked_again(bool isWrittenTo) => Play(scene =>
    {
        scene.Write(scene.East, "a");
        scene.Wait(2);
        scene.West.Replace(new SiteBackup(scene.West.Leader!).Restore(scene.West.Cluster, entropy: 7));
        scene.Write(scene.East, "b");
        scene.Write(scene.West, isWrittenTo ? ["stray"] : []);
        scene.Wait(5);
        Assert.Null(StatusOf(scene.East).Rpo);

        LinkDefinition link = scene.World.Definition;
        Assert.Matches(
            "--yes", Assert.Throws<LinkException>(() => scene.Operate(scene.West, at => at.CreateAsync(link))).Message);
        scene.Operate(scene.West, links => links.CreateAsync(link with { DiscardDivergentWrites = true }));

        Assert.Equal(("a b", GeoRole.Standby), (scene.Read(scene.West), scene.West.State.Role));
        Assert.Equal(isWrittenTo ? ["stray"] : [], scene.West.State.Reports.Select(at => scene.Read(scene.West, at)));
    });

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public Task An_active_active_link_stops_until_the_rolled_back_peer_has_a_new_epoch(int laterWrites) => Play(scene =>
    {
        string later = RollBackEast(scene, laterWrites);
        Assert.Equal("a b c", scene.Read(scene.West));
        Assert.All(scene.World.Ends, site => Assert.Matches("east has lost writes.*--epoch 2", StatusOf(site).Error));

        scene.Operate(scene.East, links => links.RaiseEpochAsync(2));
        scene.Wait(5);

        Assert.All(scene.World.Ends, site => Assert.Equal($"a b c{later}", scene.Read(site)));
        Assert.All(scene.World.Ends, site => Assert.Null(StatusOf(site).Error));
    }, FailoverMode.None, subject: SubjectKind.Mesh);

    private static void Rehearse(LinkScene scene)
    {
        scene.Operate(scene.West, links => links.SwitchoverAsync(Name));
        scene.Wait(2);
        scene.Operate(scene.East, links => links.SwitchoverAsync(Name));
        scene.Wait(2);
    }

    // Both have "a", and only the west "b" and "c". Returns what the east has written since.
    private static string RollBackEast(LinkScene scene, int laterWrites)
    {
        scene.Write(scene.East, "a");
        scene.Wait(1);
        SimulatedDisk[] images = scene.East.TakeImages();
        scene.Write(scene.East, "b", "c");
        scene.Wait(2);
        scene.Operate(scene.West, links => links.PauseAsync(Name));
        scene.Cut(scene.East, scene.West);
        scene.East.Replace(images);
        scene.Wait(5);
        string[] later = [.. Enumerable.Range(0, laterWrites).Select(number => $"x{number}")];
        scene.Write(scene.East, later);
        scene.Reconnect();
        scene.Operate(scene.West, links => links.ResumeAsync(Name));
        scene.Wait(8);
        return string.Concat(later.Select(key => $" {key}"));
    }
}
