using System.Security.Cryptography;
using System.Threading.Channels;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Geo;

namespace Replication.AspNetCore.Tests;

/// <summary>One program runs in two regions, and the second one's groups become standbys.</summary>
[Trait("Size", "Large")]
public sealed class StandbyServiceTests : Applications
{
    private const int East = 1;
    private const int West = 2;
    private const string Keys = "data-protection-keys";

    private static readonly DistributedCacheEntryOptions Sliding = new() { SlidingExpiration = Waiting.Hour };

    private readonly Channel<string> _seen = Channel.CreateUnbounded<string>();

    [Fact]
    public async Task A_service_with_an_outbox_gets_a_standby_and_works_there_after_a_switchover()
    {
        IHost[] sites = await StartBothAsync(services => services
            .AddJsonCollection<Order>("orders", "orders/", outbox: "events")
            .AddLogConsumer<Mailer>("events", "mailer"));
        await UntilAsync(async () => await Store(sites[1]).CountAsync("_locks/") == 1);

        await LinkAsync("orders");
        await LinkAsync("events");
        await PlaceAsync(sites[0], "1");
        Assert.Equal("site1 mailed 1", await NextAsync());
        using ReplicationClient west = Client(West);
        await UntilAsync(async () => await Store(sites[0]).CountAsync("_outbox/") == 0);
        await UntilAsync(async () => (await sites[0].Services.GetRequiredService<IReplicatedLog>().GetInfoAsync())
            .Consumers is [{ Lag: 0 }]);

        Assert.Equal(0, _seen.Reader.Count);

        // A relay that stops releases its lock, so the test need not wait for the lease.
        await Task.WhenAll(sites[0].Services.GetServices<IHostedService>().OfType<BackgroundService>()
            .Select(service => service.StopAsync(default)));
        await west.Links("orders").SwitchoverAsync("dr");
        await west.Links("events").SwitchoverAsync("dr");
        await PlaceAsync(sites[1], "2");

        Assert.Equal("site2 mailed 2", await NextAsync());
        Assert.Empty((await west.Links("orders").GetStatusAsync()).Reports);
    }

    [Fact]
    public async Task A_link_drops_locks_elections_seed_marks_and_cache_entries()
    {
        IHost[] sites = await StartBothAsync(services => services.AddKeyValueCache());
        IKeyValueStore west = Store(sites[1]);
        await Store(sites[0]).PutAsync("orders/1", "tea");
        await west.AcquireLockAsync("report");
        await west.CampaignAsync("boss", "west");
        await west.PutAsync("_seeded/Seeder", "1");
        await Cache(sites[1]).SetAsync("small", []);
        await Cache(sites[1]).SetAsync("large", new byte[200_000], Sliding);

        await LinkAsync("orders");

        Assert.Equal(
            ["orders/1"],
            await west.EnumerateAsync(new RangeQuery(KeyRange.Prefix("")), ReadConsistency.ConsistentPrefix)
                .Select(item => item.KeyAsString()).ToArrayAsync());
    }

    [Fact]
    public async Task A_link_refuses_any_other_key_even_under_the_prefixes_of_the_library()
    {
        IKeyValueStore west = Store((await StartBothAsync(_ => { }))[1]);
        await using LockHandle held = await west.AcquireLockAsync("report");

        foreach (string key in new[] { "_cache/own", "_locks/own", "_elections/own", "_outbox/events/1", "z", "_" })
        {
            await west.PutAsync(key, """{"item":"a long name"}""");
            LinkException error = await Assert.ThrowsAsync<LinkException>(() => LinkAsync("orders"));
            Assert.Equal(LinkError.NotEmpty, error.Error);
            Assert.NotNull(await west.GetStringAsync(key));
            await west.DeleteAsync(key);
        }
    }

