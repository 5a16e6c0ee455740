using Grpc.Core;
using Replication.Access;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Tests.Authorization;
using Replication.Invoking.Routing;

namespace Replication.Grpc.Tests.Placement;

/// <summary>Only node 1 may store "orders". Node 2 may receive all its keys, and node 3 only some.</summary>
[Trait("Size", "Large")]
public sealed class ForwardedAccessTests() : GuardedNodeTest("ch", "us")
{
    private const string Partition = "orders#0/1";

    [Fact]
    public async Task A_forwarded_call_has_the_rights_masks_sessions_and_audit_trail_of_its_caller()
    {
        await CreateAsync();
        RemoteKeyValueStore root = Through(2, "urn:root"), app = Through(2, "urn:app");
        await root.PutStringAsync("secret", "1");
        await app.PutStringAsync("app/1", Card);

        await DeniedAsync(async () => await app.GetAsync("secret"), "in 'orders'");
        await DeniedAsync(async () => await Through(2, "urn:nobody").GetAsync("app/1"));
        await AuditedAsync(e => e is { Kind: AuditKind.Denied, Store: "orders", Node: "1", Region: "eu" });
        RemoteKeyValueStore support = As("support", Cluster.Transports[2].Address).KeyValueStore(Partition);
        Assert.Equal(Masked, await support.GetStringAsync("app/1"));
        KeyValueChange seen = await support.WatchAsync(new ChangeQuery(KeyRange.All) { FromRevision = 1 })
            .SelectMany(batch => batch.Changes).FirstAsync();
        Assert.Equal(Masked, Text(seen.Item.Value));
        ForwardingReader gateway = Through(2, "urn:gateway").OnBehalfOf(new() { Subject = "support" });
        Assert.Equal(Masked, Text((await gateway.GetAsync("app/1"u8.ToArray())).Value));
        Replication.ClientSession session = await app.OpenSessionAsync();
        Assert.False(await root.CloseSessionAsync(session));
        Assert.True(await Through(1, "urn:app").CloseSessionAsync(session));

        // Embedded code needs no rule, and its sessions work on every node.
        Assert.Equal(Card, await Cluster[2].OpenStore(Partition).GetStringAsync("app/1"));
        session = await Cluster[2].OpenStore(Partition).OpenSessionAsync();
        Assert.True(await Cluster[1].OpenStore(Partition).CloseSessionAsync(session));
        Assert.Empty((await Cluster[2].Links(Partition).GetStatusAsync()).Links);
    }

    [Fact]
    public async Task Only_a_node_may_send_the_forwarding_headers()
    {
        await CreateAsync();
        string root = Convert.ToBase64String(Authority.Issue(["urn:root"]).RawData);
        NodeChannel holder = Holding("urn:app").Routes.Learn(RouteToFirstNode())!.Replicas.Single()
            .NextConnection(isPipelined: false).Channel;
        GetRequest get = new() { Group = Partition, Key = Google.Protobuf.ByteString.CopyFromUtf8("secret") };
        foreach (string mode in (string[])[RoutingHeaders.ForCaller, RoutingHeaders.ForHost])
        {
            Metadata claim = new() { { RoutingHeaders.Forwarded, mode }, { RoutingHeaders.Certificate, root } };
            await RefusedAsync(holder.KeyValue, claim);
            await RefusedAsync(new(RawChannel()), claim, StatusCode.Unauthenticated);
        }

        await RefusedAsync(
            new(RawChannel(Cluster.Transports[2].Address)), [.. Bearer("app"), new(RoutingHeaders.Certificate, root)]);

        GroupRoute RouteToFirstNode() => new() { Replicas = { new NodeHint { Address = $"{Transport.Address}" } } };

        async Task RefusedAsync(
            KeyValue.KeyValueClient client, Metadata headers, StatusCode expected = StatusCode.PermissionDenied) =>
            Assert.Equal(
                expected,
                (await Assert.ThrowsAsync<RpcException>(() => client.GetAsync(get, headers).ResponseAsync)).StatusCode);
    }

