using System.Buffers.Binary;
using Replication.Compatibility.Tests.Support;
using Replication.Hosting;

namespace Replication.Compatibility.Tests;

/// <summary>Opens a cluster that a release left while node 3 was down and node 2 was being drained onto it.</summary>
[Trait("Size", "Large")]
public sealed class ReleasedClusterTests
{
    public static TheoryData<string> Fixtures => ReleasedFixture.Names;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Every_node_keeps_its_content_takes_writes_and_finishes_the_drain(string name)
    {
        using ReleasedFixture fixture = new(name);
        ClusterManifest manifest = fixture.Manifest;
        FixtureContent extended;
        List<string> etcd;
        await using (FixtureNodes nodes = fixture.Nodes("cluster"))
        {
            await nodes.StartAsync(1, 2, 4);
            await AssertContentAsync(nodes, manifest.Rounds[^1], manifest.Etcd);
            Assert.Equal(manifest.Placement, await FixtureContent.ReadPlacementAsync(nodes[1]));

            await NextRound.AssertContinuesAsync(nodes[1], manifest.Rounds.Count);
            await AssertPositionsResumeAsync(nodes[4], manifest);
            EtcdGateway gateway = await nodes.ServeEtcdAsync(2);
            await gateway.WriteAsync(manifest.Rounds.Count + 1);
            (extended, etcd) = (await FixtureContent.ReadAsync(nodes[1]), await gateway.ReadAsync());
        }

        await using FixtureNodes restarted = fixture.Nodes("cluster", minute: 15);
        await restarted.StartAsync(1, 2, 3, 4);
        await Wait.UntilAsync(() => restarted[2].Groups.Count == 3);
        Assert.All(
            (await restarted[1].Cluster.WaitForMovesAsync().WaitAsync(FixtureNodes.Patience)).Groups,
            group => Assert.Equal([1, 3, 4], group.Nodes.Select(node => node.Value).Order()));
        await NewestLevel.WaitAsync(restarted.Hosts);
        await AssertContentAsync(restarted, extended, etcd);
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Offline_inspection_finds_tables_and_a_log_tail_in_plain_and_encrypted_directories(string name)
    {
        using ReleasedFixture fixture = new(name);
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        await Assert.ThrowsAsync<EncryptionKeyException>(() => EncryptedDirectory.UnlockAsync(nodes.FilesOf(1), null));
        IFileSystem unlocked = await EncryptedDirectory.UnlockAsync(nodes.FilesOf(1), new KeyFile(fixture.KeyPath));
        foreach (IFileSystem files in (IFileSystem[])[unlocked, nodes.FilesOf(2), nodes.FilesOf(4)])
        {
            DataDirectoryInspection found = DataDirectoryInspection.Read(files, "kv", "log");
            GroupInspection[] stored = [.. found.Groups.Where(group => char.IsAsciiLetter(group.Name[0]))];

            Assert.Empty(found.Findings);
            Assert.Equal(9, stored.Length);
            Assert.All(stored, group => Assert.InRange(group.Committed.Index.Value, 5, group.Last.Index.Value - 5));
        }
    }

    [Theory]
    [InlineData("4b21e51e.tar.gz")]
    [InlineData("10761f4c.tar.gz")]
    [InlineData("255ae747.tar.gz")]
    public void A_fixture_has_the_identity_and_catalog_formats_of_its_release(string name)
    {
        using ReleasedFixture fixture = new(name);

        Assert.Equal(3, VersionOf(fixture.PathOf("cluster/node1/identity")));
        Assert.Equal(2, VersionOf(fixture.PathOf("cluster/node2/identity")));
        Assert.Equal(
            [1, 2, 3, 4],
            Directory.GetFiles(fixture.PathOf("cluster/node2/catalog")).Select(VersionOf).Distinct().Order());

        static int VersionOf(string path) => BinaryPrimitives.ReadInt32LittleEndian(File.ReadAllBytes(path));
    }

    private static async Task AssertContentAsync(FixtureNodes nodes, FixtureContent expected, List<string> etcd)
    {
        foreach (ReplicaHost host in nodes.Hosts)
        {
            FixtureContent actual = await FixtureContent.ReadAsync(host);
            Assert.Equal(expected.Values, actual.Values);
            Assert.Equal(expected.Metadata, actual.Metadata);
            Assert.Equal(expected.Identities, actual.Identities);
            Assert.Equal(etcd, await (await nodes.ServeEtcdAsync(host.NodeId.Value)).ReadAsync());
        }
    }

    private static async Task AssertPositionsResumeAsync(ReplicaHost host, ClusterManifest manifest)
    {
        int round = manifest.Rounds.Count + 1;
        PartitionedLog events = await host.OpenPartitionedLogAsync("events");
        PartitionedRecord[] records =
            await events.ReadAsync(PartitionedPosition.Parse(manifest.EventsPosition)).ToArrayAsync();
        Assert.Equal(
            [$"{{order-7}} {round}", $"{{users/ada}} {round}"],
            records.DistinctBy(each => each.Partition).OrderBy(each => each.Partition)
                .Select(each => each.Record.ReadString()));

        using CancellationTokenSource limit = new(FixtureNodes.Patience);
        PartitionedStore shop = await host.OpenPartitionedStoreAsync("shop");
        KeyValueChange first = await shop
            .WatchAsync(KeyRange.All, PartitionedPosition.Parse(manifest.ShopPosition), cancellationToken: limit.Token)
            .SelectMany(batch => batch.Changes).FirstAsync(limit.Token);
        Assert.EndsWith($"/binary/{round}", first.Item.KeyAsString(), StringComparison.Ordinal);
    }
}
