using Replication.Backup;
using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Hosting;

namespace Replication.Compatibility.Tests;

/// <summary>Uses the cluster, backups, exports and tokens of a service that ran on a release.</summary>
public sealed class ReleasedServiceTests
{
    public static TheoryData<string> Fixtures => ReleasedFixture.NamesIn("service");

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Every_node_keeps_its_content_and_accepts_the_saved_tokens(string name)
    {
        using ReleasedFixture fixture = new(name);
        var manifest = fixture.ReadManifest<ServiceManifest>();
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        await nodes.StartAsync(1, 2, 3);
        await NewestLevel.WaitAsync(nodes.Hosts);

        await Assert.AllAsync(nodes.Hosts, async host =>
        {
            Assert.Equal(manifest.Content, await ReplicaContent.ReadAsync(host, Parts.All));
            Assert.Equal(manifest.Resumed, await new FixtureService(host).ResumeAsync(manifest.Tokens));
        });
        FixtureService service = new(nodes[2]);
        Assert.True((await service.Orders.ReplaceAsync("1-b", new("bob", null, 0), manifest.Tokens["etag"])).Succeeded);
        await AssertContinuesAsync(service);
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public Task A_plain_backup_is_restored_whole(string name) => RestoreAsync(name, "plain");

    [Theory]
    [MemberData(nameof(Fixtures))]
    public Task An_encrypted_backup_is_restored_whole(string name) => RestoreAsync(name, "encrypted");

    [Theory]
    [MemberData(nameof(Fixtures))]
    public Task A_backup_without_history_is_restored_whole(string name) => RestoreAsync(name, "omit-history");

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Exports_are_imported_whole(string name)
    {
        using ReleasedFixture fixture = new(name);
        await using FixtureNodes nodes = fixture.Nodes("imported");
        nodes.Initialize(nodes: 1);
        await nodes.StartAsync(1);
        ReplicaHost host = nodes[1];
        await FixtureService.CreateGroupsAsync(host, replicas: 1);

        await Task.WhenAll(ReplicaContent.LogsOf(host).Select(log => log.ImportAsync(Export(log.Name))));
        await host.OpenStore("kv").ImportAsync(Export("kv"));
        await host.OpenStore("orders").ImportAsync(Export("orders"));
        await (await host.OpenPartitionedStoreAsync("carts")).ImportAsync(Export("carts"));

        Assert.Equal(
            fixture.ReadManifest<ServiceManifest>().Exported, await ReplicaContent.ReadAsync(host, Parts.Values));

        MemoryStream Export(string group) => new(File.ReadAllBytes(fixture.PathOf($"exports/{group}.jsonl")));
    }

    private static async Task RestoreAsync(string name, string chain)
    {
        using ReleasedFixture fixture = new(name);
        DirectoryBackupStorage storage = new(fixture.PathOf($"backups/{chain}"));
        KeyFile? keys = chain == "encrypted" ? new(fixture.PathOf(ServiceManifest.KeyFileName)) : null;
        IReadOnlyList<BackupInfo> backups = await BackupArchive.VerifyWithKeysAsync(storage, keys);
        Assert.Equal([false, true], backups.Select(backup => backup.Groups.All(group => group.IsIncremental)));
        Assert.Equal(chain == "omit-history", backups[0].OmitsHistory);
        await using FixtureNodes nodes = fixture.Nodes("restored");
        RestoreOptions options = new() { KeyWrapper = keys, PlainDirectory = keys is not null };

        await BackupArchive.RestoreAsync(storage, nodes.FilesOf(1), nodes.Id, nodes.Member(1), options);

        await nodes.StartAsync(1);
        await NewestLevel.WaitAsync(nodes.Hosts);
        Parts kept = Parts.All & ~(Parts.Versions | Parts.Cursors | (backups[0].OmitsHistory ? Parts.History : 0));
        Assert.Equal(
            ReplicaContent.Only(fixture.ReadManifest<ServiceManifest>().Content, kept),
            await ReplicaContent.ReadAsync(nodes[1], kept));
        await AssertContinuesAsync(new(nodes[1]));
    }

    // The fixture has events that were handled, that were only relayed, and that are still in the outbox.
    private static async Task AssertContinuesAsync(FixtureService service)
    {
        await service.WriteAsync(FixtureService.Rounds + 1);
        await service.RelayAsync();
        await service.ConsumeAsync();

        const int Events = (FixtureService.Rounds + 1) * FixtureService.WritesPerRound;
        Assert.Equal(Events, (await service.Totals.GetAsync("events"))!.Value);
        JsonTransactionResult again = await service.HandleAsync(await service.Events.ReadAsync(1).FirstAsync());
        Assert.Equal(JsonWriteStatus.AlreadyHandled, again.Status);
        JsonWriteResult<Order> twin = await service.Orders.AddAsync("twin", new("eve", "GRößE1", 1));
        Assert.Equal(JsonWriteStatus.UniqueViolation, twin.Status);
    }
}
