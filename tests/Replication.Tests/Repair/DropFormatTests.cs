using Replication.CrashImages.Exploring;
using Replication.StateMachines;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Testing.Simulation;
using Replication.Tests.Groups.Snapshots;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Repair;

public sealed class DropFormatTests
{
    private static readonly DropGrant Grant = new(new(3), 70_000);

    [Fact]
    public void A_grant_survives_a_restart_and_a_snapshot_and_only_its_own_end_ends_it()
    {
        using TestReplica first = new(), second = new();
        first.Apply(1, Entry(CommandKind.GrantDrop, Grant));
        first.Apply(2, Entry(CommandKind.GrantDrop, Grant with { Member = new(2) }));
        first.Apply(3, Entry(CommandKind.EndDrop, Grant with { Ticket = 1 }));
        first.Checkpoint();
        first.Restart();
        first.SendTo(second);
        second.Install();

        Assert.Equal(Grant, second.Machine.Grant);
        Assert.Equal("0503CE0001117001", Convert.ToHexString(first.Engine.CheckpointAttachment.Span[..8]));

        first.Apply(4, Entry(CommandKind.EndDrop, Grant));
        first.SendTo(second);
        second.Install();
        Assert.Null(second.Machine.Grant);
    }

    [Fact]
    public void A_follower_cannot_forward_a_grant()
    {
        using TestReplica replica = new();

        Assert.False(replica.Machine.CanApply(Entry(CommandKind.GrantDrop, Grant)));
    }

    [Fact]
    public void The_mark_keeps_its_bytes_and_no_compaction_replaces_it()
    {
        ShippingReplica replica = new ShippingReplica(new(), 1).Write(0, 16);

        replica.Engine.Store.Drop();

        Assert.False(replica.Engine.Store.Commit(current => current));
        Assert.Equal("manifest", Assert.Single(replica.Disk.List("state")));
        Assert.Equal(
            "00000000000000001000000000000000",
            Convert.ToHexString(AtomicFile.Read(replica.Disk, "state/manifest", 2)));
    }

    [Fact]
    public void A_power_loss_at_any_point_leaves_the_old_state_or_the_mark_or_the_new_state()
    {
        SimulatedDisk source = new ShippingReplica(new(), 1).Write(0, 16).Disk;
        ShippingReplica old = new ShippingReplica(new(), 2).Write(100, 12);
        (string[] before, string[] after) = (old.Content(), new ShippingReplica(new(), 1, source).Content());
        SimulatedDisk disk = old.Disk;
        disk.DefersDurability = true;
        long start = disk.Position;
        HashSet<long> seen = [];
        old.Engine.Store.Drop();
        CatchUp(disk);

        for (long position = start + 1; position <= disk.Position; position++)
        {
            EveryImage.Of(disk, position, new(SectorLoss.Torn, NameLoss.Any), 4, (image, _) => CatchUp(image));
        }

        Assert.Equal([0, 12, 16], seen.Order());

        void CatchUp(SimulatedDisk image)
        {
            TransferNetwork network = new();
            ShippingReplica follower = new(network, 2, image, isRepairable: true);
            ManifestStore store = follower.Engine.Store;
            seen.Add(follower.Node.AppliedId.Index.Value);
            Assert.Equal(store.Mark is null, store.Folder.Damage is null);
            if (store.Mark is not null)
            {
                Assert.DoesNotContain(image.List("state"), name => name.EndsWith(".table", StringComparison.Ordinal));
                new ShippingReplica(network, 1, source).SendTo(follower);
                Assert.True(network.RunUntil(() => follower.Node.Snapshot is not null));
                follower.Install();
            }

            Assert.Equal(follower.Node.AppliedId == old.Node.AppliedId ? before : after, follower.Content());
        }
    }

    private static byte[] Entry(CommandKind kind, DropGrant grant) =>
        CommandEnvelope.ForGrant(kind, grant).ToPayload([]);
}
