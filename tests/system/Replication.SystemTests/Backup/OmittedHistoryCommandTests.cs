using System.Text.Json.Nodes;
using Replication.Grpc;
using Replication.SystemTests.Upgrades;

namespace Replication.SystemTests.Backup;

public sealed class OmittedHistoryCommandTests : BackupToolTest
{
    private string Create => $"backup create --to backups --endpoints {Address(1)} --timeout 1min --json";

    [Fact]
    public async Task The_tool_shows_the_earliest_time_and_refuses_an_earlier_one()
    {
        long early = await StartAndWriteAsync();

        await RunAsync($"{Create} --omit-history");

        JsonNode row = JsonNode.Parse(await RunAsync("backup verify backups --json"))!;
        Assert.Equal("omitted", (string?)row["history"]);
        string restore = $"backup restore backups {Node(2)} --timestamp";
        Assert.Matches("omits earlier history", await RunAsync($"{restore} {early}", 2));
        Assert.Matches("kv +store +3 ", await RunAsync($"{restore} {row["earliest"]}"));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_node_of_0_4_sends_its_history_and_the_backup_says_so()
    {
        long early = await StartAndWriteAsync(await ReleasedToolAsync());

        Assert.DoesNotMatch("omitted", await RunAsync($"{Create} --omit-history"));

        Assert.Matches("kv +store +2 ", await RunAsync($"backup restore backups {Node(2)} --timestamp {early}"));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task The_tool_of_0_4_neither_reads_it_nor_prunes_for_it()
    {
        string released = await ReleasedToolAsync();
        await StartAndWriteAsync(options: "--hold-upgrade true");
        await RunAsync(Create);
        await RunAsync($"{Create} --omit-history");
        await RunAsync($"{Create} --incremental");

        Program = released;

        Assert.Matches("has format 4", await RunAsync("backup verify backups", 2));
        Assert.Matches("has format 4", await RunAsync($"backup restore backups {Node(2)}", 2));
        Assert.Matches("has format 4", await RunAsync($"{Create} --incremental", 2));
        Assert.DoesNotMatch("delete", await RunAsync("backup prune backups --keep 1"));
        Assert.Matches("kv +store +3 ", await RunAsync($"backup restore backups {Node(2)} --backup 1"));
    }

    private static async Task<string> ReleasedToolAsync() =>
        Path.Combine(Path.GetDirectoryName(await ReleasedNode.BuildAsync("10761f4c"))!, "Replication.Cli.dll");

    /// <summary>Overwrites a key on a new node, and returns the time of its first value.</summary>
    private async Task<long> StartAndWriteAsync(string? program = null, string options = "")
    {
        Program = program;
        await RunAsync($"init {Node(1)}");
        await RunNodeAsync(1, options);
        Program = null;
        using ReplicationClient client = Connect(1);
        long early = (await client.KeyValueStore("kv").PutAsync("k", "early")).Position.Timestamp.Value;
        await client.KeyValueStore("kv").PutAsync("k", "last");
        return early;
    }
}
