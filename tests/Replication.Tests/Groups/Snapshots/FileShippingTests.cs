using Replication.CrashImages.Exploring;
using Replication.Hosting;
using Replication.Storage.Shipping;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;

namespace Replication.Tests.Groups.Snapshots;

[Trait("Size", "Large")]
public sealed class FileShippingTests
{
    private const int Keys = 400;

    private readonly TransferNetwork _network = new();
    private readonly ShippingReplica _leader;
    private readonly ShippingReplica _follower;
    private readonly long _fileBytes;

    public FileShippingTests()
    {
        _leader = new ShippingReplica(_network, 1).Write(0, Keys);
        _follower = new ShippingReplica(_network, 2).Write(Keys, 10);
        _fileBytes = _leader.Engine.Store.FileBytes;
        _leader.SendTo(_follower);
    }

    private long RequestedBytes => _network.Requests.Sum(asked => asked.Request.Length);

    [Fact]
    public void The_sender_writes_nothing_and_the_receiver_needs_space_for_one_copy()
    {
        long position = _leader.Disk.Position;
        LeaveFree(_fileBytes * 13 / 10);

        AssertReceives(_leader.Content());

        Assert.Equal(position, _leader.Disk.Position);
    }

    [Fact]
    public void Lost_repeated_reordered_and_damaged_chunks_do_no_harm()
    {
        (_network.Loss, _network.Doubling, _network.Damage) = (0.1, 0.2, 0.1);
        _network.Delay = TimeSpan.FromMilliseconds(20);

        AssertReceives(_leader.Content());

        Assert.True(_network.Damaged > 0);
    }

    [Fact]
    public void The_sender_checkpoints_and_compacts_during_a_transfer_and_keeps_the_log_after_it()
    {
        string[] pinned = _leader.Content();
        ReceiveMost();

        _leader.Write(0, Keys).Write(0, Keys).Write(0, Keys);

        Assert.Equal(Keys, _leader.Node.Sender.CompactionLimit.Value);
        AssertReceives(pinned);
    }

    [Theory]
    [InlineData("connection")]
    [InlineData("receiver")]
    [InlineData("sender")]
    [InlineData("manifest")]
    public void An_interrupted_transfer_keeps_its_files(string lost)
    {
        ReceiveMost();
        _network.IsCut = (_, _) => true;
        _network.RunFor(2);
        if (lost == "manifest")
        {
            _leader.Write(Keys, 10);
        }

        if (lost != "connection")
        {
            (lost == "receiver" ? _follower : _leader).Restart();
        }

        _network.Requests.Clear();
        _network.IsCut = (_, _) => false;
        _leader.SendTo(_follower);

        AssertReceives(_leader.Content());
        Assert.InRange(RequestedBytes, 1, _fileBytes * 6 / 10);
    }

    [Fact]
    public void Files_of_another_leader_with_the_same_numbers_and_lengths_are_not_kept()
    {
        ReceiveMost();
        _network.IsCut = (from, _) => from == _leader.Node.NodeId;
        ShippingReplica next = new(_network, 3);
        next.Node.AppliedId = new(new(3), new(1));

        next.Write(0, Keys).SendTo(_follower);

        AssertReceives(next.Content());
    }

    [Fact]
    public void A_transfer_that_the_log_has_outrun_ends_with_a_newer_manifest()
    {
        ReceiveMost();

        _leader.Node.LogBase = _leader.Write(Keys, 10).Node.AppliedId.Index;

        AssertReceives(_leader.Content());
        Assert.InRange(RequestedBytes, _fileBytes, _fileBytes * 14 / 10);
    }

    [Theory]
    [InlineData("silent receiver")]
    [InlineData("full receiver")]
    [InlineData("full sender")]
    public void A_transfer_that_cannot_finish_releases_replaced_files(string trouble)
    {
        ReceiveMost();
        _leader.Write(0, Keys);
        Assert.True(_leader.Engine.Store.HasOldPins);

        _network.IsCut = (_, _) => trouble == "silent receiver";
        _leader.Node.IsDiskFull = trouble == "full sender";
        LeaveFree(trouble == "full receiver" ? 2500 : 1 << 20);

        Assert.True(_network.RunUntil(() => !_leader.Engine.Store.HasOldPins, _leader.Node.IsDiskFull ? 1 : 100));
    }

    [Fact]
    public void A_disk_that_fills_up_loses_the_staged_files_and_receives_them_once_it_has_space()
    {
        ReceiveMost();
        LeaveFree(2500);

        Assert.False(_network.RunUntil(() => _follower.Node.Snapshot is not null, seconds: 5));
        Assert.Empty(_follower.Node.List());

        LeaveFree(1 << 20);
        AssertReceives(_leader.Content());
    }

