using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Geo;

namespace Replication.AspNetCore.Tests.Collections;

/// <summary>Services that declare indexes.</summary>
[Trait("Size", "Large")]
public sealed class IndexHostingTests : Applications
{
    [Fact]
    public async Task A_first_start_works_at_once_and_a_drop_is_logged_instead_of_undone()
    {
        IHost app = await StartSiteAsync(1, Unique);
        JsonCollection<User> users = UsersOf(app);

        Assert.True((await users.AddAsync("1", new("ann@example.com"))).Succeeded);
        Assert.Equal("email", (await users.AddAsync("2", new("Ann@example.com"))).IndexName);
        await UntilAsync(() => LogOf(app).With(3811).Length == 1);
        Assert.DoesNotContain(LogOf(app).Problems, problem => problem.Id is >= 3810 and <= 3814);

        await Store(app).DropIndexAsync(users.Index("email").Definition);
        users.View.Indexes!.Waits.Limit = TimeSpan.Zero;
        await PassesAsync(() => NotReadyAsync("was dropped", () => users.Index("email").GetAsync(["ann@example.com"])));
        await NotReadyAsync("was dropped", () => users.AddAsync("2", new("ann@example.com")));
        await UntilAsync(() => LogOf(app).With(3813).Length == 1);
        Assert.Empty((await Store(app).ListIndexesAsync()).Indexes);
    }

    [Fact]
    public async Task Two_deploys_with_different_definitions_each_keep_their_index()
    {
        IHost old = await StartSiteAsync(1, node => Users(node).HasIndex<User>("email", u => u.Email));
        IHost next = await StartClientAsync(client => client.AddKeyValueStore("orders").Services
            .AddJsonCollection<User>("orders", "users/").HasIndex("email", (User u) => u.Email, ignoreCase: true));
        await UsersOf(next).AddAsync("1", new("Ann"));

        Assert.Single((await UsersOf(next).Index("email").GetPageAsync(["ann"])).Items);
        Assert.Empty((await UsersOf(old).Index("email").GetPageAsync(["ann"])).Items);
        Assert.Equal(2, (await Store(old).ListIndexesAsync()).Indexes.Count);
    }

    [Fact]
    public async Task A_held_upgrade_blocks_only_what_needs_the_index()
    {
        IHost held = await StartSiteAsync(1, Unique, "Host:HoldUpgrade=true");
        await UntilAsync(() => LogOf(held).With(5603) is [_]);
        JsonCollection<User> users = UsersOf(held);
        users.View.Indexes!.Waits.Limit = TimeSpan.Zero;
        await UntilAsync(() => LogOf(held).With(3814).Length == 1);

        await NotReadyAsync("HoldUpgrade", () => users.AddAsync("1", new("ann")));
        await NotReadyAsync("HoldUpgrade", () => users.Index("email").GetAsync(["ann"]));
        await users.WithoutIndexes().AddAsync("1", new("ann"));
        Assert.NotNull(await users.GetAsync("1"));
        Assert.True(await IsAsync(held, "ready"));

        await StopAsync(held);
        users = UsersOf(await StartSiteAsync(1, Unique));
        Assert.Equal("email", (await users.AddAsync("2", new("ann"))).IndexName);
    }