    [Fact]
    public async Task A_standby_is_ready_before_and_after_a_seed_and_runs_it_only_as_the_primary()
    {
        IHost[] sites = await StartBothAsync(_ => { });
        await LinkAsync("orders");

        // The deploy reaches the standby first.
        await StopAsync(sites[1]);
        IHost west = await StartSiteAsync(West, services => services.AddSeedJob<Seeder>(null, "Seeder"));
        await ReadyAsync(west);
        Assert.Equal(0, _seen.Reader.Count);

        await Node(west).Host.Links("orders").SwitchoverAsync("dr");
        Assert.Equal("site2 seeds", await NextAsync());
        Assert.False(await IsAsync(west, "ready"));
        await Store(west).PutAsync("proceed", "");
        await ReadyAsync(west);

        await StopAsync(sites[0]);
        IHost east = await StartSiteAsync(East, services => services.AddSeedJob<Seeder>(null, "Seeder"));
        await ReadyAsync(east);
        await Node(east).Host.Links("orders").SwitchoverAsync("dr");
        Assert.True(await IsAsync(east, "ready"));
        Assert.Equal(0, _seen.Reader.Count);
    }

    [Fact]
    public async Task A_standby_loads_and_follows_settings()
    {
        IHost[] sites = await StartBothAsync(_ => { });
        await Store(sites[0]).PutAsync("config/Currency", "EUR");
        using ReplicationClient client = Client(West);
        using ConfigurationManager before = new();
        before.AddKeyValueStore(Store(sites[1]), "config/");
        await LinkAsync("orders");

        using ConfigurationManager after = new();
        after.AddKeyValueStore(client.KeyValueStore("orders"), "config/");

        Assert.Equal("EUR", after["Currency"]);
        await UntilAsync(() => before["Currency"] == "EUR");
        await Store(sites[0]).PutAsync("config/Currency", "CHF");
        await UntilAsync(() => (before["Currency"], after["Currency"]) == ("CHF", "CHF"));
    }

    [Fact]
    public async Task A_standby_reads_the_cache_without_its_primary_and_refuses_to_write_it()
    {
        IHost[] sites = await StartBothAsync(services => services.AddKeyValueCache());
        await Cache(sites[0]).SetStringAsync("cart", "tea", Sliding);
        await LinkAsync("orders");
        await StopAsync(sites[0]);

        Assert.Equal("tea", await Cache(sites[1]).GetStringAsync("cart"));
        Assert.Null(await Cache(sites[1]).GetStringAsync("other"));
        await Assert.ThrowsAsync<NotPrimaryException>(() => Cache(sites[1]).SetStringAsync("cart", "milk"));
    }

    [Fact]
    public async Task A_running_standby_replaces_its_own_cookie_keys_with_those_of_the_primary()
    {
        IHost[] sites = await StartBothAsync(AddCookies);
        byte[] cookie = Protector(sites[0]).Protect([1]);
        Assert.Throws<CryptographicException>(() => Protector(sites[0]).Unprotect(Protector(sites[1]).Protect([2])));
        Assert.Equal(LinkError.NotEmpty, (await Assert.ThrowsAsync<LinkException>(() => LinkAsync(Keys))).Error);

        await LinkAsync(Keys, discards: true);

        // An unknown key would make a young process read the keys by itself, so the test waits on what it issues.
        await UntilAsync(() => KeyOf(Protector(sites[1]).Protect([2])) == KeyOf(cookie));
        Assert.Equal([1], Protector(sites[1]).Unprotect(cookie));
    }

    [Fact]
    public async Task A_standby_refuses_revoked_cookies_before_the_primary_has_a_new_key_and_then_uses_that()
    {
        IHost[] sites = await Task.WhenAll(
            StartSiteAsync(East, services => services.AddDataProtection()
                .PersistKeysToReplication(allowUnencryptedKeys: true).DisableAutomaticKeyGeneration()),
            StartSiteAsync(West, AddCookies));
        await ReadyAsync(sites);
        IKeyManager keys = sites[0].Services.GetRequiredService<IKeyManager>();
        IKey first = keys.CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(90));
        await LinkAsync(Keys, discards: true);
        await UntilAsync(() => KeyOf(Protector(sites[1]).Protect([1])) == first.KeyId);
        byte[] cookie = Protector(sites[1]).Protect([1]);

        keys.RevokeAllKeys(DateTimeOffset.UtcNow);

