using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.Extensions.Hosting;
using Replication.Cluster.Levels;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Founding;
using Replication.Grpc.Tests.Security;
using Replication.Storage.Identity;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class BootstrapTests : Applications
{
    [Fact]
    public async Task An_empty_node_waits_and_says_so()
    {
        IHost app = await StartAsync(1, "Host:ReadTimeout=00:00:00.1");
        using ReplicationClient client = Client(1);

        Assert.True(await IsAsync(app, "live"));
        Assert.False(await IsAsync(app, "ready"));
        Assert.True(Node(app).GetLeadershipToken("orders").IsCancellationRequested);
        await FailsAsync("replication bootstrap", Store(app).PutStringAsync("a", "1"));
        await FailsAsync("replication bootstrap", client.GetStatusAsync(Address(1)));
        await FailsAsync("data1", StartAsync(2, "DataDirectory=data1"));
    }

    [Fact]
    public async Task Two_wiped_members_of_three_do_not_form_a_new_cluster()
    {
        IHost[] old = await FoundAsync();
        await Task.WhenAll(WipeAsync(old[1], 2), WipeAsync(old[2], 3));
        IHost[] wiped = [await StartAsync(2), await StartAsync(3)];
        using ReplicationClient client = Client(2), hasty = Client(2, TimeSpan.FromSeconds(1));

        await FailsAsync("already exists on node 1, but these nodes have no data: 2, 3", client.BootstrapAsync());
        await StopAsync(old[0]);
        await FailsAsync("Start all members", hasty.BootstrapAsync());
        Assert.True(Node(await StartAsync(1)).IsStarted);
        await FailsAsync("already exists", client.BootstrapAsync());

        Assert.All(wiped, app => Assert.False(Node(app).IsStarted));
        Assert.Single(Directory.GetFiles(Root.Path, "identity", SearchOption.AllDirectories));
    }

    [Fact]
    public async Task A_wiped_sole_founder_does_not_found_again_beside_a_later_member()
    {
        string settings = $"ClusterName=shop NodeId=1 DataDirectory=data1 Members:1={Address(1)}";
        IHost founder = Build(settings);
        await founder.StartAsync();
        using ReplicationClient client = Client(1);
        Assert.True(await client.BootstrapAsync());
        await ReadyAsync(founder);
        await StartAsync(2, "Join=true Transport:ReconnectDelayMax=00:00:00.05");
        await client.ChangeMembershipAsync("orders", new() { Voters = [new(new(2), Address(2))] });

        await WipeAsync(founder, 1);
        await Build(settings).StartAsync();

        await FailsAsync("already exists on node 2", client.BootstrapAsync());
    }

    [Fact]
    public async Task Nodes_that_all_wait_to_join_are_not_reported_as_a_cluster()
    {
        for (int node = 1; node <= 3; node++)
        {
            await StartAsync(node, "Join=true");
        }

        using ReplicationClient client = Client(1, TimeSpan.FromSeconds(8));

        await FailsAsync("must not have Join set", client.BootstrapAsync());
    }

    [Theory]
    [InlineData(2, 0)]
    [InlineData(3, 1)]
    public async Task An_interrupted_bootstrap_can_be_repeated_after_a_restart(int prepared, int started)
    {
        IHost[] apps = await StartThreeAsync();
        for (int node = prepared; node >= 1; node--)
        {
            using GrpcChannel channel = GrpcChannel.ForAddress(Address(node));
            Bootstrap.BootstrapClient stub = new(channel);
            BootstrapRequest request = new() { DirectoryId = (await stub.GetStateAsync(new())).DirectoryId };
            Assert.Equal(StatusCode.FailedPrecondition, await CodeAsync(stub.StartAsync(request)));
            Assert.Equal(StatusCode.Aborted, await CodeAsync(stub.PrepareAsync(new() { DirectoryId = "other" })));
            await stub.PrepareAsync(request);
            if (node <= started)
            {
                using AsyncUnaryCall<BootstrapState> call = stub.StartAsync(request);
                await Node(apps[node - 1]).WaitForStartAsync().WaitAsync(Patience);
            }
        }

        await StopAsync(apps);
        apps = await StartThreeAsync();
        Assert.Equal(started, apps.Count(app => Node(app).IsStarted));

        using ReplicationClient client = Client(1);
        Assert.True(await client.BootstrapAsync());
        await ReadyAsync(apps);
        Assert.False(await client.BootstrapAsync());
    }

    [Theory]
    [InlineData("ClusterName=other")]
    [InlineData("Members:1= Members:1:Address=NODE1 Members:1:Priority=5")]
    public async Task Members_with_different_settings_are_left_empty(string settings)
    {
        await StartAsync(1);
        await StartAsync(2);
        await StartAsync(3, settings.Replace("NODE1", Address(1).Authority, StringComparison.Ordinal));
        using ReplicationClient client = Client(1);

        await FailsAsync("must be equal on all nodes", client.BootstrapAsync());
        Assert.Empty(Directory.GetFiles(Root.Path, "identity", SearchOption.AllDirectories));
    }

    [Theory]
    [InlineData(6, 6, 6)]
    [InlineData(6, 5, 5)]
    [InlineData(6, null, 0)]
    public void The_level_is_the_lowest_that_the_founders_report(int first, int? second, int level) =>
        Assert.Equal(level, (int)BootstrapRules.LevelOf([(ClusterLevel)first, (ClusterLevel?)second]));

    [Fact]
    public async Task Every_founder_records_the_level()
    {
        IHost[] apps = [await StartAsync(1), await StartAsync(2), await StartAsync(3, "Host:HoldUpgrade=true")];
        using ReplicationClient client = Client(1);

        Assert.True(await client.BootstrapAsync());

        await ReadyAsync(apps);
        Assert.All(apps, app => Assert.Equal(
            ClusterLevel.Standby, FoundingLevel.Read(Node(app).Host.Definition.Directory.Files)));
    }

    [Fact]
    public async Task Over_tls_it_needs_the_certificate_of_an_operator_or_member()
    {
        Guid cluster = Guid.NewGuid();
        using TestAuthority authority = new();
        IHost app = Build($"ClusterName={cluster} NodeId=1 Members:1={Address(1, "https")}", (services, section) =>
            services.AddReplicationNode(section, options =>
            {
                options.Transport.Certificate = authority.IssueNode(cluster, 1);
                options.Transport.Authorities.Add(authority.Certificate);
                options.Transport.RequireClientCertificate = false;
            }).AddKeyValueStore("orders"));
        await app.StartAsync();

        await FailsAsync("refused the bootstrap", BootstrapAsync(null));
        await FailsAsync("refused the bootstrap", BootstrapAsync(authority.IssueNode(Guid.NewGuid(), 1)));
        await FailsAsync("Node 9 is not a member", BootstrapAsync(authority.IssueNode(cluster, 9)));
        Assert.True(await BootstrapAsync(authority.Issue([$"replication://{cluster}/operator"])));

        async Task<bool> BootstrapAsync(X509Certificate2? certificate)
        {
            using ReplicationClient client = new(new()
            {
                Endpoints = { Address(1, "https") },
                Authorities = { authority.Certificate },
                Certificate = certificate,
                ClusterId = cluster,
                CallTimeout = Patience,
            });
            return await client.BootstrapAsync();
        }
    }

    private static async Task FailsAsync(string message, Task call) =>
        Assert.Contains(message, (await Assert.ThrowsAnyAsync<ReplicationException>(() => call)).Message);

    private static async Task<StatusCode> CodeAsync(AsyncUnaryCall<BootstrapState> call) =>
        (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).StatusCode;
}
