using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Tests.Storage.Identity;

/// <summary>Older copies of a data directory, as peers notice them.</summary>
public class BootTests
{
    private static readonly Guid Cluster = Guid.NewGuid();
    private static readonly NodeId Node = new(2);
    private static readonly ClusterMember[] Members =
        [.. Enumerable.Range(1, 3).Select(id => new ClusterMember(new NodeId(id), new Uri($"http://node{id}")))];

    private readonly InMemoryFileSystem _disk = Initialized(Node);
    private readonly PeerHandshake _peer = new(DataDirectory.Open(Initialized(new(1)), Cluster, new NodeId(1)));
    private int _starts;

    [Fact]
    public void A_node_that_starts_again_and_again_is_accepted_also_by_a_peer_that_was_away()
    {
        PeerHandshake away = new(DataDirectory.Open(Initialized(new(3)), Cluster, new NodeId(3)));
        Assert.Null(Judge(away, Start(_disk)));
        for (int start = 0; start < 2 * BootHistory.IdsMax; start++)
        {
            PeerHello hello = Start(_disk);
            Assert.Null(Judge(_peer, hello));
            Assert.Null(Judge(_peer, hello));
            Assert.InRange(hello.Boots.Ids.Length, 1, BootHistory.IdsMax);
        }

        Assert.Null(Judge(away, Start(_disk)));
    }

    [Fact]
    public void An_older_copy_is_refused_however_often_it_starts_and_the_newer_directory_comes_back()
    {
        Assert.Null(Judge(_peer, Start(_disk)));
        InMemoryFileSystem copy = _disk.CrashClone();
        for (int start = 2; start <= 4; start++)
        {
            Assert.Null(Judge(_peer, Start(_disk)));
        }

        // It counts on from 1: lower, then the same, then more than the peer has met.
        for (int start = 2; start <= BootHistory.IdsMax; start++)
        {
            string? refusal = Judge(_peer, Start(copy));
            Assert.Contains($"reports start {start} of directory", refusal, StringComparison.Ordinal);
            Assert.Contains("known at start 4", refusal, StringComparison.Ordinal);
            Assert.Contains("replication node replace ID ADDRESS", refusal, StringComparison.Ordinal);
        }

        Assert.Null(Judge(_peer, Start(_disk)));
    }

    [Fact]
    public void Of_two_nodes_from_copies_of_one_directory_the_first_is_accepted()
    {
        Assert.Null(Judge(_peer, Start(_disk)));
        InMemoryFileSystem copy = _disk.CrashClone();
        PeerHello first = Start(_disk);

        Assert.Null(Judge(_peer, first));
        Assert.Contains("two nodes run from copies", Judge(_peer, Start(copy)), StringComparison.Ordinal);
        Assert.Null(Judge(_peer, first));
    }

    [Fact]
    public void What_a_peer_has_met_survives_a_power_loss_at_the_peer()
    {
        InMemoryFileSystem copy = _disk.CrashClone();
        InMemoryFileSystem peerDisk = Initialized(new(1));
        using (DataDirectory peer = DataDirectory.Open(peerDisk, Cluster, new NodeId(1)))
        {
            Assert.Null(Judge(new PeerHandshake(peer), Start(_disk)));
        }

        using DataDirectory after = DataDirectory.Open(peerDisk.CrashClone(), Cluster, new NodeId(1));
        Assert.NotNull(Judge(new PeerHandshake(after), Start(copy)));
    }

    [Fact]
    public void Openings_of_the_log_without_a_start_are_passed_over()
    {
        Assert.Null(Judge(_peer, Start(_disk)));
        using (DataDirectory directory = DataDirectory.Open(_disk, Cluster, Node))
        {
            directory.Begin(new Boot(5, 77));
            Assert.Equal(new BootHistory(5, [1, 0, 0, 0, 77]), directory.Boots);
            Assert.Null(Judge(_peer, new PeerHandshake(directory).Hello));
            directory.Begin(new Boot(500, 78));
            Assert.Equal(BootHistory.IdsMax, directory.Boots.Ids.Length);
        }
    }

    [Fact]
    public void A_log_that_was_opened_less_often_than_the_node_started_is_an_older_copy()
    {
        Start(_disk);
        Start(_disk);
        using DataDirectory directory = DataDirectory.Open(_disk, Cluster, Node);
        foreach (int count in new[] { 1, 2 })
        {
            DataDirectoryException error =
                Assert.Throws<DataDirectoryException>(() => directory.Begin(new Boot(count, 9)));
            Assert.Contains($"was opened {count - 1} times", error.Message, StringComparison.Ordinal);
        }

        directory.Begin(new Boot(3, 9));
    }

    [Fact]
    public void A_directory_that_is_known_as_an_older_copy_starts_no_more_until_a_quorum_is_recovered_from_it()
    {
        using (DataDirectory directory = DataDirectory.Open(_disk, Cluster, Node))
        {
            directory.Retire();
        }

        InMemoryFileSystem after = _disk.CrashClone();
        Assert.Contains("is an older copy", Assert.Throws<DataDirectoryException>(
            () => DataDirectory.Open(after, Cluster, Node)).Message, StringComparison.Ordinal);
        using (DataDirectory offline = DataDirectory.OpenOffline(after))
        {
            offline.Recover();
        }

        DataDirectory.Open(after, Cluster, Node).Dispose();
    }

    [Fact]
    public void Files_from_before_there_were_counts_of_starts_are_read()
    {
        InMemoryFileSystem peerDisk = Initialized(new(1));
        using (DataDirectory peer = DataDirectory.Open(peerDisk, Cluster, new NodeId(1)))
        {
            Assert.True(peer.TryAcceptPeer(Node, Cluster, BootHistory.None));
        }

        Cut(peerDisk, IdentityFile.PeersName, 8);
        Cut(peerDisk, IdentityFile.Name, 9);
        using DataDirectory old = DataDirectory.Open(peerDisk, Cluster, new NodeId(1));
        Assert.Equal(BootHistory.None, old.Boots);
        Assert.Equal(new KnownPeer(Cluster, default), old.Known(Node));
        Assert.True(old.TryAcceptPeer(Node, Cluster, new BootHistory(7, [3])));
        Assert.False(old.TryAcceptPeer(Node, Cluster, BootHistory.None));
    }

    private static void Cut(InMemoryFileSystem disk, string name, int bytes) => AtomicFile.Write(
        disk, name, IdentityFile.FormatVersion,
        AtomicFile.Read(disk, name, IdentityFile.FormatVersion, IdentityFile.TablesVersion).AsSpan(..^bytes));

    private static InMemoryFileSystem Initialized(NodeId node)
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, Cluster, node, Members, Guid.NewGuid());
        return disk;
    }

    private static string? Judge(PeerHandshake judge, in PeerHello hello) =>
        judge.Judge(hello, NodeId.None, NodeId.None, out _);

    /// <summary>Starts the node from a disk, and ends it by a power loss.</summary>
    private PeerHello Start(InMemoryFileSystem disk)
    {
        using DataDirectory directory = DataDirectory.Open(disk, Cluster, Node);
        directory.Begin(new Boot(directory.Boots.Count + 1, ++_starts));
        return new PeerHandshake(directory).Hello;
    }
}
