using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups.Snapshots;

public sealed class SnapshotTransferTests
{
    private static readonly SnapshotSettings Small = new()
    {
        ChunkBytes = 4 << 10,
        ChunksInFlightMax = 8,
        StepBytes = 64 << 10,
    };

    private static readonly Term Term = new(3);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void A_snapshot_arrives_whole_over_a_network_that_loses_doubles_reorders_and_damages(int seed)
    {
        var network = new TransferNetwork(seed)
        {
            Loss = 0.1,
            Doubling = 0.1,
            Delay = TimeSpan.FromMilliseconds(20),
            Damage = 0.02,
        };
        TransferNode leader = Leader(network, 300_000 + seed);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);

        leader.SendTo(follower.NodeId, Term, new LogIndex(90));

        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(leader.AppliedId, follower.Snapshot!.Id);
        Assert.Equal(leader.Read("transfer/sending"), follower.Read(follower.Snapshot.Path));
        Assert.Equal(["received"], follower.List());
        Assert.True(network.Damaged > 0);

        follower.Install();
        Assert.True(network.RunUntil(() => leader.Ended.Count > 0 && follower.List().Count == 0));
        Assert.Equal([follower.NodeId], leader.Ended);
        Assert.Equal(new LogIndex(long.MaxValue), leader.Sender.CompactionLimit);
        Assert.True(network.RunUntil(() => leader.List().Count == 0), "The file is never given up.");
    }

    // The check of the whole file alone would have it begin anew for ever.
    [Fact]
    public void A_damaged_range_is_found_by_its_own_checksum_and_asked_for_again()
    {
        var network = new TransferNetwork { Damage = 0.3 };
        TransferNode leader = Leader(network, 300_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);

        leader.SendTo(follower.NodeId, Term, new LogIndex(90));

        Assert.True(network.RunUntil(() => follower.Snapshot is not null, seconds: 20));
        Assert.Equal(leader.Read("transfer/sending"), follower.Read(follower.Snapshot!.Path));
    }

    [Fact]
    public void One_file_serves_several_followers_at_once()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 500_000);
        TransferNode[] followers =
            [.. Enumerable.Range(2, 4).Select(id => network.Add(id, new InMemoryFileSystem(), Small))];

        foreach (TransferNode follower in followers)
        {
            leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        }

        Assert.True(network.RunUntil(() => Array.TrueForAll(followers, follower => follower.Snapshot is not null)));
        Assert.Equal(1, leader.Exports);
        Assert.Equal(leader.AppliedId.Index, leader.Sender.CompactionLimit);
        Assert.All(followers, follower =>
            Assert.Equal(leader.Read("transfer/sending"), follower.Read(follower.Snapshot!.Path)));
    }

    [Fact]
    public void A_file_that_the_log_has_outrun_is_written_anew()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 500_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count > 20));

        leader.AppliedId = new LogId(Term, new LogIndex(200));
        leader.State = Bytes(100_000);
        leader.SendTo(follower.NodeId, Term, new LogIndex(150));

        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(new LogIndex(200), follower.Snapshot!.Id.Index);
        Assert.Equal(leader.Read("transfer/sending"), follower.Read(follower.Snapshot.Path));
    }

    [Fact]
    public void The_rate_is_kept_also_when_much_gets_lost()
    {
        const int rate = 100_000;
        var network = new TransferNetwork { Loss = 0.05, Delay = TimeSpan.FromMilliseconds(5) };
        TransferNode leader = Leader(network, 1_000_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), new SnapshotSettings
        {
            ChunkBytes = Small.ChunkBytes,
            ChunksInFlightMax = 64,
            BytesPerSecondMax = rate,
        });
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));

        Assert.True(network.RunUntil(() => follower.Snapshot is not null));

        double slack = Small.ChunkBytes + (rate * ByteRate.Slack.TotalSeconds);
        for (int from = 0; from < network.Requests.Count; from++)
        {
            long bytes = 0;
            for (int to = from; to < network.Requests.Count; to++)
            {
                bytes += network.Requests[to].Request.Length;
                double seconds = (network.Requests[to].At - network.Requests[from].At).TotalSeconds;
                Assert.True(bytes <= (rate * seconds) + slack + 1, $"{bytes} bytes were asked for in {seconds} s.");
            }
        }

        double all = (network.Requests[^1].At - network.Requests[0].At).TotalSeconds;
        Assert.InRange(network.Requests.Sum(asked => (long)asked.Request.Length) / all, 0.7 * rate, 1.1 * rate);
    }

    [Fact]
    public void After_a_cut_it_goes_on_where_it_was()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 1_000_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 100));

        network.IsCut = (_, _) => true;
        network.RunFor(20);
        network.IsCut = (_, _) => false;

        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(1, leader.Exports);
        Assert.Empty(leader.Ended);
        int chunks = (leader.Read("transfer/sending").Length + Small.ChunkBytes - 1) / Small.ChunkBytes;
        Assert.InRange(network.Requests.Count, chunks, chunks + (6 * Small.ChunksInFlightMax));
    }

    [Fact]
    public void A_receiver_that_starts_again_goes_on_from_what_was_durable()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 1_000_000);
        var disk = new InMemoryFileSystem();
        TransferNode follower = network.Add(2, disk, Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 150));

        follower.Start(disk.CrashClone());
        int before = network.Requests.Count;
        Assert.NotNull(follower.Leftovers.Half);

        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(leader.Read("transfer/sending"), follower.Read(follower.Snapshot!.Path));
        long first = network.Requests.Skip(before).Min(asked => asked.Request.Offset);
        Assert.InRange(first, 150 * Small.ChunkBytes - (2 * Small.StepBytes), 150 * Small.ChunkBytes);
    }

    [Fact]
    public void A_sender_that_starts_again_has_the_receiver_take_the_new_file()
    {
        var network = new TransferNetwork();
        var disk = new InMemoryFileSystem();
        TransferNode leader = Leader(network, 1_000_000, disk);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 100));

        leader.Start(disk.CrashClone());
        Assert.Empty(leader.List());
        leader.SendTo(follower.NodeId, Term.Next(), new LogIndex(90));

        // The state is the same, and so is the file: what is there counts.
        int before = network.Requests.Count;
        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.True(network.Requests.Skip(before).All(asked => asked.Request.Offset >= 80 * Small.ChunkBytes));
    }

    [Fact]
    public void A_newer_file_of_a_new_leader_takes_the_place_of_a_half_one_and_an_old_leader_changes_nothing()
    {
        var network = new TransferNetwork();
        TransferNode old = Leader(network, 1_000_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        TransferNode leader = network.Add(3, new InMemoryFileSystem(), Small);
        (leader.AppliedId, leader.State) = (new LogId(Term.Next(), new LogIndex(300)), Bytes(200_000));
        old.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 50));

        leader.SendTo(follower.NodeId, Term.Next(), new LogIndex(90));

        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(leader.AppliedId, follower.Snapshot!.Id);
        Assert.Equal(leader.Read("transfer/sending"), follower.Read(follower.Snapshot.Path));
        Assert.Equal(["received"], follower.List());
    }

    [Fact]
    public void An_older_file_of_a_new_leader_waits_while_the_half_one_makes_progress_and_is_taken_when_it_stands()
    {
        var network = new TransferNetwork();
        TransferNode old = Leader(network, 1_000_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        TransferNode leader = network.Add(3, new InMemoryFileSystem(), Small);
        (leader.AppliedId, leader.State) = (new LogId(Term, new LogIndex(99)), Bytes(200_000));
        old.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 50));
        network.IsCut = (from, to) => from == old.NodeId || to == old.NodeId;

        leader.SendTo(follower.NodeId, Term.Next(), new LogIndex(90));

        Assert.False(network.RunUntil(() => follower.Snapshot is not null, 25));
        Assert.Empty(leader.Ended);
        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(leader.AppliedId, follower.Snapshot!.Id);
    }

    [Fact]
    public void A_follower_that_vanishes_is_reported_and_the_file_goes()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 1_000_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 50));

        network.IsCut = (_, _) => true;
        network.RunFor(Small.SilenceMax.TotalSeconds - 2);
        Assert.Empty(leader.Ended);
        network.RunFor(10);

        Assert.Equal([follower.NodeId], leader.Ended);
        Assert.Empty(leader.List());
    }

    [Fact]
    public void A_slow_disk_of_the_receiver_is_no_silence()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 100_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 10));

        follower.IsStalled = true;
        network.RunFor(300);
        follower.IsStalled = false;

        Assert.Empty(leader.Ended);
        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
    }

    [Fact]
    public void Who_has_a_state_as_new_refuses_and_a_half_file_goes_when_the_log_has_come()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 1_000_000);
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), Small);
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        Assert.True(network.RunUntil(() => network.Requests.Count >= 50));

        follower.AppliedId = leader.AppliedId;

        Assert.True(network.RunUntil(() => leader.Ended.Count > 0));
        Assert.Null(follower.Snapshot);
        Assert.Empty(follower.List());
    }

    [Fact]
    public void Without_room_nothing_is_begun_and_a_half_file_makes_room()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 1_000_000);
        var disk = new InMemoryFileSystem { CapacityBytes = 4_000_000 };
        TransferNode follower = network.Add(2, disk, new SnapshotSettings { DiskReserveBytes = 2_100_000 });
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));
        network.RunFor(10);
        Assert.Empty(network.Requests);
        Assert.Empty(follower.List());
        Assert.NotEqual(0, follower.RefusedCopies);

        disk.CapacityBytes = 4_200_000;
        Assert.True(network.RunUntil(() => network.Requests.Count > 8));
        follower.IsDiskFull = true;
        Assert.True(network.RunUntil(() => follower.List().Count == 0));
        follower.IsDiskFull = false;
        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
    }

    [Fact]
    public void A_sender_without_room_writes_nothing_and_tries_again_later()
    {
        var network = new TransferNetwork();
        var disk = new InMemoryFileSystem { CapacityBytes = 40 << 20 };
        TransferNode leader = Leader(
            network, 30 << 20, disk, new SnapshotSettings { DiskReserveBytes = 20 << 20 });
        TransferNode follower = network.Add(2, new InMemoryFileSystem(), new SnapshotSettings());
        leader.SendTo(follower.NodeId, Term, new LogIndex(90));

        network.RunFor(Small.SilenceMax.TotalSeconds - 1);
        Assert.Equal(1, leader.Exports);
        Assert.Empty(leader.List());

        disk.CapacityBytes = 80 << 20;
        Assert.True(network.RunUntil(() => follower.Snapshot is not null));
        Assert.Equal(2, leader.Exports);
    }

    [Fact]
    public void Who_is_no_member_any_more_gets_nothing()
    {
        var network = new TransferNetwork();
        TransferNode leader = Leader(network, 1_000_000);
        leader.SendTo(new NodeId(2), Term, new LogIndex(90));
        Assert.Equal(leader.AppliedId.Index, leader.Sender.CompactionLimit);

        leader.Sender.MembersAre(new Membership([new RaftMember(leader.NodeId)]));

        Assert.Equal(new LogIndex(long.MaxValue), leader.Sender.CompactionLimit);
    }

    private static TransferNode Leader(
        TransferNetwork network, int bytes, IFileSystem? files = null, SnapshotSettings? settings = null)
    {
        TransferNode leader = network.Add(1, files ?? new InMemoryFileSystem(), settings ?? Small);
        (leader.AppliedId, leader.State) = (new LogId(Term, new LogIndex(100)), Bytes(bytes));
        return leader;
    }

    private static byte[] Bytes(int count)
    {
        byte[] bytes = new byte[count];
        new Random(count).NextBytes(bytes);
        return bytes;
    }
}
