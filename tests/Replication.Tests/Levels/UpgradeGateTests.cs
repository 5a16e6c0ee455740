using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Tests.Catalog;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.Storage.Engine;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Levels;

[Trait("Size", "Large")]
public sealed class UpgradeGateTests
{
    [Fact]
    public async Task One_node_holds_the_previous_level_until_it_agrees()
    {
        bool isHeld = true;
        await using TestCluster cluster = await TestCluster.StartAsync(
            options => options.HoldUpgrade = isHeld && options.NodeId.Value == 3);
        await cluster.UntilRecordedAsync();
        await PutAsync(cluster.Node(1), Store, "v");
        await UntilAsync(() => HaveFormat(cluster, GroupFormat.Segmented));
        Assert.Equal(ClusterLevel.Standby, cluster.Node(1).Placement.View.Catalog.Level);

        // Holding the upgrade again changes nothing.
        foreach (bool holds in (bool[])[false, true])
        {
            isHeld = holds;
            await cluster.StopNodeAsync(cluster.Node(3));
            await cluster.StartNodeAsync(3);
            await UntilAsync(() => HaveFormat(cluster, GroupFormat.Guarded));
        }

        Assert.Equal("v", await GetAsync(cluster.Node(3), Store));
    }

    [Fact]
    public async Task A_dead_node_keeps_only_changes_waiting_and_can_be_removed_before_the_record()
    {
        bool isOld = true;
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
        {
            CatalogCluster.Configure(options);
            options.RefusesRecord = isOld;
        });
        await PutAsync(cluster.Node(1), Store, "old");
        await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
        isOld = false;
        ReplicaHost one = await cluster.StartNodeAsync(1);
        await cluster.StartNodeAsync(2);

        Assert.Equal("old", await GetAsync(one, Store));
        Assert.Equal(GroupFormat.Segmented, one.FindGroup(Store)!.Gate!.Format);
        Func<Task>[] changes =
        [
            () => one.CreateStoreAsync("a"),
            () => one.CreateStoreAsync("b", GroupKind.KeyValueStore, new StoreLayout { Replicas = 1 }),
            () => one.DeleteStoreAsync("a"), () => one.Cluster.AddNodeAsync(Member(4)),
        ];
        CatalogException[] errors =
            await Task.WhenAll(changes.Select(change => Assert.ThrowsAsync<CatalogException>(change)));
        foreach (CatalogException error in errors)
        {
            Assert.Equal(CatalogError.MembersNotReady, error.Error);
            Assert.Contains("Waiting for node 3.", error.Message, StringComparison.Ordinal);
        }

        Assert.Equal("audit orders", await ListAsync(one));

        await CatalogCluster.RetryAsync(() => one.ClusterCalls.RemoveAsync(new(3), default));

        await CreateAsync(one, "a");
        Assert.Null(one.Status(Store).Raft.Membership.Find(new(3)));
        await UntilAsync(() => HaveFormat(cluster, GroupFormat.Guarded));
    }

    [Fact]
    public async Task Holding_the_upgrade_is_refused_only_on_a_directory_that_an_older_release_could_open()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            options => (options.HoldUpgrade, options.RefusesRecord) = (true, true), founders: [Member(1)]);
        await PutAsync(cluster.Node(1), Store, "v");
        await cluster.StopNodeAsync(cluster.Node(1));
        await cluster.StopNodeAsync(await cluster.StartNodeAsync(1));
        InMemoryFileSystem disk = cluster.DiskOf(1);
        disk.Delete(CatalogVote.FileName);
        List<string> changes = [];

        DataDirectoryException error = await Assert.ThrowsAsync<DataDirectoryException>(
            () => cluster.StartNodeAsync(1, new InterceptingFileSystem(disk, changes.Add)));

        Assert.Contains("without HoldUpgrade", error.Message, StringComparison.Ordinal);
        Assert.Empty(changes);
    }

    [Fact]
    public async Task A_cluster_on_a_custom_engine_gets_the_record_and_keeps_the_first_format()
    {
        await using TestCluster cluster = new() { Engines = new RevisionGateTests.CustomEngines() };
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
        ReplicaHost host = await cluster.StartNodeAsync(1, disk);

        await CatalogCluster.RetryAsync(
            () => host.CreateStoreAsync("b", GroupKind.ReplicatedLog, new StoreLayout { Replicas = 1 }));
        await CreateAsync(host, "a");
        await PutAsync(host, "a", "v");

        Assert.Equal("v", await GetAsync(host, "a"));
        Assert.Equal(FormatLevels.Newest, host.Placement.View.Catalog.Level);
        Assert.True(HaveFormat(cluster, GroupFormat.First));
    }

    private static bool HaveFormat(TestCluster cluster, int format) =>
        cluster.Hosts.All(host => host.Groups.All(name => host.FindGroup(name)!.Gate!.Format == format));
}