    [Fact]
    public void Staged_files_are_deleted_when_the_log_catches_up_after_a_restart()
    {
        ReceiveMost();
        _network.IsCut = (_, _) => true;
        _follower.Restart();
        Assert.Contains(_follower.Node.List(), StagedFiles.IsStaged);

        _follower.Node.AppliedId = _leader.Node.AppliedId;

        Assert.True(_network.RunUntil(() => _follower.Node.List().Count == 0));
    }

    [Theory]
    [InlineData("flipped")]
    [InlineData("truncated")]
    [InlineData("deleted")]
    [InlineData("exported")]
    public void A_sender_records_its_damage_and_stops_offering(string how)
    {
        _leader.Restart();
        Table table = _leader.Engine.Store.Current.ValueFiles[3];
        Flip(_leader.Disk, table.Path);
        if (how == "truncated")
        {
            using IFile file = _leader.Disk.Open(table.Path, FileOpenMode.Existing);
            file.SetLength(20);
        }
        else if (how == "deleted")
        {
            _leader.Disk.Delete(table.Path);
        }
        else if (how == "exported")
        {
            _leader.Node.Exporter = path => _leader.States.CaptureExport(
                _leader.Node.AppliedId, () => default, path, 0);
        }

        _leader.SendTo(_follower);

        Assert.False(_network.RunUntil(() => _follower.Node.Snapshot is not null, seconds: 60));
        Assert.Equal(table.Path, _leader.Engine.Store.Folder.Damage?.File);
        Assert.InRange(RequestedBytes, 0, _fileBytes);
        Assert.InRange(_leader.Node.Exports, 0, 1);
        Assert.Empty(_leader.Node.List());
    }

    [Fact]
    public void A_received_file_that_does_not_match_its_hash_is_fetched_again()
    {
        ReceiveMost();
        Assert.True(_network.RunUntil(() => Partial() is not null));

        Flip(_follower.Disk, $"transfer/{Partial()}");

        AssertReceives(_leader.Content());
        Assert.InRange(RequestedBytes, _fileBytes, _fileBytes * 14 / 10);

        string? Partial() => _follower.Node.List().FirstOrDefault(name =>
            name.EndsWith(StagedFiles.PartialEnding, StringComparison.Ordinal)
            && _follower.Node.Read($"transfer/{name}").Length > 50);
    }

    [Theory]
    [InlineData(SectorLoss.All)]
    [InlineData(SectorLoss.Torn)]
    public void A_power_loss_at_any_point_leaves_the_old_state_or_the_new_one(SectorLoss loss)
    {
        SimulatedDisk source = new ShippingReplica(new(), 1).Write(0, 16).Disk;
        ShippingReplica old = new ShippingReplica(new(), 2).Write(100, 4);
        (string[] before, string[] after) = (old.Content(), new ShippingReplica(new(), 1, source).Content());
        SimulatedDisk disk = old.Disk;
        disk.DefersDurability = true;
        long start = disk.Position;
        long handedOver = CatchUp(disk, mustBeWhole: false);

        for (long position = start + 1; position <= disk.Position; position++)
        {
            bool mustBeWhole = position > handedOver;
            EveryImage.Of(disk, position, new(loss, NameLoss.Any), 6, (image, _) => CatchUp(image, mustBeWhole));
        }

        long CatchUp(SimulatedDisk image, bool mustBeWhole)
        {
            TransferNetwork network = new();
            ShippingReplica follower = new(network, 2, image);
            bool isInstalled = follower.Node.AppliedId != old.Node.AppliedId;
            Assert.Equal(isInstalled ? after : before, follower.Content());
            if (!isInstalled && follower.Node.Snapshot is null)
            {
                Assert.False(mustBeWhole);
                new ShippingReplica(network, 1, source).SendTo(follower);
                Assert.True(network.RunUntil(() => follower.Node.Snapshot is not null));
            }

            long received = image.Position;
            if (follower.Node.Snapshot is not null)
            {
                follower.Install();
            }

            Assert.Equal(after, follower.Content());
            Assert.True(network.RunUntil(() => follower.Node.List().Count == 0));
            return received;
        }
    }

    private static void Flip(SimulatedDisk disk, string path)
    {
        using IFile file = disk.Open(path, FileOpenMode.Existing);
        Span<byte> one = stackalloc byte[1];
        file.Read(40, one);
        one[0] ^= 1;
        file.Write(40, one);
    }

    private void LeaveFree(long bytes) => _follower.Disk.CapacityBytes += bytes - _follower.Disk.GetFreeBytes();

    private void ReceiveMost() => Assert.True(_network.RunUntil(() => RequestedBytes > _fileBytes * 8 / 10));

    private void AssertReceives(string[] expected)
    {
        Assert.True(_network.RunUntil(() => _follower.Node.Snapshot is not null));
        _follower.Install();
        Assert.Equal(expected, _follower.Content());
        Assert.True(_network.RunUntil(() => _follower.Node.List().Count == 0));
        _follower.Restart();
        Assert.Equal(expected, _follower.Content());
    }
}
