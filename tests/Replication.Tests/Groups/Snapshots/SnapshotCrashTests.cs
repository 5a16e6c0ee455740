using Replication.CrashImages.Exploring;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Testing.Simulation;

namespace Replication.Tests.Groups.Snapshots;

/// <summary>Power losses at every change that a transfer makes on the receiver's disk, with what each may
/// leave.</summary>
public sealed class SnapshotCrashTests
{
    private const int ImagesMax = 24;
    private static readonly Term Term = new(3);

    private static readonly SnapshotSettings Tiny = new()
    {
        ChunkBytes = 700,
        ChunksInFlightMax = 3,
        StepBytes = 1400,
    };

    [Theory]
    [InlineData(SectorLoss.All)]
    [InlineData(SectorLoss.Reordered)]
    [InlineData(SectorLoss.Torn)]
    public void Whatever_a_crash_leaves_the_file_is_whole_or_goes_on_to_be(SectorLoss loss)
    {
        var disk = new SimulatedDisk(1) { DefersDurability = true };
        byte[] expected = Receive(disk, isInstalled: true);
        (int wholes, int halves, int nothings) = (0, 0, 0);
        for (long position = 1; position <= disk.Position; position++)
        {
            EveryImage.Of(disk, position, new PowerLoss(loss, NameLoss.Any), ImagesMax, (image, _) =>
            {
                SnapshotLeftovers found = new SnapshotFolder(image.Clone(), "transfer").Recover(LogIndex.Zero);
                wholes += found.Whole is not null ? 1 : 0;
                halves += found.Half is not null ? 1 : 0;
                nothings += found == default ? 1 : 0;
                Assert.Equal(expected, Receive(image, isInstalled: false));
            });
        }

        Assert.True(wholes > 0 && halves > 0 && nothings > 0, $"{wholes} whole, {halves} half, {nothings} nothing.");
    }

    [Fact]
    public void What_was_handed_over_is_there_after_every_crash_until_it_is_installed()
    {
        var disk = new SimulatedDisk(1) { DefersDurability = true };
        byte[] expected = Receive(disk, isInstalled: false);

        foreach (SectorLoss loss in Enum.GetValues<SectorLoss>())
        {
            EveryImage.Of(disk, disk.Position, new PowerLoss(loss, NameLoss.Any), ImagesMax, (image, _) =>
            {
                var network = new TransferNetwork();
                TransferNode node = network.Add(2, image, Tiny);
                Assert.Equal(new LogIndex(100), node.Snapshot?.Id.Index);
                Assert.Equal(expected, node.Read(node.Snapshot!.Path));

                node.Install();
                network.RunFor(1);
                Assert.Empty(node.List());
            });
        }
    }

    [Fact]
    public void A_received_file_older_than_the_checkpoint_and_other_leftovers_go_at_the_start()
    {
        var disk = new SimulatedDisk(1);
        Receive(disk, isInstalled: false);
        var folder = new SnapshotFolder(disk, "transfer");
        disk.Open("transfer/sending", FileOpenMode.New).Dispose();
        disk.Open("transfer/receiving", FileOpenMode.New).Dispose();

        Assert.NotNull(folder.Recover(new LogIndex(100)).Whole);
        Assert.Equal(["received"], disk.List("transfer"));

        Assert.Equal(default, folder.Recover(new LogIndex(101)));
        Assert.Empty(disk.List("transfer"));
    }

    private static byte[] Receive(SimulatedDisk disk, bool isInstalled)
    {
        var network = new TransferNetwork();
        TransferNode leader = network.Add(1, new SimulatedDisk(2), Tiny);
        leader.AppliedId = new LogId(Term, new LogIndex(100));
        leader.State = new byte[5000];
        new Random(5).NextBytes(leader.State);
        TransferNode follower = network.Add(2, disk, Tiny);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        byte[] received = follower.Read(follower.Snapshot!.Path);
        if (isInstalled)
        {
            follower.Install();
            Assert.True(network.RunUntil(() => follower.List().Count == 0));
        }

        return received;
    }
}
