using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Replication.Federation;
using static Replication.AspNetCore.Tests.Kinds.Feature;

namespace Replication.AspNetCore.Tests.Kinds;

/// <summary>The rows for everything but collections.</summary>
internal static class HelperFeatures
{
    public const string InEachCluster = "In each cluster";

    /// <summary>Gets ids that fall into every partition.</summary>
    public static string[] Ids { get; } = [.. "abcdefghijkl".Select(letter => $"{letter}")];

    public static Feature[] All { get; } =
    [
        new("[Queues](queues.md)",
            at => at.Services.AddJsonQueue<string>("shop", $"work-{at.Id}").AddHandler<Worker>(),
            QueuesAsync) { IsHosted = true },
        new("[Singleton jobs](jobs.md)", at => at.Services.AddSingletonJob<Job>("shop", $"job-{at.Id}"),
            (here, other) => RunsAsync(here, other, "job")) { IsHosted = true },
        new("[Seeds](jobs.md#seeding)", at => at.Services.AddSeedJob<Seed>("shop", $"seed-{at.Id}"),
            SeedsAsync) { IsHosted = true },
        new("[Scheduled jobs](jobs.md#scheduled-jobs)",
            at => at.Services.AddScheduledJob<Tick>("shop", $"tick-{at.Id}", "@every_second"),
            (here, other) => RunsAsync(here, other, "tick")) { IsHosted = true },
        new("[Locks](locks.md)", _ => { }, LocksAsync),
        new("[Distributed cache](distributed-cache.md)",
            at => at.Services.AddKeyValueCache("shop", $"app/{at.Id}/cache/"), CachesAsync),
        new("[Dynamic settings](dynamic-settings.md)",
            at => at.Builder.AddKeyValueConfiguration($"app/{at.Id}/config/", "shop"),
            ReloadsAsync),
        new("[Data Protection](hosting.md#cookies-on-all-instances)",
            at => at.Services.AddDataProtection()
                .PersistKeysToReplication(at.Id == "node" ? "keys-node" : "keys", allowUnencryptedKeys: true),
            ProtectsAsync),
        new("[Session middleware](read-levels.md#sessions)", AddSessions, KeepsSessionsAsync),
        new("[Consumers](event-streams.md#consuming)", at => at.Services.AddLogConsumer<Handler>("events", at.Id),
            ConsumesAsync) { IsAboutLog = true, IsHosted = true },
        new("A source of a [federation](federation.md)", _ => { }, FederatesAsync),
    ];

    public static Service WriterOf(Service here, Service other) => here.Site.IsCopy ? other : here;

    private static async Task<string> RunsAsync(Service here, Service other, string what)
    {
        if (here.Site.Kind == StoreKind.ActiveActive)
        {
            await Task.WhenAll(here.SeenAsync(what), other.SeenAsync(what));
            return InEachCluster;
        }

        await UntilAsync(what, () => here.Seen.Concat(other.Seen).Contains(what));
        Assert.Single(here.Seen.Concat(other.Seen), what);
        Assert.False(here.Site.IsCopy && here.Seen.Contains(what));
        return here.Site.IsCopy ? OnPrimary : Works;
    }

    private static async Task<string> QueuesAsync(Service here, Service other)
    {
        // A second instance in the same cluster has registered nothing.
        Service[] senders = here.Site.Kind == StoreKind.ActiveActive ? [here, other] : [WriterOf(here, other)];
        await Task.WhenAll(senders.SelectMany(
            at => Ids.Select(id => at.Get<JsonQueue<string>>().EnqueueAsync(id, id))));
        await Task.WhenAll(senders.Select(at => at.SeenAsync("messages")));
        return await RunsAsync(here, other, "messages");
    }

    private static async Task<string> SeedsAsync(Service here, Service other)
    {
        await UntilAsync(async () =>
            await WriterOf(here, other).Shop.GetStringAsync($"_seeded/seed-{here.Id}") != null);
        return await RunsAsync(here, other, "seed");
    }

    private static async Task<string> LocksAsync(Service here, Service other)
    {
        if (here.Site.Kind == StoreKind.Federated)
        {
            return await RefusedCallAsync(() => here.Shop.TryAcquireLockAsync(here.Id), "gateway");
        }

        LockHandle? held = null;
        Service holder = await WriteAsync(here, other, async at => held = await at.Shop.TryAcquireLockAsync(at.Id));
        await using LockHandle first = held!;
        await using LockHandle? second = await other.Shop.TryAcquireLockAsync(here.Id);
        Assert.NotNull(first);
        Assert.Equal(here.Site.Kind == StoreKind.ActiveActive, second is not null);
        return second is not null ? InEachCluster : holder == here ? Works : OnPrimary;
    }

    private static Task<string> CachesAsync(Service here, Service other)
    {
        DistributedCacheEntryOptions sliding = new() { SlidingExpiration = Waiting.Hour };
        return WriteAndReadAsync(
            here, other,
            async at =>
            {
                await Task.WhenAll(Ids.Select(id => at.Get<IDistributedCache>().SetStringAsync(id, id, sliding)));
                await at.Get<IDistributedCache>().RemoveAsync(Ids[0]);
            },
            async () => (await Task.WhenAll(Ids.Select(id => here.Get<IDistributedCache>().GetStringAsync(id))))
                .SequenceEqual([null, .. Ids[1..]]));
    }

