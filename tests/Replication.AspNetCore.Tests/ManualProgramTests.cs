using Microsoft.Extensions.Hosting;
using Recipes.Packages;
using Recipes.Programs;

namespace Replication.AspNetCore.Tests;

/// <summary>Runs the programs with which the manual's pages begin. Each returns what it prints.</summary>
[Trait("Size", "Large")]
public sealed class ManualProgramTests : Applications
{
    [Fact]
    public async Task The_client_programs_work()
    {
        string[] args = [await StartSiteAsync(1)];

        Assert.Equal("hello", await StoreProgram.RunAsync(args));
        Assert.Equal(1, await ClientProgram.RunAsync(args));
        Assert.Equal("Succeeded", await BookingProgram.RunAsync(args));
        Assert.Equal("50, 50, 70", await IdempotencyProgram.RunAsync(args));
        Assert.Equal("reserved", await TransactionProgram.RunAsync(args));
        Assert.Equal("taken by ada", await TransactionProgram.RunAsync(args));
        Assert.Equal("queued, running", await WatchProgram.RunAsync(args).WaitAsync(Patience));
        Assert.Equal("10", await HistoryProgram.RunAsync(args));
        Assert.Equal(0, await LeaseProgram.RunAsync(args));
        Assert.True(await LockProgram.RunAsync(args).WaitAsync(Patience));
        Assert.Equal("50", await RetryProgram.RunAsync(args));
        Assert.Equal("10, BoundedStaleness", await ReadLevelProgram.RunAsync(args));
        Assert.Equal("paid, shipped", await StreamProgram.RunAsync(args));
        Assert.Equal("paid, shipped", await StreamProgram.RunAsync(args));
        Assert.Equal("order placed", await LogProgram.RunAsync(args));
        Assert.True(await CatalogProgram.RunAsync(args));
        Assert.Equal("Ada book 30", await PartitionProgram.RunAsync(args));
    }

    [Fact]
    public async Task The_programs_with_a_standby_work()
    {
        string[] args = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));

        Assert.Equal("paid", await LinkProgram.RunAsync(args));
        Assert.Equal(2, await SwitchoverProgram.RunAsync(args));
    }

    [Fact]
    public async Task The_program_with_a_standby_cluster_works() =>
        Assert.Equal("paid", await StandbyProgram.RunAsync(await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2))));

    [Fact]
    public async Task The_programs_with_several_sources_work()
    {
        string[] args = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));

        Assert.Equal("tea", await FederationProgram.RunAsync(args));
        Assert.Equal("London", await ActiveActiveProgram.RunAsync(args));
        Assert.Equal("Green tea", await DatabaseProgram.RunAsync([Path.Combine(Root.Path, "shop.db")]));
    }

    [Fact]
    public async Task The_programs_that_host_a_node_work()
    {
        Assert.Equal("tea", await HostingProgram.RunAsync(In("hosting")));
        Assert.Equal("tea", await CacheProgram.RunAsync(In("cache")));
        Assert.Equal("EUR", await SettingsProgram.RunAsync(In("settings")).WaitAsync(Patience));
        Assert.Equal("0 orders", await JobProgram.RunAsync(In("jobs")).WaitAsync(Patience));
        Assert.Equal("1", await QueueProgram.RunAsync(In("queues")).WaitAsync(Patience));
        Assert.Equal("UniqueViolation email, ada, 1", await IndexProgram.RunAsync(In("indexes")));
        Assert.Equal(5, await StateMachineProgram.RunAsync(In("counter")));

        string[] In(string directory) =>
        [
            "environment=Development", $"contentRoot={Root.Path}", $"Replication:DataDirectory={directory}",
            "Logging:LogLevel:Default=None", "hostBuilder:reloadConfigOnChange=false",
        ];
    }

    [Fact]
    public async Task The_programs_of_the_packages_work()
    {
        Assert.Equal("Leader, committed up to 2", RaftProgram.Run());
        Assert.Equal("tea", await InMemoryProgram.RunAsync(
            [$"contentRoot={Root.Path}", "Logging:LogLevel:Default=None", "hostBuilder:reloadConfigOnChange=false"]));
        string? order = await PolicyProgram.RunAsync([await StartSiteAsync(1)]);
        Assert.Contains("tea", order, StringComparison.Ordinal);
        Assert.DoesNotContain("4111", order, StringComparison.Ordinal);
    }

    private async Task<string> StartSiteAsync(int site)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1",
            (services, section) =>
                services.AddReplicationNode(section).AddKeyValueStore("kv").AddReplicatedLog("events"));
        await node.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        return Address(site).ToString();
    }
}
