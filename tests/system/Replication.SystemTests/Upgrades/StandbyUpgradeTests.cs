using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Geo;

namespace Replication.SystemTests.Upgrades;

/// <summary>A cluster of release 0.5 and one of this build are each other's standby.</summary>
[Collection(nameof(UpgradeTestBase))]
public sealed class StandbyUpgradeTests
{
    private const string Store = ClusterClient.Group;
    private const long Skip = 1L << 36;

    [Fact]
    public async Task Either_release_takes_over_and_only_this_one_skips_revisions_and_follows_deletions()
    {
        await using Site old = await Site.StartAsync(await ReleasedNode.BuildAsync(ReleasedNode.Previous));
        await using Site current = await Site.StartAsync(KvNodeProgram.Assembly);
        await Wait.PassesAsync(() => current.Client.Standby.CreateAsync(new(old.Nodes.Address)));
        await DeleteCopiedStoreAsync(old, current, "early");
        await current.Client.DeleteStoreAsync("early");

        Assert.InRange(await FailOverAsync(old, current, "first"), Skip, 2 * Skip);
        Assert.InRange(await FailOverAsync(current, old, "second"), Skip, Skip + 100);

        await Wait.PassesAsync(() => current.Client.Standby.SwitchoverAsync());
        await DeleteCopiedStoreAsync(current, old, "late");
        await old.Nodes.KillAllAsync();
        await old.RunAsync(KvNodeProgram.Assembly);
        await Wait.PassesAsync(async () =>
            Assert.Equal("late", Assert.Single((await old.Client.Standby.GetStatusAsync()).KeptCopies).Store));
        await PutCopiedAsync(current, Store, "upgraded");
        Assert.Equal(await current.ReadAsync(Store), await old.ReadAsync(Store));
    }

    private static async Task PutCopiedAsync(Site primary, string store, string key) => await Wait.PassesAsync(
        () => primary.Client.KeyValueStore(store).PutAsync(key, key, durability: WriteDurability.GeoAcked()));

    // With one cluster on 0.5, the standby keeps the store.
    private static async Task DeleteCopiedStoreAsync(Site primary, Site standby, string name)
    {
        await primary.Client.CreateStoreAsync(name);
        await PutCopiedAsync(primary, name, "key");
        await primary.Client.DeleteStoreAsync(name);
        await Wait.PassesAsync(async () => Assert.NotNull(
            (await standby.Client.Standby.GetStatusAsync()).Groups.Single(group => group.Name == name).Problem));
        Assert.Single(await standby.ReadAsync(name));
    }

    // Returns the revision of the new primary's first write.
    private static async Task<long> FailOverAsync(Site primary, Site standby, string round)
    {
        await PutCopiedAsync(primary, Store, $"{round}/kept");
        string[] kept = await primary.ReadAsync(Store);
        await standby.Nodes.KillAllAsync();
        await primary.Client.KeyValueStore(Store).PutAsync($"{round}/lost", "");
        await primary.Nodes.KillAllAsync();

        await standby.RunAsync();
        await Wait.PassesAsync(() => standby.Client.Standby.FailoverAsync());
        Assert.Equal(kept, await standby.ReadAsync(Store));
        long revision = (await standby.Client.KeyValueStore(Store).PutAsync($"{round}/after", "")).Position.Revision;

        await primary.RunAsync();
        await Wait.PassesAsync(
            async () => Assert.Equal(GeoRole.Fenced, (await primary.Client.Standby.GetStatusAsync()).Role));
        GroupDivergence lost = Assert.Single(await primary.Client.Standby.FailbackAsync());
        Assert.Equal((Store, 1L), (lost.Group, lost.Report.Changes));
        await PutCopiedAsync(standby, Store, $"{round}/copied");
        Assert.Equal(await standby.ReadAsync(Store), await primary.ReadAsync(Store));
        return revision;
    }

    private sealed class Site(NodeCluster nodes) : IAsyncDisposable
    {
        public NodeCluster Nodes => nodes;

        public ReplicationClient Client { get; } =
            new(new() { Endpoints = { nodes.Addresses[1] }, CallTimeout = Wait.Patience });

        public static async Task<Site> StartAsync(string build) =>
            new(await NodeCluster.StartAsync(new NodeClusterOptions { Nodes = 1, Assembly = build }));

        public Task<NodeProcess> RunAsync(string? build = null) =>
            nodes.StartAsync(1, launch => launch with { Assembly = build ?? launch.Assembly });

        public ValueTask<string[]> ReadAsync(string store) => Client.KeyValueStore(store)
            .EnumerateAsync("", ReadConsistency.ConsistentPrefix)
            .Select(item => $"{item.KeyAsString()} {item.CreateRevision} {item.ModRevision}").ToArrayAsync();

        public ValueTask DisposeAsync()
        {
            Client.Dispose();
            return nodes.DisposeAsync();
        }
    }
}
