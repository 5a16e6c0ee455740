using System.Diagnostics;
using System.Text.Json.Nodes;
using Replication.Hosting;

namespace Replication.SystemTests.Backup;

public sealed class BackupScheduleTests : BackupToolTest
{
    [Fact]
    public async Task An_encrypted_node_backs_itself_up_to_S3_and_prunes()
    {
        await using MockAws aws = await MockAws.StartAsync();
        (Variables["AWS_ACCESS_KEY_ID"], Variables["AWS_SECRET_ACCESS_KEY"]) = ("test", "test-secret");
        string location = $"s3://bucket/prod --s3-endpoint {aws.Url} --s3-region us-east-1";
        string key = KeyFile.Create(PathOf("keys")).CurrentKeyId;
        await RunAsync($"init {Node(1)}");
        Process node = await RunNodeAsync(1, "--encryption-key keys --backup-to s3://bucket/prod --backup-keep 2 "
            + $"--backup-s3-endpoint {aws.Url} --backup-s3-region us-east-1 --backup-interval 1s "
            + "--backup-full-interval 0s");
        using ReplicationClient source = Connect(1);
        await source.KeyValueStore("kv").PutAsync("k", "v");

        // The next number may belong to a backup that began before the write.
        int stale = (await ListAsync()).Select(NumberOf).DefaultIfEmpty().Max() + 1;
        await ForAsync(ListAsync, backups => backups is [var oldest, ..] && NumberOf(oldest) > stale);

        node.Kill();
        await node.WaitForExitAsync();
        Assert.Matches("minutes or months", await RunAsync($"backup prune {location} --keep 6m", 2));
        Assert.Matches("last good backup", await RunAsync($"backup prune {location} --keep 1 --json"));
        JsonNode last = (await ListAsync()).Last(backup => $"{backup["state"]}" == "verified");
        Assert.Equal([key], last["keys"]!.AsArray().GetValues<string>());
        await RunAsync($"backup restore {location} {Node(2)} --backup {NumberOf(last)} --encryption-key keys");
        await RunNodeAsync(2, "--encryption-key keys");
        using ReplicationClient restored = Connect(2);
        Assert.Equal("v", await restored.KeyValueStore("kv").GetStringAsync("k"));

        async Task<JsonNode[]> ListAsync() => [.. (await RunAsync($"backup list {location} --json"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!)];
    }

    [Fact]
    public async Task Listing_a_missing_directory_fails()
    {
        await File.WriteAllTextAsync(PathOf("file"), "");

        Assert.Matches("no directory", await RunAsync("backup list missing", 2));
        Assert.Matches("no directory", await RunAsync("backup list file/below", 2));
    }

    [Fact]
    public async Task Status_shows_a_failing_schedule()
    {
        await File.WriteAllTextAsync(PathOf("file"), "");
        await RunAsync($"init {Node(1)}");
        await RunNodeAsync(1, "--backup-to file/below --backup-interval 1s");
        using ReplicationClient source = Connect(1);
        await source.KeyValueStore("kv").PutAsync("k", "v");

        await ForAsync(
            () => RunAsync($"status --endpoints {Address(1)} --timeout 1min"),
            status => status.Contains("The backup schedule fails on node 1", StringComparison.Ordinal));
    }

    private static int NumberOf(JsonNode backup) => (int)backup["backup"]!;
}
