using System.Text.Json.Nodes;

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

    /// <summary>Overwrites a key on a new node, and returns the time of its first value.</summary>
    private async Task<long> StartAndWriteAsync()
    {
        await RunAsync($"init {Node(1)}");
        await RunNodeAsync(1);
        using ReplicationClient client = Connect(1);
        long early = (await client.KeyValueStore("kv").PutAsync("k", "early")).Position.Timestamp.Value;
        await client.KeyValueStore("kv").PutAsync("k", "last");
        return early;
    }
}