    [Fact]
    public async Task Keys_do_not_pass_through_a_region_that_may_not_receive_them()
    {
        await CreateAsync();
        await Through(2, "urn:root").PutStringAsync("eu/1", "v");
        Assert.Equal("v", await Through(2, "urn:root").GetStringAsync("eu/1"));
        Assert.Null(await Through(3, "urn:root").GetStringAsync("other"));
        await DeniedAsync(async () => await Cluster[3].OpenStore(Partition).GetAsync("eu/1"), "egress");

        IKeyValueStore embedded = Cluster[3].OpenStore(Partition);
        await DeniedAsync(async () => await embedded.ScanPageAsync(default, default, 10), "egress");
        await DeniedAsync(async () => await embedded.ReadRangeAsync(new(KeyRange.All) { CountOnly = true }), "egress");
        await DeniedAsync(async () => await embedded.WatchAsync(new ChangeQuery(KeyRange.All)).FirstAsync(), "egress");

        // The client is sent to the replica, so its scan is complete.
        Assert.Single(await Through(3, "urn:root", discovers: true).ScanAsync(default, default, 10));

        // The serving node does not rely on the policy of the forwarding one.
        Cluster.Transports[3].Access!.Update(AccessPolicy.Parse(Policy));
        await DeniedAsync(async () => await Through(3, "urn:root").GetAsync("eu/1"), "egress");
    }

    [Fact]
    public async Task A_new_address_may_not_take_a_replica_to_a_forbidden_region()
    {
        await CreateAsync();
        await using GatewayServer listener = new(Secure(new(), 1, "us"), "kv");
        await listener.StartAsync(new GatewayTests.Reader(_ => Local));

        await DeniedAsync(
            () => As("root").Cluster.ChangeNodesAsync(new() { Voters = [new(new(1), listener.Address!)] }),
            "placement in region 'us'");
    }

    [Fact]
    public async Task A_removed_node_loses_its_rights_even_on_an_open_stream()
    {
        await CreateAsync();
        await Cluster[2].OpenStore(Partition).PutStringAsync("secret", "1");
        var peers = (Forwarding.PeerGroups)((IRoutingTransport)Cluster.Transports[2]).Peers!;
        var stream = peers.Routes.Of(Partition)!.Replicas.Single().NextConnection(isPipelined: true);

        await PlacedGroups.RetryAsync(() => Cluster[1].Cluster.RemoveNodeAsync(new(2)));
        await Wait.UntilAsync(() => Cluster[1].Router.View.Nodes.Find(new(2)) is null);

        CallException refusal = await Assert.ThrowsAsync<CallException>(
            () => stream.CallAsync(new() { Range = new() { Group = Partition } }, new(Wait.Patience)));
        Assert.Equal(StatusCode.Unauthenticated, refusal.StatusCode);
    }

    [Fact]
    public async Task An_ordinary_group_with_the_name_of_a_partition_keeps_its_own_rules()
    {
        Principal app = new() { Subject = "app" };
        Assert.True(await ReloadAsync(Policy + "residency: [{stores: [kv], placement: [ch]}]"));
        AccessPolicy policy = Transport.Access!.Policy;

        Assert.True(policy.RightsOf(app, "kv#0/2").Allows(AccessRights.Read, "app/1"u8));
        Assert.False(policy.AllowsPlacement("kv#0/2", KeyRange.All, "eu"));
        Assert.False(policy.RightsOf(app, "kv#1/2").Allows(AccessRights.Read, "app/1"u8));
        Assert.True(policy.AllowsPlacement("kv#1/2", KeyRange.All, "eu"));

        // Without a node to ask, a name that the policy lists counts as an ordinary group.
        policy = AccessPolicy.Parse(Policy + "residency: [{stores: ['kv#1/2'], placement: [ch]}]");
        Assert.False(policy.AllowsPlacement("kv#1/2", KeyRange.All, "eu"));
    }

    protected override void Define(Hosting.ReplicaHostDefinition node)
    {
        base.Define(node);
        node.ReplicatedLogs.Add("kv#1/2");
    }

    private RemoteKeyValueStore Through(int node, string name, bool discovers = false) => Connect(
        options => (options.Certificate, options.DiscoverMembers) =
            (Authority.Issue([name], Principal.RegionName("eu")), discovers),
        Cluster.Transports[node].Address).KeyValueStore(Partition);

    private async Task CreateAsync()
    {
        string text = Policy.Replace("[kv]", "[orders]", StringComparison.Ordinal)
            + "residency: [{stores: [orders], prefixes: [eu/], placement: [eu], egress: [eu, ch]}]";
        foreach (GrpcTransport node in Cluster.Transports.Values)
        {
            node.Access!.Update(AccessPolicy.Parse(text));
        }

        TestCluster placed = Cluster;
        await placed.CreateAsync("orders", replicas: 1, partitions: 1);
        Assert.Equal([1], placed.NodesOf(Partition));
    }
}
