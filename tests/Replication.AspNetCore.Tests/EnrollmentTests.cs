using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Founding;
using Replication.Grpc.Security;
using Replication.Grpc.Tests.Security;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class EnrollmentTests : Applications
{
    [Fact]
    public async Task A_node_that_lost_its_disk_returns_under_a_new_id_with_its_old_settings()
    {
        IHost[] apps = await FoundAsync();
        await Store(apps[0]).PutStringAsync("a", "1");
        using ReplicationClient client = Client(1);
        await WipeAsync(apps[2], 3);
        apps[2] = await StartAsync(3);

        await RefusedAsync("replication node replace 3", client.Cluster.AddNodeAsync(Address(3)));
        await RefusedAsync("replication node replace 3", client.Cluster.ReplaceNodeAsync(new(2), Address(3)));
        Assert.Equal(4, (await client.Cluster.ReplaceNodeAsync(new(3), Address(3))).Value);
        Assert.Equal(4, (await client.Cluster.ReplaceNodeAsync(new(3), Address(3))).Value);
        await RefusedAsync("belongs to node 4", client.Cluster.ReplaceNodeAsync(new(2), Address(3)));
        Assert.Equal("1 2 4", await VotersAsync(client.Cluster));

        await StopAsync(apps[1], apps[2]);
        await Assert.ThrowsAsync<DataDirectoryException>(() => StartAsync(2, "DataDirectory=data3"));
        apps[2] = await StartAsync(3);
        await ReadyAsync(apps[0], apps[2]);
        Assert.Equal(4, Node(apps[2]).Host.NodeId.Value);
        Assert.Equal("1", await client.KeyValueStore("orders").GetStringAsync("a"));
    }

    [Fact]
    public async Task Concurrent_calls_give_each_instance_of_one_configuration_one_id()
    {
        IHost[] apps = [await StartSharedAsync(1), await StartSharedAsync(2), await StartSharedAsync(3)];
        using ReplicationClient client = Client(1), unlisted = Client(2);
        await Assert.ThrowsAsync<ReplicationException>(() => unlisted.BootstrapAsync());
        Assert.True(await client.BootstrapAsync());

        NodeId[] ids = await Task.WhenAll(
            client.Cluster.AddNodeAsync(Address(2)), client.Cluster.AddNodeAsync(Address(3)),
            Node(apps[0]).Host.Cluster.AddNodeAsync(Address(2)));

        Assert.Equal(ids[0], ids[2]);
        Assert.Equal("1 2 3", await VotersAsync(client.Cluster));
        await StopAsync(apps[2]);
        Assert.Equal(ids[1], Node(await StartSharedAsync(3)).Host.NodeId);
    }

    [Fact]
    public async Task An_interrupted_call_is_repeated_and_a_removed_id_never_returns()
    {
        IHost founder = await StartSharedAsync(1), second = await StartSharedAsync(2);
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        using CancellationTokenSource interrupt = new();
        Task first = Node(founder).Host.Cluster.AddNodeAsync(Address(2), cancellationToken: interrupt.Token);
        await Wait.UntilAsync(() => File.Exists(Path.Combine(Root.Path, "data2", "identity")));
        await interrupt.CancelAsync();
        await Task.WhenAny(first);
        await StopAsync(founder, second);
        await StartSharedAsync(1);
        second = await StartSharedAsync(2);

        Assert.Equal(2, (await client.Cluster.AddNodeAsync(Address(2))).Value);

        await client.Cluster.RemoveNodeAsync(new(2));
        await WipeAsync(second, 2);
        await StartSharedAsync(2, "NodeId=2");
        Assert.Equal(3, (await client.Cluster.AddNodeAsync(Address(2))).Value);
    }

    [Fact]
    public async Task Mistakes_change_nothing()
    {
        IHost founder = await StartSharedAsync(1);
        await StartSharedAsync(2, "ClusterName=other");
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        ClusterAdmin cluster = client.Cluster;

        await RefusedAsync("belongs to cluster", cluster.AddNodeAsync(Address(2)));
        await RefusedAsync("belongs to node 1", cluster.AddNodeAsync(Address(1)));
        await RefusedAsync("belongs to node 1", cluster.ReplaceNodeAsync(new(1), Address(1)));
        await RefusedAsync("Node 7 is not in the cluster", cluster.ReplaceNodeAsync(new(7), Address(2)));
        await RefusedAsync("must be http://", cluster.AddNodeAsync(Address(2, "https")));
        await RefusedAsync("No node responds", Node(founder).Host.Enrollment.EnrollAsync(
            new(Address(3), new(1), null, null), (_, _, _) => Task.CompletedTask, TimeSpan.Zero, default));
        await Assert.ThrowsAsync<ArgumentException>(() => cluster.AddNodeAsync(new Uri("localhost:7004")));
        await Assert.ThrowsAsync<ArgumentException>(() => cluster.AddNodeAsync(new Uri("http://me:secret@db:7004")));
        await Assert.ThrowsAsync<ArgumentException>(() => cluster.AddNodeAsync(Address(2), priority: -1));

        Assert.Single(await cluster.ListNodesAsync());
        Assert.Single(Directory.GetFiles(Root.Path, "identity", SearchOption.AllDirectories));
    }

    [Fact]
    public async Task Attempts_that_time_out_keep_their_progress()
    {
        IHost founder = await StartSharedAsync(1), second = await StartSharedAsync(2);
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(founder);
        NewNode request = new(Address(2), default, null, null);

        await UnfinishedAsync("has not started yet", AttemptAsync(founder, request));
        await Wait.UntilAsync(() => Node(second).IsStarted);
        await StopAsync(second);
        await UnfinishedAsync("If it is starting", AttemptAsync(founder, request));
        await RefusedAsync("has given id 2", client.Cluster.AddNodeAsync(new ClusterMember(new(2), Address(3))));

        // The node responds, but cannot connect within the attempt.
        second = await StartSharedAsync(2);
        await UnfinishedAsync("node remove 2", AttemptAsync(founder, request, () => StopAsync(second)));
        await UnfinishedAsync("has not started yet", AttemptAsync(founder, request));
        using ReplicationClient hasty = Client(1, TimeSpan.FromSeconds(4));
        await UnfinishedAsync("has not started yet", hasty.Cluster.AddNodeAsync(Address(2)));

        second = await StartSharedAsync(2);
        await Wait.UntilAsync(() => Node(founder).Host.Status("orders").Raft.Membership.Find(new(2)) is not null);
        await ReadyAsync(second);
    }

    [Fact]
    public async Task A_replacement_that_is_lost_before_it_joins_is_removed_and_repeated()
    {
        IHost[] apps = await FoundAsync();
        using ReplicationClient client = Client(1);
        await WipeAsync(apps[2], 3);
        IHost empty = await StartAsync(3);
        using CancellationTokenSource interrupt = new();
        Task first = Node(apps[0]).Host.Enrollment.EnrollAsync(
            new(Address(3), new(3), null, null), (_, _, _) => StopAsync(empty), TimeSpan.MaxValue, interrupt.Token);
        await Wait.UntilAsync(async () => first.IsCompleted || (await client.Cluster.ListNodesAsync()).Count == 4);
        await interrupt.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        await WipeAsync(empty, 3);
        await StartAsync(3);

        await RefusedAsync("node remove 4', and then", client.Cluster.ReplaceNodeAsync(new(3), Address(3)));
        await RefusedAsync("node remove 4', and then", client.Cluster.ReplaceNodeAsync(new(4), Address(3)));
        await client.Cluster.RemoveNodeAsync(new(4));

        Assert.Equal(5, (await client.Cluster.ReplaceNodeAsync(new(3), Address(3))).Value);
        Assert.Equal("1 2 5", await VotersAsync(client.Cluster));
    }

    [Fact]
    public async Task Of_two_replacements_one_wins_and_the_other_node_stays_usable()
    {
        IHost founder = await StartSharedAsync(1);
        IHost[] empty = [await StartSharedAsync(2), await StartSharedAsync(3), await StartSharedAsync(4)];
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await client.Cluster.AddNodeAsync(Address(2));
        await StopAsync(empty[0]);

        // The second operator finishes after the first has given its node an id.
        Task<NodeId>? second = null;
        await RefusedAsync("Node 4 has taken the place of node 2", Node(founder).Host.Enrollment.EnrollAsync(
            new(Address(3), new(2), null, null),
            (_, _, _) => second ??= client.Cluster.ReplaceNodeAsync(new(2), Address(4)), TimeSpan.MaxValue, default));
        await RefusedAsync("whose replacement is node 4", client.Cluster.ReplaceNodeAsync(new(2), Address(3)));

        Assert.Equal(3, (await client.Cluster.ReplaceNodeAsync(new(4), Address(3))).Value);
        Assert.Equal(3, (await client.Cluster.ReplaceNodeAsync(new(4), Address(3))).Value);
        Assert.Equal([1, 3], (await client.Cluster.ListNodesAsync()).Select(node => node.Id.Value));
    }

    [Fact]
    public async Task An_encrypted_node_keeps_its_new_id()
    {
        KeyFile.Create(Path.Combine(Root.Path, "master.key"));
        string settings = $"NodeId=1 Host:EncryptionKey={Path.Combine(Root.Path, "master.key")}";
        IHost founder = await StartSharedAsync(1, settings), second = await StartSharedAsync(2, settings);
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(founder);
        await Store(founder).PutStringAsync("a", "1");

        await client.Cluster.AddNodeAsync(Address(2));
        await StopAsync(second);

        await Assert.ThrowsAsync<EncryptionKeyException>(() => StartSharedAsync(2, "NodeId=1"));
        second = await StartSharedAsync(2, settings);
        await ReadyAsync(second);
        Assert.Equal((2, "1"), (Node(second).Host.NodeId.Value, await Store(second).GetStringAsync("a")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_of_the_cluster_cannot_give_a_waiting_node_an_id(bool hasCertificate)
    {
        Guid cluster = Guid.NewGuid();
        using TestAuthority authority = new();
        using X509Certificate2 own = authority.IssueNode(cluster, 1), user = authority.Issue([], host: "app.example");
        await File.WriteAllTextAsync(Path.Combine(Root.Path, "ca.pem"), authority.Certificate.ExportCertificatePem());
        await File.WriteAllBytesAsync(Path.Combine(Root.Path, "own.pfx"), own.Export(X509ContentType.Pfx));
        await StartSharedAsync(1, $"ClusterName={cluster} Members:1={Address(1, "https")} "
            + "RequireClientCertificate=false "
            + $"Certificate={Path.Combine(Root.Path, "own.pfx")} Authority={Path.Combine(Root.Path, "ca.pem")}");
        TlsCredentials credentials = new(hasCertificate ? user : null, [], [authority.Certificate]);
        using CandidateChannel channel = new(
            new(NodeId.None, Address(1, "https")), cluster, new() { Certificate = user },
            new(() => credentials, TimeProvider.System, NullLogger.Instance), TimeProvider.System);

        await RefusedAsync("requires a certificate", channel.DescribeAsync(default));
        await RefusedAsync(
            "requires a certificate", channel.AssignAsync(new(cluster, new(1), Guid.NewGuid()), [], false, default));
    }

    [Theory]
    [InlineData("node{id}.pfx", "NodeId=1")]
    [InlineData("node{id}.pfx", "")]
    [InlineData("own.pfx", "NodeId=1")]
    public async Task Over_tls_and_a_policy_the_node_asks_for_the_certificate_of_its_new_id(string file, string id)
    {
        Guid cluster = Guid.NewGuid();
        using TestAuthority authority = new();
        using X509Certificate2 admin = authority.Issue([], host: "admin.example");
        await File.WriteAllTextAsync(PathOf("ca.pem"), authority.Certificate.ExportCertificatePem());
        await File.WriteAllTextAsync(PathOf("policy.yaml"), """
            version: 1
            principals: {admin: [{certificate: admin.example}]}
            rules: [{principals: [admin], stores: ["*"], allow: [admin]}]
            """);
        Issue("node{id}.pfx", 1);
        Issue(file, 1);
        await StartSharedAsync(1, Secure("node{id}.pfx"));
        IHost empty = await StartSharedAsync(2, Secure(file));
        using ReplicationClient client = new(new()
        {
            Endpoints = { Address(1, "https") },
            Authorities = { authority.Certificate },
            Certificate = admin,
            ClusterId = cluster,
            CallTimeout = Patience,
        });
        await client.BootstrapAsync();

        await RefusedAsync(TestAuthority.NodeUri(cluster, 2), client.Cluster.AddNodeAsync(Address(2, "https")));
        await StopAsync(empty);
        empty = await StartSharedAsync(2, Secure(file));
        Issue(file, 2);
        Assert.Equal(2, (await client.Cluster.AddNodeAsync(Address(2, "https"))).Value);

        await StopAsync(empty);
        await ReadyAsync(await StartSharedAsync(2, Secure(file)));

        string PathOf(string name) => Path.Combine(Root.Path, name);

        string Secure(string certificate) => $"ClusterName={cluster} {id} Members:1={Address(1, "https")} "
            + $"Certificate={PathOf(certificate)} Authority={PathOf("ca.pem")} Policy=policy.yaml";

        void Issue(string name, int node)
        {
            using X509Certificate2 issued = authority.IssueNode(cluster, node);
            File.WriteAllBytes(
                PathOf(name.Replace("{id}", $"{node}", StringComparison.Ordinal)), issued.Export(X509ContentType.Pfx));
        }
    }

    private static async Task RefusedAsync(string message, Task call) =>
        Assert.Contains(message, (await Assert.ThrowsAsync<ClusterException>(() => call)).Message);

    private static async Task UnfinishedAsync(string message, Task call) =>
        Assert.Contains(message, (await Assert.ThrowsAsync<QuorumUnavailableException>(() => call)).Message);

    // An attempt whose time is over at its first wait.
    private static Task<NodeId> AttemptAsync(IHost via, NewNode request, Func<Task>? beforeRecording = null) =>
        Node(via).Host.Enrollment.EnrollAsync(
            request, (_, _, _) => beforeRecording?.Invoke() ?? Task.CompletedTask, TimeSpan.Zero, default);

    private static async Task<string> VotersAsync(ClusterAdmin cluster) => string.Join(
        ' ', (await cluster.ListNodesAsync()).Where(node => node.Role == MemberRole.Voter).Select(node => node.Id));

    // The instances differ only as separate machines would. The first is the only founder.
    private async Task<IHost> StartSharedAsync(int instance, string settings = "")
    {
        IHost application = Build(
            $"ClusterName=shop Members:1={Address(1)} Transport:StopGrace=100ms Transport:ReconnectDelayMax=100ms "
            + "Host:ElectionTimeoutMin=1s Host:ElectionTimeoutMax=2s Host:ReadTimeout=30s "
            + $"DataDirectory=data{instance} Transport:Listen={Address(instance).Authority} {settings}");
        await application.StartAsync();
        return application;
    }
}
