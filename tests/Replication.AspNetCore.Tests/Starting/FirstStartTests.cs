using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.AspNetCore.Tests.Standby;

namespace Replication.AspNetCore.Tests.Starting;

/// <summary>The first start of a service with every integration.</summary>
/// <remarks>It runs alone, because it looks at the sockets of the process.</remarks>
[Collection(nameof(FirstStartTests))]
[CollectionDefinition(nameof(FirstStartTests), DisableParallelization = true)]
[Trait("Size", "Large")]
public sealed class FirstStartTests : Regions
{
    private const string Keys = "data-protection-keys";

    public FirstStartTests()
    {
        Program = node => AddEverything(node.AddPartitionedStore("parts", 2).AddPrimaryHealthCheck().Services);
        Routes = app => app.UseReplicationSessions();
    }

    [Fact]
    public async Task Two_regions_log_no_error_while_they_wait_for_their_bootstrap_and_each_other()
    {
        WebApplication west = await StartRegionAsync(West);
        Assert.False(await IsAsync(west, "ready") || await IsAsync(west, "primary"));

        // Two rounds of the loop that loads the keys pass without a primary.
        await Task.Delay(TimeSpan.FromSeconds(4));
        WebApplication east = await StartRegionAsync(East);

        await UseEverythingAsync(east, East);
        await ReadyAsync(west);
        await CopiedAsync(west, Keys);
        await UntilAsync(
            async () => await Node(west).Host.OpenStore(Keys).CountAsync("", ReadConsistency.Eventual) > 0);
        Assert.Equal("a", Protector(west).Unprotect(Protector(east).Protect("a")));
        Assert.Empty(Get<LoggedEvents>(east).Errors.Concat(Get<LoggedEvents>(west).Errors));
    }

    [Fact]
    public async Task A_client_logs_no_error_while_its_cluster_waits_for_its_bootstrap()
    {
        IHost node = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)}", (services, section) => services
            .AddReplicationNode(section).AddKeyValueStore("orders").AddKeyValueStore(Keys)
            .AddReplicatedLog("events"));
        IHost app = BuildService($"Endpoints={Address(1)} CallTimeout=00:00:02", (services, section) =>
            services.AddReplicationClient(section).AddKeyValueStore("orders").AddReplicatedLog("events"));
        await node.StartAsync();
        await app.StartAsync();
        using ReplicationClient client = Client(1);

        await client.BootstrapAsync();

        await SeenAsync("test seeds");
        await SeenAsync("test reports");
        await UntilAsync(async () => await client.KeyValueStore(Keys).CountAsync() == 1);
        Assert.Empty(Get<LoggedEvents>(app).Errors);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public async Task Only_the_isolated_node_of_a_test_opens_no_port(bool isIsolated, int ports)
    {
        HashSet<string> before = ListeningSockets();
        IHost app = BuildService(SettingsOf(1), (services, section) =>
            (isIsolated ? services.UseIsolatedReplicationNode() : services.UseInMemoryReplicationNode())
            .AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events")
            .AddPartitionedStore("parts", 2));

        await app.StartAsync();
        await UseEverythingAsync(app, "test");
        (await Get<Replication.PartitionedStore>(app, "parts").PutAsync("a", "1")).EnsureCommitted();

        Assert.Equal(OperatingSystem.IsLinux() ? ports : 0, ListeningSockets().Except(before).Count());
        Assert.Empty(Get<LoggedEvents>(app).Errors);
    }

    private static void AddEverything(IServiceCollection services)
    {
        services.AddJsonCollection<Order>("orders", "orders/", outbox: "events").AddLogConsumer<Mailer>(null, "Mailer")
            .AddSeedJob<Seeder>("orders", "Seeder").AddSingletonJob<Reporter>("orders", "Reporter")
            .AddKeyValueCache("orders")
            .AddReplicationSessions().AddDataProtection().PersistKeysToReplication(allowUnencryptedKeys: true);

        // This registers the framework's Data Protection services again.
        services.AddAuthentication();
    }

    private static IDataProtector Protector(IHost app) => app.Services.GetDataProtector("cookies");

    // The kernel lists every socket by its inode, and the process's descriptors say which are its own.
    private static HashSet<string> ListeningSockets()
    {
        if (!OperatingSystem.IsLinux())
        {
            return [];
        }

        HashSet<string?> own = [.. new DirectoryInfo("/proc/self/fd").GetFileSystemInfos().Select(fd => fd.LinkTarget)];
        return
        [
            .. from table in (string[])["/proc/self/net/tcp", "/proc/self/net/tcp6"]
               where File.Exists(table)
               from line in File.ReadLines(table)
               let fields = line.Split(' ', StringSplitOptions.RemoveEmptyEntries)
               where fields[3] == "0A" && own.Contains($"socket:[{fields[9]}]")
               select fields[9],
        ];
    }

    private IHost BuildService(
        string settings, Action<IServiceCollection, Microsoft.Extensions.Configuration.IConfiguration> addCluster) =>
        Build(settings, (services, section) =>
        {
            LoggedEvents log = new();
            addCluster(services, section);
            AddEverything(services.AddSingleton(log).AddSingleton<ILoggerProvider>(log)
                .AddSingleton(new Region("test", Seen)));
        });

    private async Task UseEverythingAsync(IHost app, string region)
    {
        await ReadyAsync(app);
        await Get<JsonCollection<Order>>(app).AddAsync("1", new("1"), [OutboxEvent.Create("placed", new Order("1"))]);
        await Get<IDistributedCache>(app).SetStringAsync("cart", "tea");
        Assert.Equal("a", Protector(app).Unprotect(Protector(app).Protect("a")));
        await SeenAsync($"{region} seeds");
        await Task.WhenAll(SeenAsync($"{region} reports"), SeenAsync($"{region} mailed 1"));
    }
}
