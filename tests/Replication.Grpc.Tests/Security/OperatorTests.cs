using System.Security.Cryptography.X509Certificates;
using Replication.Grpc.Tests.Api;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Tests.Security;

public sealed class OperatorTests : IDisposable
{
    private readonly TestAuthority _authority = new();
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(1, "https");

    public void Dispose() => _authority.Dispose();

    [Fact]
    public async Task Only_operators_and_nodes_of_the_cluster_change_its_members()
    {
        string cluster = $"{MemoryJudge.Cluster:D}";
        MemoryHost host = new(1, 1);
        int changes = 0;
        host.OnChange = (_, _) => Task.FromResult(changes++);
        await using TestNode node = await new TestNode(1, _members, options =>
        {
            options.Certificate = _authority.IssueNode(MemoryJudge.Cluster, 1);
            options.Authorities.Add(_authority.Certificate);
            options.RequireClientCertificate = false;
        }).StartAsync();
        node.Transport.Services.Serve(host, CancellationToken.None);

        await IsRefusedAsync(null, "no certificate");
        await IsRefusedAsync(_authority.Issue(["urn:some:client"]), "names no node");
        await IsRefusedAsync(_authority.Issue([$"replication://{Guid.NewGuid():D}/operator"]), "/operator");
        await IsRefusedAsync(_authority.IssueNode(Guid.NewGuid(), 1), "or a node of the cluster");
        Assert.Equal(0, changes);

        await ChangeAsync(_authority.Issue([$"replication://{cluster}/operator"], forServers: false));
        await ChangeAsync(_authority.IssueNode(MemoryJudge.Cluster, 7));
        Assert.Equal(2, changes);
    }

    [Fact]
    public async Task A_removed_node_can_neither_start_nor_continue_a_change()
    {
        const string Store = "kv";
        ClusterMember[] absent = TestCluster.OnLoopback(3, "https")[1..];
        await using TestCluster cluster = new(_members)
        {
            ConfigureTransport = (node, options) =>
            {
                options.Certificate = _authority.IssueNode(MemoryJudge.Cluster, node);
                options.Authorities.Add(_authority.Certificate);
                options.RequireClientCertificate = false;
            },
        };
        await cluster.StartNodesAsync(1);

        // A learner that joins before the record, and never runs, would hold the record up.
        await NewestLevel.WaitAsync([cluster[1]]);
        await cluster[1].ChangeMembershipAsync(Store, new() { Learners = [absent[0]] });
        using ReplicationClient two = Client(_authority.IssueNode(MemoryJudge.Cluster, 2));

        // This call adds node 3 as a learner and then waits, because neither node ever catches up.
        Task waiting = two.ChangeMembershipAsync(Store, new() { Voters = absent });
        await Wait.UntilAsync(() => Members().Length == 3);
        await cluster[1].ChangeMembershipAsync(Store, new() { Removed = [new NodeId(2)] })
            .WaitAsync(Wait.Patience);

        Task removal = two.ChangeMembershipAsync(Store, new() { Removed = [new NodeId(3)] });
        foreach (Task call in new[] { waiting, removal, two.TransferLeadershipAsync(Store, new NodeId(1)) })
        {
            ReplicationException error = await Assert.ThrowsAsync<ReplicationException>(() => call);
            Assert.Contains("PermissionDenied: Node 2 is not a member", error.Message, StringComparison.Ordinal);
        }

        Assert.Equal([1, 3], Members());

        int[] Members() => [.. cluster[1].Status(Store).Raft.Membership.Members.Select(member => member.Id.Value)];
    }

    private async Task IsRefusedAsync(X509Certificate2? certificate, string words)
    {
        ReplicationException error = await Assert.ThrowsAsync<ReplicationException>(() => ChangeAsync(certificate));
        Assert.Contains("PermissionDenied", error.Message, StringComparison.Ordinal);
        Assert.Contains(words, error.Message, StringComparison.Ordinal);

        using ReplicationClient client = Client(certificate);
        ReplicationException transfer = await Assert.ThrowsAsync<ReplicationException>(
            () => client.TransferLeadershipAsync(MemoryHost.Group, new NodeId(1)));
        Assert.Equal(error.Message, transfer.Message);
    }

    // Who may not change members may still see them.
    private async Task ChangeAsync(X509Certificate2? certificate)
    {
        using ReplicationClient client = Client(certificate);
        await client.GetMembersAsync(MemoryHost.Group);
        await client.ChangeMembershipAsync(MemoryHost.Group, new MembershipChange());
    }

    private ReplicationClient Client(X509Certificate2? certificate) => new(new ReplicationClientOptions
    {
        Endpoints = { _members[0].Address },
        Authorities = { _authority.Certificate },
        Certificate = certificate,
        ClusterId = MemoryJudge.Cluster,
        ConnectTimeout = TimeSpan.FromSeconds(20),
        CallTimeout = Wait.Patience,
    });
}