    private static async Task<string> ReloadsAsync(Service here, Service other)
    {
        foreach (string value in (string[])["1", "2"])
        {
            await Task.WhenAll(Ids.Select(id => other.Shop.PutStringAsync($"app/{here.Id}/config/{id}", value)));
            await UntilAsync(() => Array.TrueForAll(Ids, id => here.App.Configuration[id] == value));
        }

        return Works;
    }

    private static async Task<string> ProtectsAsync(Service here, Service other)
    {
        // The framework blocks while it loads keys, and a copy gets them a little later.
        string cookie = await Task.Run(() => Protector(other).Protect("ada"));
        await PassesAsync(() => Task.Run(() => Assert.Equal("ada", Protector(here).Unprotect(cookie))));
        await Task.Run(() => Assert.Equal("bob", Protector(other).Unprotect(Protector(here).Protect("bob"))));
        return Works;

        static IDataProtector Protector(Service at) => at.App.Services.GetDataProtector("cookie");
    }

    private static void AddSessions(Service at)
    {
        at.Services.AddReplicationSessions();
        at.Routes = app =>
        {
            app.UseReplicationSessions();
            app.MapGet("/put/{id}", (string id) => at.Shop.PutStringAsync($"app/{at.Id}/session/{id}", id));
            app.MapGet("/get/{id}", async (string id) =>
                await at.Shop.GetAsync($"app/{at.Id}/session/{id}") is var read ? $"{read.Level} {read.Found}" : "");
        };
    }

    private static async Task<string> KeepsSessionsAsync(Service here, Service other)
    {
        using HttpClient browser = new();
        foreach (string id in Ids)
        {
            await browser.GetStringAsync($"{WriterOf(here, other).App.Urls.Single()}/put/{id}");
            Assert.Equal("Session True", await browser.GetStringAsync($"{here.App.Urls.Single()}/get/{id}"));
        }

        // Without the cookies, a read of the site's only node would pass too.
        using HttpResponseMessage last = await browser.GetAsync($"{here.App.Urls.Single()}/get/{Ids[0]}");
        SessionToken token = SessionToken.Parse(last.Headers.GetValues("Replication-Session").Single());
        Assert.Equal(here.Shop.Partitions.Count, token.Positions.Length);
        return here.Site.IsCopy ? Reads : Works;
    }

    private static async Task<string> ConsumesAsync(Service here, Service other)
    {
        string[] records = Array.ConvertAll(Ids, id => $"{here.Id}-{id}");
        Service writer = await WriteAsync(
            here, other, at => Task.WhenAll(records.Select(text => at.LogOf("events").AppendStringAsync(text, text))));
        await UntilAsync(() => !records.Except(here.Seen.Concat(other.Seen)).Any());
        Assert.False(here.Site.IsCopy && records.Intersect(here.Seen).Any());
        return writer == here ? Works : OnPrimary;
    }

    private static async Task<string> FederatesAsync(Service here, Service other)
    {
        string prefix = $"app/{here.Id}/mounted/";
        await Task.WhenAll(Ids.Select(id => other.Shop.PutStringAsync(prefix + id, id)));
        PartitionedStore shop = here.Shop;
        await using FederatedReader reader = new(options =>
        {
            StoreSource source = shop.IsOrdinary ? StoreSource.Primary(shop.Partitions[0]) : StoreSource.Primary(shop);
            options.AddSource("shop", source).Timeout = Patience;
            MountOptions mount = options.Mount("shop/", "shop");
            (mount.SourcePrefix, mount.Consistency) = (prefix, ReadConsistency.ConsistentPrefix);
        });
        RangeQuery all = new(KeyRange.Prefix("shop/")) { Limit = 5 };
        await UntilAsync(async () => (await reader.ScanPagesAsync(all)
            .SelectMany(page => page.Items).Select(item => item.ValueAsString()).ToArrayAsync()).SequenceEqual(Ids));
        Assert.Equal("c", await reader.AsReader().GetStringAsync("shop/c"));
        return Works;
    }

    private sealed class Worker(ConcurrentQueue<string> seen) : IQueueHandler<string>
    {
        public ValueTask HandleAsync(QueueMessage<string> message, CancellationToken cancellationToken)
        {
            lock (seen)
            {
                seen.Enqueue($"message {message.Value}");
                if (!seen.Contains("messages") && Ids.All(id => seen.Contains($"message {id}")))
                {
                    seen.Enqueue("messages");
                }
            }

            return default;
        }
    }

    private sealed class Job(ConcurrentQueue<string> seen) : ISingletonJob
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            seen.Enqueue("job");
            return Task.CompletedTask;
        }
    }

    private sealed class Seed(ConcurrentQueue<string> seen) : ISingletonJob
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            seen.Enqueue("seed");
            return Task.CompletedTask;
        }
    }

    private sealed class Tick(ConcurrentQueue<string> seen) : IScheduledJob
    {
        // No other occurrence starts while this one runs.
        public Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken)
        {
            seen.Enqueue("tick");
            return Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }

    private sealed class Handler(ConcurrentQueue<string> seen) : ILogHandler
    {
        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
        {
            seen.Enqueue(record.ReadString());
            return default;
        }
    }
}
