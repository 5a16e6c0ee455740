using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Federation;
using Replication.Geo;
using Replication.Hosting;
using Replication.Middleware;
using Replication.Stores;

namespace Replication.AspNetCore.Tests.Kinds;

[Trait("Size", "Large")]
public sealed class PartitionedServiceTests : Applications
{
    private readonly ConcurrentQueue<string> _seen = [];

    [Fact]
    public async Task Three_instances_create_what_they_declare_and_one_runs_a_job_that_guards_its_tag()
    {
        IHost[] nodes =
        [
            .. Enumerable.Range(1, 3).Select(node => Build(SettingsOf(node), (services, section) =>
            {
                // snippet: declare
                services.AddReplicationNode(section)
                    .AddPartitionedStore("shop", partitions: 12)
                    .AddPartitionedLog("events", partitions: 4);
                services.AddSingletonJob<Reporter>("shop", name: "{report}");
                // end
                services.AddSingleton(_seen);
            })),
        ];
        await Task.WhenAll(nodes.Select(node => node.StartAsync()));
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();

        await ReadyAsync(nodes);

        Assert.Equal(
            [("events", 4, 3), ("shop", 12, 3)],
            (await client.ListStoresAsync()).Select(store => (store.Name, store.Partitions ?? 0, store.Replicas ?? 0)));
        await nodes[0].Services.GetRequiredService<PartitionedLog>().AppendStringAsync("order-7", "paid");
        await UntilAsync(async () => await Shop(nodes[2]).GetStringAsync("{report}/latest") == "done");
    }

