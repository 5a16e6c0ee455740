using System.Diagnostics;
using Replication.Invoking.Routing;
using Replication.Primitives;

namespace Replication.Grpc.Tests.Placement;

[Trait("Size", "Large")]
public sealed class RoutingTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_client_finds_the_leader_of_each_partition_and_keeps_no_route_for_other_groups()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(4);
        await cluster.CreateAsync("a", replicas: 3, partitions: 4);
        ReplicationClient client = cluster.Connect(1);
        PartitionedStore store = new("a", [.. PartitionName.GroupsOf("a", 4).Select(client.KeyValueStore)]);
        await Wait.UntilAsync(AllReachLeadersAsync);

        // No node can forward from now on.
        foreach (IRoutingTransport transport in cluster.Transports.Values)
        {
            ((IDisposable)transport.Peers!).Dispose();
        }

        await Wait.UntilAsync(AllReachLeadersAsync);
        await PlacedGroups.RetryAsync(async () => await client.KeyValueStore("kv").PutStringAsync("k", "v"));
        Assert.Null(client.Routes.Of("kv"));

        async Task<bool> AllReachLeadersAsync()
        {
            KeyValueWriteResult[] writes = await Task.WhenAll(
                Enumerable.Range(0, 32).Select(i => store.TryPutAsync(new[] { (byte)i }, "v"u8.ToArray()).AsTask()));
            return writes.All(write => write.Outcome == WriteOutcome.Committed && write.Node == write.Leader);
        }
    }

    [Fact]
    public async Task Unreachable_advertised_addresses_leave_forwarding_which_carries_many_large_reads()
    {
        Uri closed = TestCluster.OnLoopback(1)[0].Address;
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(
            2, configure: (node, options) => options.AdvertisedAddresses[new(3 - node)] = closed);
        await cluster.CreateAsync("a", replicas: 1);
        RemoteKeyValueStore store = cluster
            .Connect(options => options.AttemptTimeout = Wait.Patience, cluster.NodeWithout("a"))
            .KeyValueStore("a");
        string value = new('x', 40_000);
        await store.PutStringAsync("k", value);

        await Task.WhenAll(
            Enumerable.Range(0, 600).Select(async _ => Assert.Equal(value, await store.GetStringAsync("k"))));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Clients_and_hosts_keep_their_writes_leases_and_streams_through_a_move(int replicas)
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(4);
        await cluster.CreateAsync("a", replicas);
        await cluster.CreateAsync("log", replicas, kind: GroupKind.ReplicatedLog);
        int from = cluster.NodesOf("a").MaxBy(node => cluster[node].Router.LeaderOf("a").Value == node);
        int outside = cluster.NodeWithout("a");
        ReplicationClient[] clients =
        [
            cluster.Connect(from), cluster.Connect(options => options.DiscoverMembers = false, from),
            cluster.Connect(options => options.DiscoverMembers = false, outside),
        ];
        Hosting.ReplicaHost[] hosts = [cluster[from], cluster[outside]];
        IKeyValueStore[] stores =
            [.. clients.Select(each => each.KeyValueStore("a")), .. hosts.Select(each => each.OpenStore("a"))];
        IReplicatedLog[] logs =
            [.. clients.Select(each => each.ReplicatedLog("log")), .. hosts.Select(each => each.OpenLog("log"))];
        using CancellationTokenSource moved = new(Wait.Patience * 2);
        TaskCompletionSource[] started =
            [.. stores.Select(_ => new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))];
        Task load =
            Task.WhenAll(stores.Select((store, i) => LoadAsync(store, logs[i], (byte)i, started[i], moved.Token)));
        await await Task.WhenAny(load, Task.WhenAll(started.Select(each => each.Task)));

        await cluster.DrainAsync(from);
        if (replicas == 1)
        {
            await cluster.DrainAsync(cluster.NodesOf("log")[0]);
        }

        await moved.CancelAsync();
        await load;

        // The client's only endpoint goes away.
        await cluster[from].DisposeAsync();
        Assert.True((await stores[0].GetAsync(new byte[] { 0 })).Found);
    }

    [Fact]
    public async Task Clients_and_hosts_keep_their_writes_leases_and_streams_when_declared_groups_are_placed()
    {
        await using TestCluster cluster =
            await TestCluster.StartOnLoopbackAsync(3, host => host.ReplicatedLogs.Add("log"));
        ReplicationClient[] clients =
            [cluster.Connect(), cluster.Connect(options => options.DiscoverMembers = false, 3)];
        Hosting.ReplicaHost[] hosts = [cluster[1], cluster[2], cluster[3]];
        IKeyValueStore[] stores =
            [.. clients.Select(each => each.KeyValueStore("kv")), .. hosts.Select(each => each.OpenStore("kv"))];
        IReplicatedLog[] logs =
            [.. clients.Select(each => each.ReplicatedLog("log")), .. hosts.Select(each => each.OpenLog("log"))];
        using CancellationTokenSource placed = new(Wait.Patience * 2);
        TaskCompletionSource[] started =
            [.. stores.Select(_ => new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))];
        Task load =
            Task.WhenAll(stores.Select((store, i) => LoadAsync(store, logs[i], (byte)i, started[i], placed.Token)));
        await await Task.WhenAny(load, Task.WhenAll(started.Select(each => each.Task)));

        await Task.WhenAll(
            PlacedGroups.RetryAsync(() => clients[0].UpdateStoreAsync("kv", 1)),
            PlacedGroups.RetryAsync(() => clients[1].UpdateStoreAsync("log", 1)));
        await Wait.UntilAsync(() =>
            hosts.Sum(host => host.Groups.Count(group => group is "kv" or "log")) == 2);

        await placed.CancelAsync();
        await load;
        Assert.Equal(2, (await clients[0].ListStoresAsync()).Count(store => store.Replicas == 1));
    }

    [Fact]
    public async Task Handles_report_a_deleted_store_and_find_the_next_one_of_its_name()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(2);
        await cluster.CreateAsync("a", replicas: 1);
        int outside = cluster.NodeWithout("a");
        IKeyValueStore[] stores = [cluster.Connect(outside).KeyValueStore("a"), cluster[outside].OpenStore("a")];
        await Task.WhenAll(stores.Select(async store => await store.PutStringAsync("k", "old")));

        await PlacedGroups.RetryAsync(() => cluster[1].DeleteStoreAsync("a"));
        await Task.WhenAll(stores.Select(store => Wait.UntilAsync(
            async () => await Record.ExceptionAsync(async () => await store.GetAsync("k")) is GroupNotFoundException)));
        await Wait.UntilAsync(() => cluster[3 - outside].FindGroup("a") is null);
        await cluster.CreateAsync("a", replicas: 1);

        await Task.WhenAll(stores.Select(async store => Assert.Null(await store.GetStringAsync("k"))));
    }

    // Each write must appear exactly once in the watch and in the subscription.
    private async Task LoadAsync(
        IKeyValueStore store, IReplicatedLog log, byte id, TaskCompletionSource started, CancellationToken moved)
    {
        using CancellationTokenSource patience = new(Wait.Patience * 3);
        CancellationToken token = patience.Token;
        byte[] key = [id];
        (ClientSession session, ClientSession logSession, LeaseInfo lease) = (null!, null!, default);
        await PlacedGroups.RetryAsync(async () => (session, logSession, lease) = (
            await store.OpenSessionAsync(null, token), await log.OpenSessionAsync(null, token),
            await store.GrantLeaseAsync(TimeSpan.FromHours(1), token)));
        await using var changes = store.WatchAsync(new ChangeQuery(KeyRange.Key(key)) { FromRevision = 1 }, token)
            .SelectMany(batch => batch.Changes).GetAsyncEnumerator(token);
        await using var records = log.SubscribeAsync(1, token).GetAsyncEnumerator(token);
        (long position, double slowest, bool isLast) = (0, 0, false);
        for (int i = 1; !isLast; i++)
        {
            isLast = moved.IsCancellationRequested;
            (RequestId write, RequestId append) = (new(session.Id, i, i), new(logSession.Id, i, i));
            long start = Stopwatch.GetTimestamp();
            await Wait.UntilAsync(
                async () => (await store.TryAppendAsync(key, key, write, token)).Outcome == WriteOutcome.Committed);
            slowest = i == 1 ? 0 : Math.Max(slowest, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            byte[] record = [id, (byte)i];
            await Wait.UntilAsync(
                async () => (await log.TryAppendAsync(record, append, token)).Outcome == WriteOutcome.Committed);

            Assert.True(await changes.MoveNextAsync());
            Assert.Equal(i, changes.Current.Item.Value.Length);
            do
            {
                Assert.True(await records.MoveNextAsync());
                Assert.Equal(++position, records.Current.Position);
            }
            while (records.Current.Value.Span[0] != id);

            Assert.Equal(record, records.Current.Value.ToArray());
            started.TrySetResult();
            await Task.Delay(5, token);
        }

        await PlacedGroups.RetryAsync(async () => Assert.NotNull(await store.KeepAliveAsync(lease.Id, token)));
        output.WriteLine($"Slowest write of handle {id}: {slowest:F0} ms");
    }
}