    [Fact]
    public async Task An_index_of_release_0_5_serves_and_enforces_until_its_replacement_is_ready()
    {
        IndexDefinition old =
            new("users/", "email", [new("email", IndexMemberType.String) { IgnoreCase = true }], true);
        IHost app = await StartSiteAsync(1, node => AtLevelOf05(node));
        await Store(app).CreateIndexAsync(old);
        await StopAsync(app);

        app = await StartSiteAsync(1, node => AtLevelOf05(node).Services
            .AddJsonCollection<User>("orders", "users/").HasUniqueIndex<User>("email", u => u.Email, ignoreCase: true));
        await UsersOf(app).CreateIndexesAsync();
        await UsersOf(app).AddAsync("1", new("josé"));
        await UsersOf(app).AddAsync("2", new("JOSÉ"));
        await AssertServesAsync();
        string? token = (await UsersOf(app).Index("email").GetPageAsync([], pageSize: 1)).ContinuationToken;
        await UntilAsync(() => LogOf(app).With(3815).Length == 1);
        await StopAsync(app);

        // The replacement finds the duplicate that the old index has admitted.
        app = await StartSiteAsync(1, Unique);
        await UntilAsync(() => LogOf(app).With(3812).Length == 1);
        await AssertServesAsync();
        JsonIndex<User> index = UsersOf(app).Index("email");
        Assert.Equal(["1", "2"], (await index.GetProblemsAsync()).Items.Select(item => item.Id));

        await UsersOf(app).DeleteAsync("2", "*");
        Assert.Equal("1", (await index.GetAsync(["JOSÉ"]))!.Id);
        Assert.Equal("email", (await UsersOf(app).AddAsync("2", new("JOSÉ"))).IndexName);
        Assert.Equal("1", Assert.Single((await index.GetPageAsync([], continuationToken: token)).Items).Id);
        await Store(app).DropIndexAsync(old);
        Assert.Equal("1", (await index.GetAsync(["José"]))!.Id);
        await Assert.ThrowsAsync<ArgumentException>(() => index.GetPageAsync([], continuationToken: token));

        async Task AssertServesAsync()
        {
            Assert.Equal("1", (await UsersOf(app).Index("email").GetAsync(["JOSé"]))!.Id);
            Assert.Equal("email", (await UsersOf(app).AddAsync("3", new("José"))).IndexName);
        }

        static ReplicationNodeBuilder AtLevelOf05(ReplicationNodeBuilder node)
        {
            node.Services.Configure<ReplicationNodeOptions>(options => options.Host.HoldUpgrade = true);
            return node;
        }
    }

    [Fact]
    public async Task Only_a_new_unique_index_that_is_invalid_keeps_a_starting_instance_unready()
    {
        IHost app = await StartSiteAsync(1, _ => { });
        await Store(app).PutAsync("users/1", """{"email":"ann"}""");
        await Store(app).PutAsync("users/2", """{"email":"Ann"}""");
        await Store(app).PutAsync("other/1", "broken");
        await StopAsync(app);

        app = await StartSiteAsync(
            1, node => Unique(node, "users/").AddJsonCollection<User>("orders", "other/")
                .HasIndex<User>("name", u => u.Name),
            isReady: false);
        await UntilAsync(() => LogOf(app).With(4040).Any(text => text.Contains("was never enforced")));
        Assert.False(await IsAsync(app, "ready"));

        await UsersOf(app).DeleteAsync("2", "*");
        await ReadyAsync(app);
    }

