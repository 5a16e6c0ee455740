using System.Text.Json.Nodes;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Raft.Primitives;

namespace Replication.SystemTests.Arm;

/// <summary>The linux-arm64 build under QEMU, which keeps the memory ordering of the x64 machine.</summary>
[Collection(Tool.ReleaseBuilds)]
[Trait("Size", "Full")]
public sealed class ArmTests
{
    private const string Store = ClusterClient.Group;
    private const int UsersPerTerm = 30;

    private static readonly Lazy<Task<string>> Programs = new(async () =>
    {
        ToolResult build = await Tool.RunAsync(
            Path.Combine(Tool.RepositoryRoot, "tests/system/build-arm"), [], minutes: 30);
        build.AssertSuccess();
        return build.Lines[^1];
    });

    [Fact]
    public async Task QuickStart_loses_nothing()
    {
        ToolResult result = await Tool.RunAsync(
            Path.Combine(await Programs.Value, "QuickStart"),
            ["--records", "500", "--clients", "4", "--duration", "30"], minutes: 15);

        result.AssertSuccess();
        Assert.Contains("Nothing acknowledged was lost.", result.Lines);
    }

    [Fact]
    public async Task Nodes_of_both_architectures_agree_and_open_the_files_of_the_other()
    {
        string arm = Path.Combine(await Programs.Value, "replication"), x64 = ToolProgram.Location;
        await using ToolProcesses x64Tool = new(), armTool = new() { Program = arm };
        string key = armTool.PathOf("master.key"), backups = armTool.PathOf("backups");
        await armTool.RunAsync($"keys create {key}");

        // Small checkpoints give each directory table files besides its log.
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(
            new() { Options = ["--encryption-key", key, "--checkpoint-log-bytes", "1MiB"] });
        await StartAsync(cluster, arm, x64, x64);
        await WriteThroughEachNodeAsync(cluster, leader: 1, "a");
        await WriteThroughEachNodeAsync(cluster, leader: 2, "b");
        await UntilAsync("each node has a table file", () => cluster.NodeIds.All(node =>
            Directory.EnumerateFiles(cluster.DataDirectory(node), "*.table", SearchOption.AllDirectories).Any()));
        await AssertEqualReplicasAsync(x64Tool, cluster, 2 * UsersPerTerm);

        await cluster.KillAllAsync();
        await StartAsync(cluster, x64, arm, x64);
        await WriteThroughEachNodeAsync(cluster, leader: 2, "c");
        await AssertEqualReplicasAsync(armTool, cluster, 3 * UsersPerTerm);

        await armTool.RunAsync(
            $"backup create --to {backups} --encryption-key {key} --endpoints {cluster.Addresses[2]} --timeout 1min");
        await cluster.KillAllAsync();
        Uri address = new($"http://127.0.0.1:{FreePorts.Take(1).Single()}");
        string node = $"--node-id 1 --cluster-id {Guid.NewGuid()} --data-directory data --encryption-key {key}";
        await x64Tool.RunAsync($"backup restore {backups} {node} --member 1={address.Authority}");
        await x64Tool.ServeAsync($"run {node}");
        using ReplicationClient restored = Connect(address);
        await AssertIndexAsync(restored, "a", "b", "c");
    }

    private static Task<NodeProcess[]> StartAsync(NodeCluster cluster, params string[] programs) => Task.WhenAll(
        cluster.NodeIds.Select(node => cluster.StartAsync(
            node, launch => launch with { Assembly = programs[node - 1], StartTimeout = TimeSpan.FromMinutes(5) })));

    private static ReplicationClient Connect(Uri node) =>
        new(new() { Endpoints = { node }, DiscoverMembers = false, CallTimeout = Patience });

    private static JsonCollection<User> UsersOf(ReplicationClient client) =>
        new JsonCollection<User>(client.KeyValueStore(Store), "users/")
            .WithUniqueIndex("email", user => user.Email, ignoreCase: true)
            .WithIndex("balance", user => user.Balance);

    private static async Task WriteThroughEachNodeAsync(NodeCluster cluster, int leader, string prefix)
    {
        using ReplicationClient admin = new(new() { Endpoints = { cluster.Addresses[3] }, CallTimeout = Patience });
        await PassesAsync(async () =>
        {
            await admin.TransferLeadershipAsync(Store, new NodeId(leader));
            Assert.Equal(leader, await cluster.LeaderAsync());
        });
        foreach (int node in cluster.NodeIds)
        {
            using ReplicationClient client = Connect(cluster.Addresses[node]);
            JsonCollection<User> users = UsersOf(client);
            await PassesAsync(() => users.CreateIndexesAsync());
            for (int i = node - 1; i < UsersPerTerm; i += cluster.NodeIds.Count)
            {
                User user = new($"{prefix}{i}@EXAMPLE.com", BalanceOf(i), new string('x', 20_000));
                Assert.True((await users.AddAsync($"{prefix}{i}", user)).Succeeded);
            }
        }

        foreach (Uri node in cluster.Addresses.Values)
        {
            using ReplicationClient client = Connect(node);
            await AssertIndexAsync(client, prefix);
        }
    }

    // Negative, fractional and huge numbers, whose conversions can differ between processors.
    private static double BalanceOf(int user) => Math.Pow(-10, user) / 3;

    private static async Task AssertIndexAsync(ReplicationClient client, params string[] prefixes)
    {
        JsonCollection<User> users = UsersOf(client);
        string[] byBalance = [.. (await users.Index("balance").GetPageAsync([])).Items.Select(item => item.Id)];
        foreach (string prefix in prefixes)
        {
            Assert.Equal(
                Enumerable.Range(0, UsersPerTerm).OrderBy(BalanceOf).Select(i => $"{prefix}{i}"),
                byBalance.Where(id => id.StartsWith(prefix, StringComparison.Ordinal)));
            JsonWriteResult<User> twin = await users.AddAsync("twin", new($"{prefix}7@example.com", 0, ""));
            Assert.Equal(JsonWriteStatus.UniqueViolation, twin.Status);
        }
    }

    // The exit code is ignored, because the doctor may also find an emulated node slow.
    private static Task AssertEqualReplicasAsync(ToolProcesses tool, NodeCluster cluster, int keys) =>
        PassesAsync(async () =>
        {
            string[] doctor = ["doctor", "--json", "--sample", "1s", "--endpoints", $"{cluster.Addresses[3]}"];
            ProgramResult result = await KvNodeProgram.RunAsync(doctor, TimeSpan.FromMinutes(5), tool.Program);
            JsonNode compared = JsonNode.Parse(result.Output)!["compared"]!.AsArray()
                .Single(group => (string?)group!["group"] == Store)!;
            Assert.Equal(("[1,2,3]", keys), (compared["equalNodes"]!.ToJsonString(), (int)compared["keys"]!));
        });

    private sealed record User(string Email, double Balance, string Padding);
}