    [Fact]
    public async Task The_first_call_waits_for_the_creation_and_a_federation_reads_all_partitions_as_one_source()
    {
        IHost app = Build("Host:ReadTimeout=00:00:30", (services, section) => services.AddReplicationNode(section)
            .AddPartitionedStore("shop", 8).Services.UseInMemoryReplicationNode());
        app.Services.GetRequiredService<StartCheckService>().StartWait = TimeSpan.Zero;
        await app.StartAsync();

        // One tag makes a partition need more than its share of a page.
        string[] keys = [.. Enumerable.Range(10, 60).Select(number => number < 40 ? $"{number}" : $"{{t}}{number}")];
        await Task.WhenAll(keys.Select(key => Shop(app).PutStringAsync(key, key)));
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("shop", StoreSource.Primary(Shop(app))).Timeout = Patience;
            options.Mount("", "shop");
        });

        foreach (bool reverse in (bool[])[false, true])
        {
            List<FederatedPage> pages =
                await reader.ScanPagesAsync(new(KeyRange.All) { Limit = 16, Reverse = reverse }).ToListAsync();
            Assert.Equal(
                reverse ? keys.AsEnumerable().Reverse() : keys,
                pages.SelectMany(page => page.Items).Select(item => item.ValueAsString()));
            Assert.All(pages.SelectMany(page => page.Coverage), entry =>
                Assert.Equal((ReadLevel.Linearizable, 0), (entry.Level, entry.Position.Revision)));
        }

        await Assert.ThrowsAsync<FederatedReadException>(
            () => reader.GetAsync("10", new(ReadConsistency.Snapshot(1))).AsTask());
    }

    [Fact]
    public async Task Another_layout_fails_the_start_and_names_the_right_one()
    {
        IHost first = await FoundShopAsync();
        await Node(first).Host.CreateStoreAsync("plain");

        string ofClient = await RefusalOfAsync(Worker(client => client
            .AddPartitionedStore("shop", 8).AddPartitionedStore("events", 4).AddPartitionedStore("plain", 4)));
        Assert.Contains("'events' is a log", await RefusalOfAsync(Worker(client => client.Services
            .AddJsonCollection<int>("events", "n/", partitioned: true).AddSingletonJob<Job>("events", "Job"))));
        await Node(first).Host.CreateStoreAsync("mail", GroupKind.ReplicatedLog);
        await StopAsync(first);
        Assert.Contains("'mail' is a log", await RefusalOfAsync(
            Embedded(node => node.AddCatalogStore("mail").Services.AddSingletonJob<Job>(null, "Job"))));
        string ofNode = await RefusalOfAsync(Embedded(node => node
            .AddPartitionedStore("shop", 8).AddPartitionedStore("events", 4).AddPartitionedStore("plain", 4)));

        Assert.Equal(ofClient, ofNode);
        Assert.All(
            ["AddPartitionedStore(\"shop\", 4)", "AddPartitionedLog(\"events\", 4)", "AddKeyValueStore(\"plain\")"],
            advice => Assert.Contains(advice, ofNode));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Helpers_find_the_partitions_of_a_name_that_was_registered_without_them(bool isEmbedded)
    {
        IHost first = await FoundShopAsync();
        await (await Node(first).Host.OpenPartitionedLogAsync("events")).AppendStringAsync("key", "record");
        await (isEmbedded ? StopAsync(first) : Task.CompletedTask);
        IHost app = isEmbedded
            ? Embedded(node => AddHelpers(node.AddKeyValueStore("shop").AddReplicatedLog("events").Services))
            : Worker(client => AddHelpers(client.AddKeyValueStore("shop").AddReplicatedLog("events").Services));

        await app.StartAsync();

        await UntilAsync(() => _seen.Order().SequenceEqual(["job", "job", "record"]), () => string.Join(' ', _seen));
        IDistributedCache cache = app.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("k", "v", new DistributedCacheEntryOptions { SlidingExpiration = Waiting.Hour });
        Assert.Equal("v", await cache.GetStringAsync("k"));

        static void AddHelpers(IServiceCollection services) =>
            services.AddSingletonJob<Job>(null, "Job").AddSeedJob<Job>(null, "seed")
                .AddLogConsumer<Job>(null, "Job").AddKeyValueCache();
    }

    [Fact]
    public async Task A_collection_that_ignores_its_partitions_fails_the_start_with_advice_that_works()
    {
        await StopAsync(await FoundShopAsync());

        string refusal = await RefusalOfAsync(Embedded(node => node.AddKeyValueStore("shop").AddReplicatedLog("events")
            .Services.AddJsonCollection<int>("shop", "n/", "events")));
        IHost app = Embedded(node => node.AddPartitionedStore("shop", 4).AddPartitionedLog("events", 4)
            .Services.AddJsonCollection<int>("shop", "n/", "events"));
        await app.StartAsync();

        Assert.Contains("AddPartitionedStore(\"shop\", 4)", refusal);
        Assert.Contains("AddPartitionedLog(\"events\", 4)", refusal);
        await app.Services.GetRequiredService<JsonCollection<int>>().AddAsync("a", 1, [OutboxEvent.Create("new", 1)]);
        PartitionedRecord sent = await app.Services.GetRequiredService<PartitionedLog>().SubscribeAsync().FirstAsync()
            .AsTask().WaitAsync(Patience);
        Assert.Equal("n/a", sent.Record.Headers[PartitionedLog.KeyHeader]);
        Assert.Equal("1", await Shop(app).GetStringAsync("n/a"));
    }

    [Fact]
    public async Task A_job_delays_readiness_until_its_partitions_exist_unless_earlier_releases_were_ready()
    {
        IHost catalog = Embedded(node => node.AddCatalogStore("shop").Services.AddSingletonJob<Job>(null, "Job"));
        await ReadyAsync(await FoundAsync(catalog));
        await StopAsync(catalog);
        IHost app = Embedded(node => node.Services
            .AddJsonCollection<int>("shop", "n/", partitioned: true).AddSingletonJob<Job>("shop", "Job"));
        await app.StartAsync();

        await UntilAsync(Node(app).IsReadyAsync);
        Assert.False(await IsAsync(app, "ready"));
        await Node(app).Host.CreateStoreAsync("shop", GroupKind.KeyValueStore, new StoreLayout { Partitions = 4 });

        await ReadyAsync(app);
        await UntilAsync(() => _seen.Contains("job"));
    }

    [Fact]
    public async Task A_cluster_that_keeps_the_formats_of_the_previous_release_creates_what_is_declared()
    {
        await FoundAsync(Embedded(node => node.AddPartitionedStore("shop", 2).Services.AddSingletonJob<Job>(null, "Job")
            .Configure<ReplicationNodeOptions>(options => options.Host.HoldUpgrade = true)));

        await UntilAsync(() => _seen.Contains("job"));
    }

    [Fact]
    public async Task A_declaration_does_not_bring_back_a_deleted_store()
    {
        IHost first = await FoundShopAsync();
        await Node(first).Host.DeleteStoreAsync("shop");
        await StopAsync(first);
        IHost app = Embedded(node => node.AddPartitionedStore("shop", 4));

        await app.StartAsync();

        await UntilAsync(Node(app).IsReadyAsync);
        Assert.Contains(
            "deleted", await app.Services.GetRequiredService<StartCheckService>().FindProblemAsync(default));
        Assert.False(await IsAsync(app, "ready"));
        Assert.DoesNotContain(await Node(app).Host.ListStoresAsync(), store => store.Name == "shop");
    }

    [Fact]
    public async Task A_job_whose_lock_would_merge_is_refused_and_a_late_refusal_holds_back_readiness()
    {
        IHost first = await FoundAsync(Embedded(node => node.AddKeyValueStore("shop")));
        IHost peer = Embedded(node => node.AddKeyValueStore("shop"), site: 2);
        await ReadyAsync(first, await FoundAsync(peer, site: 2));
        await Node(first).Host.Links("shop")
            .CreateActiveActiveAsync(new("global", new([Address(2)]), [new("", MergeType.Register)]));
        await StopAsync(first);
        using LoggedEvents log = new();
        void AddJob(ReplicationNodeBuilder node) =>
            node.AddKeyValueStore("shop").Services.AddSingleton<ILoggerProvider>(log).AddSingletonJob<Job>(null, "Job");

        Assert.Contains("Job 'Job' needs conditions or leases under '_locks/", await RefusalOfAsync(Embedded(AddJob)));

        // As if the cluster had not responded in time.
        IHost app = Embedded(AddJob);
        StartCheckService checks = app.Services.GetRequiredService<StartCheckService>();
        await checks.StartingAsync(default);
        await app.Services.GetServices<IHostedService>().OfType<Lifetime.NodeLifetime>().Single()
            .StartingAsync(default);
        await UntilAsync(Node(app).IsReadyAsync);
        Assert.False(await IsAsync(app, "ready"));
        await UntilAsync(() => log.With(4040).Length == 1);
        await Node(app).Host.Links("shop").DeleteAsync("global");
        await ReadyAsync(app);
    }

    [Fact]
    public void Tokens_that_cover_too_many_partitions_together_give_a_session_that_reads_linearizably()
    {
        DefaultHttpContext http = new();
        http.Request.Headers["Replication-Session"] = $"{TokenOf(1)},{TokenOf(21)}";

        Assert.True(new StoreSession(new SessionCarrier(new()).Read(http.Request)).IsFull);

        static SessionToken TokenOf(int first) => Enumerable.Range(first, 20)
            .Aggregate(SessionToken.Empty, (token, store) => token.Merge(SessionToken.At(new(store, 1, 1, default))));
    }

    [Theory]
    [InlineData("shop", 0)]
    [InlineData("shop", 1025)]
    [InlineData("shop#1/2", 2)]
    public void A_bad_declaration_is_refused(string name, int partitions) => Assert.Throws<ArgumentException>(() =>
        new ServiceCollection().AddReplicationNode(new ConfigurationManager()).AddPartitionedStore(name, partitions));

    private static PartitionedStore Shop(IHost app) => app.Services.GetRequiredService<PartitionedStore>();

    private static async Task<string> RefusalOfAsync(IHost app)
    {
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => app.StartAsync());
        await StopAsync(app);
        return error.Message;
    }

    private static IHost Patient(IHost app)
    {
        app.Services.GetService<StartCheckService>()?.StartWait = Patience;
        return app;
    }

    private IHost Embedded(Action<ReplicationNodeBuilder> add, int site = 1) => Patient(Build(
        $"ClusterName=site{site} NodeId=1 Members:1={Address(site)} DataDirectory=data{site} "
        + "Transport:StopGrace=00:00:00.1 Host:ReadTimeout=00:00:30",
        (services, section) => add(services.AddSingleton(_seen).AddReplicationNode(section))));

    private IHost Worker(Action<ReplicationClientBuilder> add) => Patient(Build(
        $"Endpoints={Address(1)}",
        (services, section) => add(services.AddSingleton(_seen).AddReplicationClient(section))));

    private async Task<IHost> FoundAsync(IHost app, int site = 1)
    {
        await app.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        await ReadyAsync(app);
        return app;
    }

    private Task<IHost> FoundShopAsync() =>
        FoundAsync(Embedded(node => node.AddPartitionedStore("shop", 4).AddPartitionedLog("events", 4)));

    private sealed class Job(ConcurrentQueue<string> seen) : ISingletonJob, ILogHandler
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            seen.Enqueue("job");
            return Task.CompletedTask;
        }

        public ValueTask HandleAsync(LogRecord record, CancellationToken cancellationToken)
        {
            seen.Enqueue(record.ReadString());
            return default;
        }
    }

    private sealed class Reporter(PartitionedStore shop) : ISingletonJob
    {
        public async Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            var save = new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put("{report}/latest", "done"));
            (await shop.CommitAsync(save, default, cancellationToken)).EnsureCommitted();
        }
    }
}