        await UntilAsync(() => Record.Exception(() => Protector(sites[1]).Unprotect(cookie)) is CryptographicException);
        IKey second = keys.CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(90));
        await UntilAsync(() => KeyOf(Protector(sites[1]).Protect([1])) == second.KeyId);
    }

    [Fact]
    public async Task A_standby_leaves_the_rotation_of_cookie_keys_to_the_primary()
    {
        // The primary must not rotate by itself here, and the standby may have made a key before the link.
        IHost[] sites = await Task.WhenAll(
            StartSiteAsync(East, services => services.AddDataProtection()
                .PersistKeysToReplication(allowUnencryptedKeys: true).DisableAutomaticKeyGeneration()),
            StartSiteAsync(West, AddCookies));
        await ReadyAsync(sites);
        DateTimeOffset now = DateTimeOffset.UtcNow;
        IKey due = sites[0].Services.GetRequiredService<IKeyManager>().CreateNewKey(now.AddDays(-89), now.AddDays(1));
        await LinkAsync(Keys, discards: true);

        await UntilAsync(() => KeyOf(Protector(sites[1]).Protect([1])) == due.KeyId);
        IKeyManager keys = sites[1].Services.GetRequiredService<IKeyManager>();
        Assert.Single(keys.GetAllKeys());
        Assert.Throws<NotPrimaryException>(() => keys.CreateNewKey(now, now.AddDays(90)));
        Assert.Throws<NotPrimaryException>(() => keys.RevokeKey(due.KeyId));
    }

    [Fact]
    public async Task A_lock_on_a_store_that_has_become_a_standby_is_given_up_at_once()
    {
        IHost[] sites = await StartBothAsync(_ => { });
        await LinkAsync("orders");
        CountingStore east = new(Store(sites[0]));
        LockHandle held = await east.AcquireLockAsync("report", Waiting.Hour);
        await Node(sites[1]).Host.Links("orders").SwitchoverAsync("dr");
        await UntilAsync(async () => await Node(sites[0]).Host.Links("orders").GetStatusAsync()
            is { Role: GeoRole.Standby });

        Assert.False(await held.ReleaseAsync());
        Assert.Equal(1, east.Revokes);
        Assert.Null(await Store(sites[1]).TryAcquireLockAsync("report"));
    }

    private static void AddCookies(IServiceCollection services) =>
        services.AddDataProtection().PersistKeysToReplication(allowUnencryptedKeys: true);

    private static IDistributedCache Cache(IHost app) => app.Services.GetRequiredService<IDistributedCache>();

    private static IDataProtector Protector(IHost app) => app.Services.GetDataProtector("cookie");

    // A payload starts with four magic bytes and the id of its key.
    private static Guid KeyOf(byte[] payload) => new(payload.AsSpan(4, 16));

    private static async Task PlaceAsync(IHost app, string id) =>
        await app.Services.GetRequiredService<JsonCollection<Order>>()
            .AddAsync(id, new Order(id), [OutboxEvent.Create("placed", new Order(id))]);

    private Task<string> NextAsync() => _seen.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private async Task LinkAsync(string group, bool discards = false)
    {
        using ReplicationClient west = Client(West);
        await west.Links(group).CreateAsync(new("dr", new([Address(East)])) { DiscardDivergentWrites = discards });
        await UntilAsync(async () =>
            await west.Links(group).GetStatusAsync() is { Role: GeoRole.Standby, IsSeeding: false });
    }

    private async Task<IHost[]> StartBothAsync(Action<IServiceCollection> add)
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(East, add), StartSiteAsync(West, add));
        await ReadyAsync(sites);
        return sites;
    }

    private async Task<IHost> StartSiteAsync(int site, Action<IServiceCollection> add)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1",
            (services, section) => add(services.AddSingleton(new Site($"site{site}", _seen.Writer))
                .AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events").Services));
        await node.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        return node;
    }

    private sealed record Order(string Id);

    private sealed record Site(string Name, ChannelWriter<string> Seen);

    private sealed class CountingStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public int Revokes { get; private set; }

        public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken)
        {
            Revokes += request is StoreRequest.RevokeLease ? 1 : 0;
            return base.ExecuteAsync(request, cancellationToken);
        }
    }

    private sealed class Mailer(Site site) : ILogHandler
    {
        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken) =>
            site.Seen.WriteAsync($"{site.Name} mailed {record.ReadJson<Order>()!.Id}", cancellationToken);
    }

    private sealed class Seeder(Site site, IKeyValueStore store) : ISingletonJob
    {
        public async Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            await site.Seen.WriteAsync($"{site.Name} seeds", cancellationToken);
            await UntilAsync(async () => await store.CountAsync("proceed", default, cancellationToken) == 1);
        }
    }
}
