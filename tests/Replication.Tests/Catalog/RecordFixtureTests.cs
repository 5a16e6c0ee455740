using System.IO.Compression;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Storage.Identity;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

/// <summary>The directory of node 2, which was enrolled with another id and outlived nodes 1 and 3.</summary>
[Trait("Size", "Large")]
public sealed class RecordFixtureTests : IDisposable
{
    private const int ConfiguredId = 7;

    private readonly string _root = Directory.CreateTempSubdirectory("replication-record-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("record.zip")]
    [InlineData("format5.zip")]
    [InlineData("stamps.zip")]
    [InlineData("10761f4c-record.zip")]
    [InlineData("format6.zip")]
    [InlineData("255ae747-record.zip")]
    [InlineData("format7.zip")]
    [InlineData(null)]
    public async Task A_directory_with_the_record_opens(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Catalog", fixture), _root));
        if (fixture is null && Environment.GetEnvironmentVariable("RECORD_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(_root, path);
        }

        PhysicalFileSystem files = new(_root);
        AssertFiles(files, fixture switch
        {
            null or "format7.zip" => ClusterLevel.Guarded,
            "format6.zip" or "255ae747-record.zip" => ClusterLevel.Standby,
            _ => ClusterLevel.Record,
        });

        // It is only a copy, which must not stand in for the catalog's snapshot and log.
        files.Delete(SavedRecord.FileName);
        await using TestCluster cluster =
            new() { Configure = CatalogCluster.Configure, Define = TestCluster.DefineNothing };
        ReplicaHost host = await cluster.StartNodeAsync(2, files);

        IReadOnlyList<StoreInfo> stores = await RetryAsync(() => host.ListStoresAsync());
        Assert.Equal(
            ["audit ", "late ", "orders 1", "seeded "],
            stores.Where(store => store.IsDeclared).Select(store => $"{store.Name} {store.Replicas}"));
        Assert.Equal("placed", await GetAsync(host, Store));
        Assert.Equal("seeded", await GetAsync(host, "seeded"));
        Assert.Equal("late", await GetAsync(host, "late"));
        Assert.Equal([2], (await host.Cluster.ListNodesAsync()).Select(node => node.Id.Value));
        Assert.Equal(1, host.Placement.View.Placement.LastRecovery);
    }

    private static void AssertFiles(PhysicalFileSystem files, ClusterLevel level)
    {
        DataDirectoryInspection found = DataDirectoryInspection.Read(files);
        Assert.Empty(found.Findings);
        GroupInspection catalog = found.Groups.Single(group => group.Name == GroupRecord.CatalogName);
        Assert.InRange(catalog.Committed.Index.Value, 1, catalog.Last.Index.Value - 1);

        Assert.Equal(2, FoundingDirectory.NodeIdOf(files, new(ConfiguredId)).Value);
        Assert.Equal(level, CatalogVote.Read(files, found.Incarnation).Level);
        Assert.Equal(level, FoundingLevel.Read(files));
        Dictionary<string, GroupRecord> groups = GroupCatalog.Read(files).ToDictionary(group => group.Name);
        Assert.True(groups["late"] is { IsSeeded: true, IsPlaced: false, IsFromCatalog: false });
        Assert.True(groups[Store] is { IsPlaced: true, IsFromCatalog: false });

        SavedRecord saved = SavedRecord.Read(files, found.Incarnation);
        Assert.Equal(1, saved.Catalog.Groups[Store].Replicas);
        Assert.Equal([1, 3], saved.Placement.Roster.Nodes.Values.Where(node => node.IsLost).Select(n => n.Id.Value));
        RecoveryProgress recovery = RecoveryProgress.Read(files, found.Incarnation);
        Assert.Equal([1, 3], recovery.Refused.Select(node => node.Value));
        Assert.Equal(1, recovery.Finished);
    }

    // Leaves a snapshot of the catalog, and a log tail with a declaration.
    private async Task WriteFixtureAsync()
    {
        List<string> declared = [];
        await using TestCluster cluster = await TestCluster.StartAsync(
            CatalogCluster.Configure, node => declared.ForEach(node.KeyValueStores.Add), founders: [Member(1)]);
        await PutAsync(cluster.Node(1), Store, "placed");
        PhysicalFileSystem files = new(_root);
        NodeIdentity configured = new(ClusterId, new(ConfiguredId), Guid.NewGuid());
        using (FoundingDirectory empty = FoundingDirectory.Open(files, configured, [Member(1)])!)
        {
            Assert.True(empty.TryEnroll(new(2), [Member(1), Member(2)]));
        }

        await cluster.StartNodeAsync(2, files);
        await cluster.StartJoinerAsync(3);
        await cluster.Node(1).Cluster.AddNodeAsync(Member(2)).WaitAsync(Patience);
        await cluster.Node(1).Cluster.AddNodeAsync(Member(3)).WaitAsync(Patience);
        ReplicaHost host = await DeclareAsync("seeded");

        foreach (int lost in (int[])[1, 3])
        {
            cluster.Network.Isolate(new(lost));
        }

        await cluster.StopNodeAsync(cluster.Node(1));
        await cluster.StopNodeAsync(cluster.Node(3));
        await host.Recovery.RecoverAsync(new([new(1), new(3)], ClusterId), default).WaitAsync(Patience);
        await host.UpdateStoreAsync(Store, 1).WaitAsync(Patience);
        var catalog = (HostedGroupClient)host.CatalogGroup!.Client;
        long applied = catalog.Status.AppliedId.Index.Value;
        catalog.RequestCheckpoint();
        await UntilAsync(() => catalog.Status.CheckpointId.Index.Value >= applied);
        await cluster.StopNodeAsync(await DeclareAsync("late"));

        // Only a bootstrap writes this file, and this node was enrolled.
        FoundingLevel.Write(files, FormatLevels.Newest);

        async Task<ReplicaHost> DeclareAsync(string name)
        {
            declared.Add(name);
            await cluster.StopNodeAsync(cluster.Node(2));
            ReplicaHost deployed = await cluster.StartNodeAsync(2, files);
            await PutAsync(deployed, name, name);
            await GetAsync(deployed, name);
            await GetAsync(deployed, Store);
            return deployed;
        }
    }
}
