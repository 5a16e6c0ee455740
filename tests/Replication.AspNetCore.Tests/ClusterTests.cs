using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class ClusterTests : Applications
{
    [Fact]
    public async Task A_replacement_joins_and_receives_the_data()
    {
        IHost[] apps = await FoundAsync();
        await Store(apps[0]).PutStringAsync("a", "1");
        await WipeAsync(apps[2], 3);
        IHost fourth = await StartAsync(4, $"Join=yes Members:4={Address(4)}");
        Assert.False(await IsAsync(fourth, "ready"));

        using ReplicationClient client = Client(1);
        await client.ChangeMembershipAsync("orders", new() { Voters = [new(new(4), Address(4))], Removed = [new(3)] });

        await ReadyAsync(fourth);
        KeyValueReadResult read = await Store(fourth).GetAsync("a"u8.ToArray());
        Assert.Equal((true, 4), (read.Found, read.Node.Value));
    }

    [Fact]
    public async Task The_leadership_token_follows_the_leader()
    {
        IHost[] apps = await FoundAsync();
        using ReplicationClient client = Client(1);
        await client.TransferLeadershipAsync("orders", new(1));
        CancellationToken first = await Node(apps[0]).WaitForLeadershipAsync("orders").WaitAsync(Patience);
        Task<CancellationToken> next = Node(apps[1]).WaitForLeadershipAsync("orders");
        Assert.False(first.IsCancellationRequested || next.IsCompleted);

        await client.TransferLeadershipAsync("orders", new(2));

        await CancelledAsync(first);
        CancellationToken second = await next.WaitAsync(Patience);
        Assert.False(second.IsCancellationRequested);
        await apps[1].StopAsync();
        Assert.True(second.IsCancellationRequested);
    }

    [Fact]
    public async Task A_lock_survives_a_failover_and_a_paged_scan_needs_no_quorum()
    {
        IHost[] apps = await FoundAsync();
        using ReplicationClient client = Client(1);
        await client.TransferLeadershipAsync("orders", new(1));
        IKeyValueStore store = Store(apps[1]);
        LockHandle held = await store.AcquireLockAsync("a", Waiting.Hour);
        InterceptedStore remote = new(client.KeyValueStore("orders"));
        Task<LockHandle> turn = remote.AcquireLockAsync("a", Waiting.Hour);
        await Wait.UntilAsync(() => !remote.Watches.IsEmpty);

        await StopAsync(apps[0]);
        await (await store.AcquireLockAsync("b").WaitAsync(Patience)).DisposeAsync();

        Assert.False(held.Lost.IsCancellationRequested || turn.IsCompleted);
        await held.DisposeAsync();
        await (await turn.WaitAsync(Patience)).DisposeAsync();

        await Task.WhenAll(store.PutAsync("k1", "v"), store.PutAsync("k2", "v"));
        Assert.Equal(2, await store.CountAsync());
        await StopAsync(apps[2]);
        RangeQuery query = new(KeyRange.All) { Limit = 1 };
        Assert.Equal(2, await store.EnumerateAsync(query, ReadConsistency.ConsistentPrefix).CountAsync());
    }

    [Fact]
    public async Task A_quorum_recovery_ends_a_lock_and_raises_the_epoch()
    {
        Guid cluster = Guid.NewGuid();
        string settings = $"ClusterName={cluster} Members=1={Address(1)}";
        IHost app = await StartAsync(1, settings);
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        IKeyValueStore store = client.KeyValueStore("orders");
        LockHandle held = await store.AcquireLockAsync("a", Waiting.Hour);

        await StopAsync(app);
        QuorumRecovery.Execute(new PhysicalFileSystem(Path.Combine(Root.Path, "data1")), cluster, "test");
        await StartAsync(1, settings);

        await CancelledAsync(held.Lost);
        await held.DisposeAsync();
        await using LockHandle next = await store.AcquireLockAsync("a", Waiting.Hour).WaitAsync(Patience);
        Assert.Equal((1, 2), (held.FencingToken.Epoch, next.FencingToken.Epoch));
    }

    [Fact]
    public async Task A_client_injects_the_remote_store_and_log()
    {
        IHost[] apps = await FoundAsync();
        IHost remote = Build($"Endpoints={Address(1).Authority},{Address(2)}", (services, section) =>
        {
            // snippet: client
            services.AddReplicationClient(section).AddKeyValueStore("orders").AddReplicatedLog("events");
            // end
        });
        await remote.StartAsync();

        await Store(remote).PutStringAsync("a", "1");
        long position = await remote.Services.GetRequiredService<IReplicatedLog>().AppendJsonAsync(7);

        Assert.Equal("1", await Store(apps[2]).GetStringAsync("a"));
        IReplicatedLog log = apps[2].Services.GetRequiredService<IReplicatedLog>();
        Assert.Equal(7, (await log.ReadAsync(position).SingleAsync()).ReadJson<int>());
        Assert.Equal(7, (await log.SubscribeAsync(position).FirstAsync()).ReadJson<int>());
    }
}
