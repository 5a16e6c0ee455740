using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Geo;

namespace Replication.SystemTests.Upgrades;

/// <summary>An index of version 2 replaces that of release 0.5, and never reaches a cluster that cannot keep it.
/// </summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class IndexReplacementTests(ITestOutputHelper output) : UpgradeTestBase(output)
{
    private const string Store = ClusterClient.Group;

    private static readonly IndexDefinition Mail =
        new("u/", "mail", [new("mail", IndexMemberType.String) { IgnoreCase = true }], false);

    [Fact]
    public async Task The_tool_finds_by_the_newest_version_which_a_cluster_before_the_gate_refuses()
    {
        await UseOneFounderAsync();
        await using NodeCluster west = await NodeCluster.InitializeAsync(
            new NodeClusterOptions { Directory = Path.Combine(Folder, "west"), Nodes = 1, Assembly = Released });
        await Task.WhenAll(Cluster.Nodes.StartAllAsync(), west.StartAllAsync());
        using ReplicationClient client = ConnectPatiently(1);
        RemoteKeyValueStore store = client.KeyValueStore(Store);
        await Wait.PassesAsync(() => store.CreateIndexAsync(Mail).AsTask());
        await store.PutAsync("u/1", """{"mail":"josé"}""");
        await StopAsync(1);
        await Cluster.Nodes.StartAsync(1, launch => launch with { Assembly = Current });

        // Only version 2 folds letters beyond A to Z.
        await Wait.PassesAsync(async () => Assert.Contains("u/1", await FindAsync("JOSé")));
        Assert.DoesNotContain("u/1", await FindAsync("JOSÉ"));
        await Wait.PassesAsync(() => store.CreateIndexAsync(Mail.ToVersion2()).AsTask());
        await Wait.PassesAsync(async () => Assert.Contains("u/1", await FindAsync("JOSÉ")));

        using ReplicationClient copy = new(new() { Endpoints = { west.Addresses[1] }, CallTimeout = Wait.Patience });
        await Wait.PassesAsync(async () => Assert.Contains("0.6", (await Assert.ThrowsAsync<LinkException>(
            () => copy.Links(Store).CreateAsync(new("dr", new([.. Cluster.Nodes.Addresses.Values]))))).Message));

        AssertSuccess(await RunAsync(Current, ["backup", "create", "--to", Backups]));
        await west.KillAsync([1]);
        await west.StartAsync(
            1, launch => launch with { Assembly = Current, Options = [.. launch.Options, .. Hold] });

        // The command first waits for the gate, which may be about to open.
        ProgramResult refused = await KvNodeProgram.RunAsync(
            ["backup", "restore-store", Backups, Store, "--as", "copy", "--endpoints", west.Addresses[1].Authority],
            3 * Wait.Patience, Path.Combine(Path.GetDirectoryName(Current)!, "Replication.Cli.dll"));
        Assert.True(refused.ExitCode != 0 && refused.Error.Contains("need release 0.6"), $"{refused}");

        async Task<string> FindAsync(string mail) => (await RunAsync(Current, ["index", "find", "mail", mail])).Output;
    }
}
