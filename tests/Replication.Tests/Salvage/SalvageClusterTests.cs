using System.IO.Compression;
using Replication.Geo;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Salvage;
using Replication.Tests.Catalog;
using Replication.Tests.Geo;
using Replication.Tests.Placement;
using Replication.Tests.StateMachines;
using Replication.Transport;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Salvage;

/// <summary>Salvages members of larger and linked clusters, and directories of earlier releases.</summary>
[Trait("Size", "Large")]
public sealed class SalvageClusterTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("replication-salvage-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_continues_alone_is_refused_by_its_peers_and_takes_a_new_node(bool losesCatalog)
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            Configure, node => node.StateMachines.Add("x", new CountingMachine()));
        ReplicaHost one = cluster.Node(1);
        await cluster.CreatePlacedAsync("placed", 3);
        await cluster.CreatePlacedAsync("p", 1, 3);
        string[] elsewhere = [.. PartitionName.GroupsOf("p", 3).Except(one.Groups)];
        string[] stores = [Store, "placed"];
        foreach (string value in (string[])["ROTTEN", "kept"])
        {
            await Task.WhenAll(stores.Select(store => PutAsync(one, store, value + store)));
            await Task.WhenAll(stores.Select(store => GetAsync(one, store)));
        }

        await UntilAsync(() => stores.All(store => one.Status(store).Raft is var raft
            && raft.DurableIndex == raft.LastLogId.Index));
        await using SalvageNode node = new() { Disk = cluster.DiskOf(1).CrashClone() };
        await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
        Array.ForEach(stores, store => node.Rot("wal", "ROTTEN" + store));
        Array.ForEach<string>(losesCatalog ? ["wal/state", "record"] : [], node.Disk.Delete);

        SalvageReport report = await node.SalvageAsync();

        Assert.Equal(
            elsewhere, report.Groups.Where(g => g.Losses is [{ Kind: LossKind.Elsewhere }]).Select(g => g.Name));
        using (DataDirectory saved = DataDirectory.OpenOffline(node.Disk))
        using (DataDirectory peer = DataDirectory.OpenOffline(cluster.DiskOf(2)))
        {
            PeerHello hello = new PeerHandshake(saved).Hello;
            Assert.Matches("incarnation", new PeerHandshake(peer).Judge(hello, default, default, out _));
        }

        one = await cluster.StartNodeAsync(1, node.Disk);
        ReplicaHost four = await cluster.StartJoinerAsync(4);
        await RetryAsync(async () =>
        {
            await one.Cluster.AddNodeAsync(Member(4));
            await four.ReadBarrierAsync("x");
            return true;
        });
        await UntilAsync(() => four.FindGroup("placed") is { Client.IsServing: true });
        foreach (string store in stores)
        {
            Assert.Equal("kept" + store, await GetAsync(four, store));
        }
    }

    [Fact]
    public async Task A_catalog_without_a_saved_record_keeps_its_intact_entries()
    {
        await ExtractAsync("Catalog/4b21e51e-placed.zip");
        File.Delete(Path.Combine(_root, "old/wal/state"));

        await SalvageAsync("");

        await using TestCluster cluster = new() { Define = TestCluster.DefineNothing };
        ReplicaHost host = await cluster.StartNodeAsync(1, new PhysicalFileSystem(Path.Combine(_root, "new")));
        IReadOnlyList<StoreInfo> stores = await RetryAsync(() => host.ListStoresAsync());
        Assert.Equal(["a 1 ", "log 1 2"], stores.Select(each => $"{each.Name} {each.Replicas} {each.Partitions}"));
        Assert.Equal("new", await GetAsync(host, "a"));
    }

    [Theory]
    [InlineData("9b31b873", "east", "none", GeoRole.Standby)]
    [InlineData("4b21e51e", "east", "manifest", GeoRole.Standby)]
    [InlineData("4b21e51e", "east", "*.table", GeoRole.Primary)]
    [InlineData("4b21e51e", "west", "manifest", GeoRole.Standby)]
    public async Task A_link_resumes_unless_data_is_lost(string release, string name, string damaged, GeoRole role)
    {
        await ExtractAsync($"Geo/{release}.zip");

        // The first salvage drops the start of the write-ahead log, which could replace the damaged files.
        await SalvageAsync(name);
        Directory.Delete(Path.Combine(_root, "old", name), recursive: true);
        Directory.Move(Path.Combine(_root, "new", name), Path.Combine(_root, "old", name));
        string groups = Path.Combine(_root, "old", name, "groups");
        foreach (string path in Directory.GetFiles(groups, damaged, SearchOption.AllDirectories))
        {
            byte[] bytes = await File.ReadAllBytesAsync(path);
            bytes[20] ^= 1;
            await File.WriteAllBytesAsync(path, bytes);
        }

        SalvageReport report = await SalvageAsync(name);

        await using Sites sites = new();
        (Site east, Site west) = (await OpenAsync("east"), await OpenAsync("west"));
        Assert.Equal(role, (await east.Links.GetStatusAsync()).Role);
        Assert.Equal((await west.Links.GetStatusAsync()).Epoch, (await east.Links.GetStatusAsync()).Epoch);
        Assert.Equal(role == GeoRole.Primary, report.Groups.Any(group => group.Losses.Count > 0));
        (east.IsCutOff, west.IsCutOff) = (false, false);
        await (role == GeoRole.Primary ? east : west).Store.PutAsync("new", "v");
        await UntilAsync(async () => (await east.DumpAsync()).Any(row => row.Split(' ')[0] == "new"));

        Task<Site> OpenAsync(string site) =>
            sites.OpenAsync(Path.Combine(_root, site == name ? "new" : "old"), site, TimeProvider.System);
    }

    private Task ExtractAsync(string fixture) =>
        ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, fixture), Path.Combine(_root, "old"));

    private Task<SalvageReport> SalvageAsync(string name) => new DirectorySalvage(
        new PhysicalFileSystem(Path.Combine(_root, "old", name)),
        new PhysicalFileSystem(Path.Combine(_root, "new", name))).RunAsync(default);
}
