using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Tests.Storage.Identity;

public class IncarnationTests
{
    private static readonly Guid Cluster = Guid.NewGuid();
    private static readonly ClusterMember[] Members =
        [.. Enumerable.Range(1, 4).Select(id => new ClusterMember(new NodeId(id), new Uri($"http://node{id}")))];

    [Fact]
    public void A_cluster_begins_with_the_first_and_an_identity_that_does_not_say_is_of_the_first()
    {
        InMemoryFileSystem disk = Founder(1);
        using (DataDirectory directory = Open(disk, 1))
        {
            Assert.Equal(1, directory.Incarnation);
        }

        // As it was written before there were incarnations.
        byte[] content = AtomicFile.Read(disk, IdentityFile.Name, IdentityFile.TablesVersion);
        AtomicFile.Write(disk, IdentityFile.Name, IdentityFile.FormatVersion, content.AsSpan(..^14));
        using DataDirectory old = Open(disk, 1);
        Assert.Equal(1, old.Incarnation);
        Assert.False(old.IsRecoveryDue);
        Assert.Equal(Members[..3], old.Founders);
    }

    [Fact]
    public void Nodes_of_different_incarnations_refuse_each_other_and_both_say_which_one_is_to_be_wiped()
    {
        using DataDirectory left = Open(Founder(1), 1);
        using DataDirectory old = Open(Founder(2), 2);
        left.Recover();

        Assert.Equal([Members[0]], left.Founders);
        string atLeft = Refusal(left, old);
        Assert.Contains("node 2 has incarnation 1, node 1 has incarnation 2", atLeft, StringComparison.Ordinal);
        Assert.Contains("Wipe node 2", atLeft, StringComparison.Ordinal);
        string atOld = Refusal(old, left);
        Assert.Contains("node 1 has incarnation 2, node 2 has incarnation 1", atOld, StringComparison.Ordinal);
        Assert.Contains("Wipe node 2", atOld, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_that_joins_enters_the_incarnation_of_the_first_member_that_it_meets_for_good()
    {
        using DataDirectory left = Open(Founder(1), 1);
        left.Recover();
        InMemoryFileSystem disk = Joiner(4);
        using DataDirectory joiner = Open(disk, 4);
        Assert.Equal(0, joiner.Incarnation);

        Assert.Null(Judge(left, joiner));
        Assert.Null(Judge(joiner, left));

        using DataDirectory after = Open(disk.CrashClone(), 4);
        Assert.Equal(2, after.Incarnation);
        using DataDirectory old = Open(Founder(2), 2);
        Assert.Contains("Wipe node 2", Refusal(after, old), StringComparison.Ordinal);
        Assert.Null(Judge(after, left));
    }

    [Fact]
    public void Two_nodes_that_join_must_meet_a_member_before_each_other()
    {
        using DataDirectory three = Open(Joiner(3), 3);
        using DataDirectory four = Open(Joiner(4), 4);
        Assert.Contains("has connected to a member", Refusal(three, four), StringComparison.Ordinal);

        using DataDirectory member = Open(Founder(1), 1);
        Assert.Null(Judge(three, member));
        Assert.Null(Judge(four, three));
        Assert.Equal(1, four.Incarnation);
    }

    private static InMemoryFileSystem Founder(int node)
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, Cluster, new NodeId(node), Members[..3], Guid.NewGuid());
        return disk;
    }

    private static InMemoryFileSystem Joiner(int node)
    {
        InMemoryFileSystem disk = new();
        DataDirectory.InitializeToJoin(disk, Cluster, new NodeId(node), Members, Guid.NewGuid());
        return disk;
    }

    private static DataDirectory Open(InMemoryFileSystem disk, int node) =>
        DataDirectory.Open(disk, Cluster, new NodeId(node));

    private static string? Judge(DataDirectory judge, DataDirectory peer) => new PeerHandshake(judge).Judge(
        new PeerHandshake(peer).Hello, NodeId.None, NodeId.None, out _);

    private static string Refusal(DataDirectory judge, DataDirectory peer)
    {
        string? refusal = Judge(judge, peer);
        Assert.NotNull(refusal);
        return refusal;
    }
}
