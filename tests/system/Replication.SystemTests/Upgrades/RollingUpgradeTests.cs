using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Errors;
using Replication.Grpc;
using Replication.Kv;
using Replication.SystemTests.Nodes;

namespace Replication.SystemTests.Upgrades;

/// <summary>Upgrades three processes from release 0.1 to this build while clients read and write.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class RollingUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output, "ec0e7bde")
{
    private static readonly RangeQuery Everything = new(KeyRange.All) { Limit = 200_000 };

    [Fact]
    public async Task No_acknowledged_write_is_lost_with_an_old_leader_a_new_leader_or_a_rollback()
    {
        await Cluster.Nodes.StartAllAsync();
        await Cluster.LeaderAsync();
        await ReleasedServerChecks.AssertNoOptionIsIgnoredAsync(Cluster.Client.Store);
        int last = await Cluster.LeaderAsync();
        (int first, int second) = ((last % 3) + 1, ((last + 1) % 3) + 1);
        Cluster.StartLoad();
        Task<List<string>> inserts = InsertAsync();
        await Cluster.MoreWritesAsync(300);

        // Both running nodes are old, so an old leader sends the snapshot to the new build.
        await RestartAsync(first, Current, needsSnapshot: true);
        await AssertDoctorFindsMixedVersionsAsync(upgraded: first);

        // With one node down, every commit needs both versions.
        await StopAsync(second);
        await CommitWithAsync(leader: last, follower: first);
        await CommitWithAsync(leader: first, follower: last);
        await StartAsync(second, Current);

        await AssertRevisionsWaitForAsync(last, asked: second);
        await using LoadedCluster standby = await LoadedCluster.InitializeWithAsync(Current, []);
        await standby.Nodes.StartAllAsync();
        Assert.Matches($"nodes?:? {last}", (await Assert.ThrowsAnyAsync<Exception>(() => LinkAsync(standby))).Message);
        await AssertCatalogWaitsForAsync(last, asked: second);

        // One node that disables revisions keeps rollback possible.
        await UpgradeWithHeldGateAsync(last, "--enable-revisions", "false");
        await AssertRevisionsWaitForAsync(last, asked: second);

        // Both running nodes are new, so a new leader sends the snapshot to the old build.
        last = await RollBackAsync(last);
        await AssertRevisionsWaitForAsync(last, asked: second);
        await RestartAsync(last, Current);
        await Wait.UntilAsync("revisions are on", async () =>
            (await Cluster.Client.Store.GetAsync(new byte[1])).Revision > 0);
        KeyValuePage start = await Cluster.Client.Store.ReadRangeAsync(Everything);
        await Cluster.MoreWritesAsync(200);
        await AssertReleaseCannotOpenAsync(first);

        List<string> inserted = await AssertNothingLostAsync(inserts, last);
        await Assert.AllAsync(Cluster.Nodes.NodeIds, node => AssertHistoryAsync(node, start));
        await AssertReleaseCannotJoinAsync();
        await AssertCatalogWorksAsync(first);

        await LinkAsync(standby);
        await Wait.UntilAsync("the standby has the released data", async () =>
            await Record.ExceptionAsync(async () => Assert.Equal(inserted[0], await standby.Client.Store.GetStringAsync(
                inserted[0], ReadConsistency.ConsistentPrefix))) is null);
    }

    private async Task LinkAsync(LoadedCluster standby)
    {
        // An old leader does not know the link service at all.
        while (await Cluster.LeaderAsync() is var leader && Cluster.Nodes[leader].Launch.Assembly == Released)
        {
            await RestartAsync(leader, Released);
        }

        Uri source = Cluster.Nodes.Addresses[await Cluster.LeaderAsync()];
        Uri target = standby.Nodes.Addresses[await standby.LeaderAsync()];
        using ReplicationClient client = new(new() { Endpoints = { target } });
        await client.Links(ClusterClient.Group).CreateAsync(new("dr", new([source])));
    }

    private async Task AssertDoctorFindsMixedVersionsAsync(int upgraded)
    {
        int[] old = [.. Cluster.Nodes.NodeIds.Where(id => id != upgraded)];
        ProgramResult result = await KvNodeProgram.RunAsync(
            ["doctor", "--sample", "1s", "--timeout", "60s", "--endpoints", Cluster.Nodes.Addresses[old[0]].Authority],
            Wait.Patience, Path.Combine(AppContext.BaseDirectory, "Replication.Cli.dll"));

        Assert.True(result.ExitCode == 16, $"{result}");
        Assert.Matches(
            $@"mixed-versions\s+Evidence: The nodes run 0\.1 .* on nodes {old[0]}, {old[1]}; .* on node {upgraded}\.",
            result.Output);
    }

    private async Task AssertRevisionsWaitForAsync(int node, int asked)
    {
        using ReplicationClient client = Connect(asked);
        await Wait.UntilAsync($"the error names node {node}", async () =>
        {
            KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
                () => client.KeyValueStore(ClusterClient.Group).ReadChangesAsync(new(KeyRange.All)).AsTask());
            Assert.Equal(StoreError.RevisionsUnavailable, error.Error);
            return error.Message.Contains($"node {node}");
        });
    }

    private async Task AssertCatalogWaitsForAsync(int node, int asked)
    {
        using ReplicationClient client =
            new(new() { Endpoints = { Cluster.Nodes.Addresses[asked] }, DiscoverMembers = false });
        CatalogException error = await Assert.ThrowsAsync<CatalogException>(() => client.CreateStoreAsync("new"));
        Assert.Equal(CatalogError.MembersNotReady, error.Error);
        Assert.Contains($"Waiting for node {node}.", error.Message, StringComparison.Ordinal);
    }

    private async Task AssertCatalogWorksAsync(int node)
    {
        using ReplicationClient client =
            new(new() { Endpoints = { Cluster.Nodes.Addresses[node] }, DiscoverMembers = false });
        await client.CreateStoreAsync("new");
        await client.KeyValueStore("new").PutAsync("k", "v");
    }

    private async Task AssertHistoryAsync(int node, KeyValuePage start)
    {
        // A client turns to another node if this one is slow.
        await Wait.UntilAsync($"node {node} serves the past read", async () =>
        {
            using ReplicationClient client = Connect(node);
            KeyValuePage past = await client.KeyValueStore(ClusterClient.Group)
                .ReadRangeAsync(Everything, ReadConsistency.Snapshot(start.Revision));
            Assert.Equal(start.Items.Select(Describe), past.Items.Select(Describe));
            return past.Node.Value == node;
        });

        static (long, long, string) Describe(KeyValueItem item) =>
            (item.CreateRevision, item.ModRevision, Convert.ToHexString(item.Value.Span));
    }
}
