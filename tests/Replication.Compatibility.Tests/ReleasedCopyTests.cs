using Replication.Backup;
using Replication.Compatibility.Tests.Support;
using Replication.Hosting;

namespace Replication.Compatibility.Tests;

/// <summary>Uses the backups, restored directories and exports that a release made of its cluster.</summary>
[Trait("Size", "Large")]
public sealed class ReleasedCopyTests
{
    public static TheoryData<string> Fixtures => ReleasedFixture.Names;

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Each_backup_of_the_chain_is_restored_whole_and_takes_writes(string name)
    {
        using ReleasedFixture fixture = new(name);
        DirectoryBackupStorage storage = new(fixture.PathOf("backups"));
        KeyFile keys = new(fixture.KeyPath);
        IReadOnlyList<BackupInfo> backups = await BackupArchive.VerifyWithKeysAsync(storage, keys);
        Assert.Equal([false, true, true], backups.Select(backup => backup.Groups.All(group => group.IsIncremental)));
        for (int round = 1; round <= backups.Count; round++)
        {
            await using FixtureNodes nodes = fixture.Nodes($"backup{round}");
            RestoreOptions options = new() { Backup = round, KeyWrapper = keys };
            await BackupArchive.RestoreAsync(
                storage, nodes.FilesOf(1), FixtureNodes.ClusterId, nodes.Member(1), options);
            await nodes.StartAsync(1);

            await AssertRestoredAsync(nodes[1], fixture.Manifest.Rounds[round - 1]);
            await NextRound.AssertContinuesAsync(nodes[1], round);
        }
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Nodes_that_the_release_restored_with_a_plan_form_a_cluster_and_copy_their_shares(string name)
    {
        using ReleasedFixture fixture = new(name);
        await using FixtureNodes nodes = fixture.Nodes("restored");
        await nodes.StartAsync(1, 2, 3);

        await Wait.UntilAsync(() => nodes.Hosts.All(host => host.Groups.Count == 9));
        await nodes[1].Cluster.WaitForMovesAsync().WaitAsync(FixtureNodes.Patience);

        await Assert.AllAsync(nodes.Hosts, host => AssertRestoredAsync(host, fixture.Manifest.Rounds[^1]));
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Exports_are_imported_whole(string name)
    {
        using ReleasedFixture fixture = new(name);
        await using FixtureNodes nodes = new(fixture.PathOf("imported"), minute: 10);
        nodes.Initialize(nodes: 1);
        await nodes.StartAsync(1);
        ReplicaHost host = nodes[1];
        await FixtureWrites.CreateGroupsAsync(host, replicas: 1);

        await Task.WhenAll(FixtureWrites.Stores.Select(store => host.OpenStore(store).ImportAsync(Export(store))));
        await Task.WhenAll(FixtureWrites.Logs.Select(log => host.OpenLog(log).ImportAsync(Export(log))));
        await (await host.OpenPartitionedStoreAsync("shop")).ImportAsync(Export("shop"));
        await (await host.OpenPartitionedLogAsync("events")).ImportAsync(Export("events"));

        Assert.Equal(fixture.Manifest.Rounds[^1].Values, (await FixtureContent.ReadAsync(host)).Values);

        MemoryStream Export(string group) => new(File.ReadAllBytes(fixture.PathOf($"exports/{group}.jsonl")));
    }

    private static async Task AssertRestoredAsync(ReplicaHost host, FixtureContent expected)
    {
        await NewestLevel.WaitAsync([host]);
        FixtureContent actual = await FixtureContent.ReadAsync(host);
        Assert.Equal(expected.Values, actual.Values);
        Assert.Equal(expected.Metadata, actual.Metadata);

        // A restore skips the revisions of lost writes.
        Assert.InRange((await host.OpenStore("kv").ReadRangeAsync(new(KeyRange.All))).Revision, 1 << 20, long.MaxValue);
    }
}
