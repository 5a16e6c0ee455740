using System.IO.Compression;
using Replication.Cluster.Placement;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Tests.Catalog;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Placement;

[Trait("Size", "Large")]
public sealed class PlacedRecoveryTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("replication-placed-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task Quorum_recovery_names_the_groups_that_it_loses_and_never_brings_them_back_empty()
    {
        // Once this is set, node 1 hears only of these groups.
        GroupId[]? heard = null;
        bool Drops(Raft.Primitives.NodeId to, PeerMessage message) =>
            to.Value == 1 && Volatile.Read(ref heard)?.Contains(message.Group) == false;
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(3, wrap: transport => new FilteredPeers(transport) { Drops = Drops });
        ReplicaHost one = cluster.Node(1);
        StoreInfo kept = await cluster.CreatePlacedAsync("kept", 3);
        await PutAsync(one, "kept", "value");
        await GetAsync(one, "kept");
        long written = one.Status("kept").AppliedId.Index.Value;
        await cluster.CreatePlacedAsync("p", 1, 3);
        await CheckpointAsync(one);
        string[] elsewhere = [.. PartitionName.GroupsOf("p", 3).Except(one.Groups)];
        Volatile.Write(ref heard, [default, kept.Id, one.CatalogGroup!.Id]);
        await cluster.CreatePlacedAsync("unheard", 3);
        await cluster.StartMoveAsync(elsewhere[0], cluster.NodesOf(elsewhere[0])[0], 1);
        await UntilAsync(() => one.Groups.Contains(elsewhere[0]));
        await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
        Volatile.Write(ref heard, null);

        QuorumRecovery plan = QuorumRecovery.Plan(cluster.DiskOf(1));
        string[] lost = [.. elsewhere, "unheard"];
        Assert.Equal(lost, plan.LostGroups);
        Assert.Contains($"no complete replica: {string.Join(", ", lost)}.", plan.Describe(), StringComparison.Ordinal);
        QuorumRecovery.Execute(cluster.DiskOf(1), ClusterId, "test");
        one = await cluster.StartNodeAsync(1);
        await UntilAsync(async () => (await cluster.PlacementOfAsync("kept")).Nodes.Count == 1);
        Assert.InRange((await cluster.PlacementOfAsync("kept")).SettledAt.Index.Value, written, long.MaxValue);
        await cluster.AddNodeAsync(4);

        // This node has the id of a lost founder, and replays the old placement.
        InMemoryFileSystem disk = new();
        DataDirectory.InitializeToJoin(disk, ClusterId, new(2), [Member(1), Member(2)], Guid.NewGuid());
        ReplicaHost two = await cluster.StartNodeAsync(2, disk);
        await one.AddCatalogLearnerAsync(2);
        await UntilAsync(async () => (await cluster.PlacementOfAsync("kept")).Nodes.Count == 3
            && two.FindGroup("kept") is { Client.IsServing: true });

        Assert.Equal("value", await GetAsync(two, "kept"));
        Assert.All(lost, group => Assert.Empty(cluster.HostsOf(group)));
        await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => one.OpenStore("unheard").GetStringAsync("k", ReadConsistency.Eventual));
        await PlacedCreationTests.RefusedAsync(
            CatalogError.NameConflict, "recovery lost", () => cluster.CreatePlacedAsync("p", 1, 3));
        await DeleteAsync(one, "p");
        await cluster.CreatePlacedAsync("p", 1, 3);
    }

    [Fact]
    public async Task A_group_without_a_majority_is_rescued_from_a_copy_of_its_crashed_survivor_and_replaced()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        ReplicaHost one = cluster.Node(1);
        await cluster.AddNodeAsync(2);
        await cluster.CreatePlacedAsync("a", 2);
        await PutAsync(one, "a", "saved");
        await GetAsync(one, "a");
        await cluster.StopNodeAsync(cluster.Node(2));
        (InMemoryFileSystem crashed, InMemoryFileSystem copy) =
            (cluster.DiskOf(1).CrashClone(), cluster.DiskOf(1).CrashClone());
        await cluster.StopNodeAsync(one);
        one = await cluster.StartNodeAsync(1, crashed);

        // Without a leader, the survivor cannot apply its log.
        Assert.True(one.Status("a").AppliedId.Index < one.Status("a").Raft.LastLogId.Index);
        QuorumRecovery.Execute(copy, ClusterId, "test");
        await using TestCluster isolated = NewCluster();
        ReplicaHost rescuer = await isolated.StartNodeAsync(1, copy);
        string? saved = await RetryAsync(() => rescuer.OpenStore("a").GetStringAsync("k"));
        await DeleteAsync(one, "a");
        await cluster.CreatePlacedAsync("a", 1);

        Assert.Equal("saved", saved);
        Assert.Null(await GetAsync(one, "a"));
        Assert.Equal(2, one.FindGroup("a")!.Record.Epoch);
    }

    [Theory]
    [InlineData("placed.zip")]
    [InlineData("4b21e51e-placed.zip")]
    [InlineData("10761f4c-placed.zip")]
    [InlineData("255ae747-placed.zip")]
    [InlineData(null)]
    public async Task A_directory_with_placed_groups_opens(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Catalog", fixture), _root));
        if (fixture is null && Environment.GetEnvironmentVariable("PLACED_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(_root, path);
        }

        await using TestCluster cluster = NewCluster();
        ReplicaHost host = await cluster.StartNodeAsync(1, new PhysicalFileSystem(_root));

        IReadOnlyList<StoreInfo> stores = await RetryAsync(() => host.ListStoresAsync());
        Assert.Equal(["a 1 ", "log 1 2"], stores.Select(each => $"{each.Name} {each.Replicas} {each.Partitions}"));
        Assert.Equal("new", await GetAsync(host, "a"));
        Assert.Equal(3, host.Placement.View.Placement.ReplicasOn(host.NodeId));
        Assert.Equal(host.NodeId, Assert.Single(host.Placement.View.Placement.Draining));
    }

    private static TestCluster NewCluster() =>
        new() { Configure = CatalogCluster.Configure, Define = TestCluster.DefineNothing };

    private static Task CheckpointAsync(ReplicaHost host)
    {
        var catalog = (HostedGroupClient)host.CatalogGroup!.Client;
        catalog.RequestCheckpoint();
        return UntilAsync(() => catalog.Status.CheckpointId.Index.Value > 0);
    }

    // Leaves a snapshot of the catalog with a log tail.
    private async Task WriteFixtureAsync()
    {
        PhysicalFileSystem disk = new(_root);
        DataDirectory.Initialize(disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
        await using TestCluster cluster = NewCluster();
        ReplicaHost host = await cluster.StartNodeAsync(1, disk);
        await cluster.CreatePlacedAsync("a", 1, 2);
        await cluster.CreatePlacedAsync("log", 1, 2, GroupKind.ReplicatedLog);
        await CheckpointAsync(host);
        await DeleteAsync(host, "a");
        await cluster.CreatePlacedAsync("a", 1);
        await PutAsync(host, "a", "new");
        await RetryAsync(() => host.Placement.ProposeAsync(new SetDraining(host.NodeId, true), default));
    }
}