    [Fact]
    public async Task An_index_that_is_no_longer_declared_unique_says_why_it_refuses_duplicates()
    {
        IHost old = await StartSiteAsync(1, Unique);
        await UsersOf(old).AddAsync("1", new("ann"));
        IndexDefinition unique = UsersOf(old).Index("email").Definition;
        await StopAsync(old);

        IHost next = await StartSiteAsync(1, node => Users(node).HasIndex<User>("email", u => u.Email));

        var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => UsersOf(next).AddAsync("2", new("ann")));
        Assert.Equal(StoreError.UniqueViolation, error.Error);
        Assert.Contains("an earlier unique index", error.Message);
        string command = $"drop email --id {unique.Id} --store {Store(next).Name}'";
        await UntilAsync(() => LogOf(next).With(3817).Any(text => text.Contains(command)));
        await Store(next).DropIndexAsync(unique);
        Assert.True((await UsersOf(next).AddAsync("2", new("ann"))).Succeeded);
    }

    [Fact]
    public async Task A_standby_serves_lookups_and_creates_the_index_that_a_failover_has_lost()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1, Plain), StartSiteAsync(2, _ => { }));
        await Node(sites[1]).Host.Standby.CreateAsync(new(new([Address(1)])));
        await UsersOf(sites[0]).Index("name").GetPageAsync([]);
        await PassesAsync(() =>
            UsersOf(sites[0]).WithDurability(WriteDurability.GeoAcked()).UpsertAsync("1", new("ann", "Ann")));
        await StopAsync(sites[1]);

        // This handle learns that the index is enforced from a cluster whose standby never gets it.
        IKeyValueStore current = Store(sites[0]);
        JsonCollection<User> moving = new JsonCollection<User>(new MovingStore(current, () => current), "users/")
            .WithUniqueIndex("email", u => u.Email, ignoreCase: true);
        await moving.CreateIndexesAsync();
        moving.View.Indexes!.Guard!.MaxAge = Waiting.Hour;
        await moving.AddAsync("2", new("bob"));
        moving.View.Indexes.Waits.Limit = TimeSpan.Zero;
        await StopAsync(sites[0]);

        IHost standby = await StartSiteAsync(2, node => Unique(node, "other/")
            .AddJsonCollection<User>("orders", "users/").HasIndex<User>("name", u => u.Name));
        JsonPage<User> copied = await UsersOf(standby).WithConsistency(ReadConsistency.ConsistentPrefix)
            .Index("name").GetPageAsync(["Ann"]);
        Assert.Equal(("1", ReadLevel.ConsistentPrefix), (Assert.Single(copied.Items).Id, copied.Level));

        await Node(standby).Host.Standby.FailoverAsync();
        current = Store(standby);
        await NotReadyAsync("does not have index", () => moving.AddAsync("3", new("ann")));
        await NotReadyAsync("does not have index", () => moving.UpdateAsync("1", user => user));
        await UsersOf(standby, "other/").AddAsync("1", new("ann"));
        Assert.Equal("email", (await UsersOf(standby, "other/").AddAsync("2", new("ann"))).IndexName);

        static void Plain(ReplicationNodeBuilder node) => Users(node).HasIndex<User>("name", u => u.Name);
    }

    [Fact]
    public async Task A_running_service_creates_its_index_again_in_a_new_history()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1, _ => { }), StartSiteAsync(2, _ => { }));
        IKeyValueStore current = Store(sites[0]);
        IHost app = Build("", (services, _) => services
            .AddKeyedSingleton<IKeyValueStore>("orders", new MovingStore(current, () => current))
            .AddJsonCollection<User>("orders", "users/").HasUniqueIndex<User>("email", u => u.Email));
        await app.StartAsync();
        await UsersOf(app).AddAsync("1", new("ann"));

        current = Store(sites[1]);

        Assert.True((await UsersOf(app).AddAsync("2", new("ann"))).Succeeded);
        Assert.Equal("email", (await UsersOf(app).AddAsync("3", new("ann"))).IndexName);
    }

    [Fact]
    public async Task A_partitioned_store_gets_the_index_in_each_partition_and_no_unique_one()
    {
        IHost app = await StartSiteAsync(1, node => Partitioned(node).HasIndex<User>("email", u => u.Email));
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => UsersOf(app).AddAsync($"{i}", new($"{9 - i}"))));

        JsonPage<User> page = await UsersOf(app).Index("email").GetPageAsync([]);
        Assert.Equal("9876543210", string.Concat(page.Items.Select(item => item.Id)));
        await RefusedAsync("spread over the 3 partitions", StartSiteAsync(
            2, node => Partitioned(node).HasUniqueIndex<User>("email", u => u.Email)));
        await RefusedAsync("spread over the 3 partitions", StartClientAsync(client => client.Services
            .AddJsonCollection<User>("people", "users/", partitioned: true)
            .HasUniqueIndex<User>("email", u => u.Email)));
        await RefusedAsync("AddPartitionedStore", StartClientAsync(client => client.AddKeyValueStore("people").Services
            .AddJsonCollection<User>("people", "users/").HasIndex<User>("email", u => u.Email)));

        static IServiceCollection Partitioned(ReplicationNodeBuilder node) =>
            node.AddPartitionedStore("people", 3).Services.AddJsonCollection<User>("people", "users/");
    }

    [Fact]
    public async Task Active_active_keys_have_an_index_in_each_cluster_and_no_unique_one()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1, Plain), StartSiteAsync(2, _ => { }));
        using ReplicationClient client = Client(2);
        await client.Links("orders").CreateActiveActiveAsync(
            new ActiveActiveLink("global", new ClusterAddress([Address(1)]), [new("users/", MergeType.Register)]));
        await StopAsync(sites[1]);
        sites[1] = await StartSiteAsync(2, Plain);
        await UsersOf(sites[0]).UpsertAsync("1", new("ann"));

        foreach (JsonCollection<User> users in sites.Select(site => UsersOf(site).WithSession()))
        {
            await UntilAsync(async () => (await users.Index("email").GetPageAsync(["ann"])).Items.Count == 1);
        }

        await RefusedAsync("active-active", StartClientAsync(each => each.AddKeyValueStore("orders").Services
            .AddJsonCollection<User>("orders", "users/").HasUniqueIndex<User>("email", u => u.Email)));

        static void Plain(ReplicationNodeBuilder node) => Users(node).HasIndex<User>("email", u => u.Email);
    }

    [Fact]
    public void An_index_needs_its_collection() => Assert.Contains(
        "AddJsonCollection<User>",
        Assert.Throws<InvalidOperationException>(() => new ServiceCollection().HasIndex<User>("a", u => u.Email))
            .Message);

    private static IServiceCollection Users(ReplicationNodeBuilder node) =>
        node.Services.AddJsonCollection<User>("orders", "users/");

    private static void Unique(ReplicationNodeBuilder node) => Unique(node, "users/");

    private static IServiceCollection Unique(ReplicationNodeBuilder node, string prefix) => node.Services
        .AddJsonCollection<User>("orders", prefix).HasUniqueIndex<User>("email", u => u.Email, ignoreCase: true);

    private static JsonCollection<User> UsersOf(IHost app, string prefix = "users/")
    {
        var users = app.Services.GetRequiredKeyedService<JsonCollection<User>>(prefix);
        users.View.Indexes!.Waits.Limit = Patience;
        return users;
    }

    private static LoggedEvents LogOf(IHost app) => app.Services.GetRequiredService<LoggedEvents>();

    private static async Task NotReadyAsync(string reason, Func<Task> call)
    {
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(call);
        Assert.Equal(StoreError.IndexNotReady, error.Error);
        Assert.Contains(reason, error.Message);
    }

    private static async Task RefusedAsync(string reason, Task start) =>
        Assert.Contains(reason, (await Assert.ThrowsAnyAsync<Exception>(() => start)).Message);

    private async Task<IHost> StartClientAsync(Action<ReplicationClientBuilder> register)
    {
        IHost app = Build(
            $"Endpoints={Address(1)} CallTimeout=00:01:00",
            (services, section) => register(services.AddReplicationClient(section)));
        app.Services.GetRequiredService<Stores.StartCheckService>().StartWait = Patience;
        await app.StartAsync();
        return app;
    }

    private async Task<IHost> StartSiteAsync(
        int site, Action<ReplicationNodeBuilder> register, string settings = "", bool isReady = true)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1 "
            + $"Host:WriteTimeout=00:01:00 Host:ReadTimeout=00:01:00 {settings}",
            (services, section) =>
            {
                LoggedEvents log = new();
                services.AddSingleton(log).AddLogging(logging => logging.AddProvider(log));
                register(services.AddReplicationNode(section).AddKeyValueStore("orders"));
            });
        await node.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        await ReadyAsync(isReady ? [node] : []);
        return node;
    }

    private sealed record User(string Email, string? Name = null);

    // Stands for a client that follows a failover.
    private sealed class MovingStore(IKeyValueStore first, Func<IKeyValueStore> current)
        : DelegatingKeyValueStore(first)
    {
        public override ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
            current().GetAsync(key, consistency, cancellationToken);

        public override ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken) =>
            current().TryCommitAsync(transaction, options, cancellationToken);

        public override ValueTask<IndexListing> ListIndexesAsync(
            ReadConsistency consistency, CancellationToken cancellationToken) =>
            current().ListIndexesAsync(consistency, cancellationToken);

        public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken) =>
            current().ExecuteAsync(request, cancellationToken);
    }
}
