using Replication.Cluster.Recovery;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using Replication.Transport;
using static Replication.TestSupport.TestCluster;
using static Replication.Tests.Recovery.LostNodesTests;

namespace Replication.Tests.Recovery;

/// <summary>Interrupted recoveries: the point after which none can be cancelled, and what follows from it.</summary>
[Trait("Size", "Large")]
public sealed class CancelTests
{
    [Fact]
    public async Task A_cancel_needs_every_survivor_and_keeps_the_refusals_of_a_finished_recovery()
    {
        Interruption interruption = new(RecoveryStage.Fence) { Number = 2 };
        await using TestCluster cluster = await PlacedCluster.StartAsync(4, wrap: interruption.Wrap);
        await (await LoseAsync(cluster, 4)).Recovery.RecoverAsync(Request(4), default);
        await LoseAsync(cluster, 3);
        ReplicaHost one = await cluster.StartNodeAsync(1, await interruption.CrashAsync(cluster, Request(3)));

        await cluster.StopNodeAsync(cluster.Node(2));
        await NotCancelledAsync(one, "no response from node 2");
        await cluster.StartNodeAsync(2);
        RecoveryRun cancel = await one.Recovery.CancelAsync(default);

        Assert.Equal([new(3)], cancel.Admitted);
        Assert.All(
            [.. cluster.Hosts.Select(host => host.Recovery.Progress), RecoveryProgress.Read(cluster.DiskOf(2), 1)],
            progress => Assert.Equal((false, new NodeId(4)), (progress.IsUnfinished, Assert.Single(progress.Refused))));
    }

    [Fact]
    public async Task A_cancel_is_refused_once_a_survivor_that_may_hold_replicas_is_named_as_lost_too()
    {
        Interruption first = new(RecoveryStage.Hold);
        Interruption second = new(RecoveryStage.Fence) { Via = 2, Number = 2 };
        await using TestCluster cluster = await PlacedCluster.StartAsync(
            6, wrap: transport => first.Wrap(second.Wrap(transport)));
        await LoseAsync(cluster, 4, 5, 6);
        await first.CrashAsync(cluster, Request(4, 5, 6));
        Assert.DoesNotContain(cluster.Hosts, host => host.Recovery.Progress.IsPastCancel);

        await cluster.StartNodeAsync(2, await second.CrashAsync(cluster, Request(1, 4, 5, 6)));

        await NotCancelledAsync(cluster.Node(2), "no longer be cancelled");
    }

    [Fact]
    public async Task A_cancel_is_refused_if_release_0_4_has_held_a_replica()
    {
        Interruption interruption = new(RecoveryStage.Hold);
        await using TestCluster cluster = await PlacedCluster.StartAsync(4, wrap: interruption.Wrap);
        await LoseAsync(cluster, 3, 4);
        InMemoryFileSystem disk = await interruption.CrashAsync(cluster, Request(3, 4));

        // That release wrote no such file.
        disk.Delete(RecoveryFile.CutsName);
        await cluster.StartNodeAsync(1, disk);

        await NotCancelledAsync(cluster.Node(2), "no longer be cancelled");
    }

    [Fact]
    public async Task A_notice_has_the_cut_of_its_own_recovery_after_later_ones_and_stops_only_its_directory()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            CatalogCluster.Configure, founders: InMemory(4));
        await WriteAsync(cluster, Store);
        ReplicaHost one = await LoseAsync(cluster, 3, 4);
        RecoveryPlan first = (await one.Recovery.RecoverAsync(Request(3, 4), default)).Run.Plan!;
        await WriteAsync(cluster, Store);
        await (await LoseAsync(cluster, 2)).Recovery.RecoverAsync(Request(2), default);
        IHandshakeObserver survivor =
            (await cluster.StartNodeAsync(1, await cluster.CutPowerAsync(1))).Definition.Directory.Observer!;
        ReplicaHost three = await cluster.StartNodeAsync(3);
        DataDirectory directory = three.Definition.Directory;
        byte[] notice = survivor.NoticeFor(new(3), directory.Identity.DirectoryId)!;

        directory.Observer!.Notified(new(4), survivor.NoticeFor(new(3), Guid.NewGuid())!);
        directory.Observer.Notified(new(1), notice);

        Assert.Equal(FinalRecovery.Of(first).Cuts, ((LossNotice)RecoveryCodec.Read(notice)).Recovery.Cuts);
        await UntilAsync(() => three.Fault is not null);
        Assert.Contains("by recovery 1, which node 1 has reported", three.Fault!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_run_names_a_survivor_that_fails_after_it_has_completed_the_stage()
    {
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(4, wrap: inner => new FilteredPeers(inner) { Drops = IsThirdFenced });
        ReplicaHost one = await LoseAsync(cluster, 4);
        Task refused = RefusedAsync(one, Request(4), "no response from node 2.");
        await UntilAsync(() => cluster.Hosts.All(host => host.Recovery.Progress.IsUnfinished));

        await cluster.StopNodeAsync(cluster.Node(2));

        await refused;

        static bool IsThirdFenced(NodeId to, PeerMessage message) => message is RecoveryMessage { Packet: var packet }
            && RecoveryCodec.Read(packet) is StageReply { Inventory: { Progress.IsUnfinished: true } inventory }
            && inventory.Replicas[0].Node.Value == 3;
    }

    private static async Task NotCancelledAsync(ReplicaHost via, string reason)
    {
        ClusterException error = await Assert.ThrowsAsync<ClusterException>(() => via.Recovery.CancelAsync(default));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        Assert.True(via.Recovery.Progress.IsUnfinished);
    }
}
