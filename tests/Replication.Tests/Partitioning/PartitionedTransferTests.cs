using System.Text;

namespace Replication.Tests.Partitioning;

public sealed class PartitionedTransferTests : PartitionTestBase
{
    [Fact]
    public async Task A_store_is_repartitioned_with_its_expiry()
    {
        (PartitionedStore source, PartitionedStore target) =
            (await CreateStoreAsync("a", 2), await CreateStoreAsync("b", 5));
        await source.ImportAsync(Input(Lines("")), new() { KeyPrefix = "p/" });

        await target.ImportAsync(Input(await ExportAsync(output => source.ExportAsync(output))));

        Assert.Equal(Lines("p/"), (await ExportAsync(output => target.ExportAsync(output)))[1..^1]);

        static string[] Lines(string prefix) => [.. Enumerable.Range(1000, 2500).Select(i => i % 100 == 0
            ? $$"""{"key":"{{prefix}}{{i}}","value":"v","expiresAt":"{{i + 2000}}-01-01T00:00:00Z"}"""
            : $$"""{"key":"{{prefix}}{{i}}","value":"v"}""")];
    }

    [Fact]
    public async Task A_problem_in_one_partition_leaves_all_unchanged()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        string[] keys = [KeyIn(0, 2), KeyIn(1, 2), KeyIn(1, 2)];

        var error = await Assert.ThrowsAsync<ImportFormatException>(
            () => store.ImportAsync(Input([.. keys.Select(key => $$"""{"key":"{{key}}","value":"v"}""")])));

        Assert.Equal((3L, 0L), (error.Line, await store.CountAsync()));
    }

    [Fact]
    public async Task An_interrupted_repartitioning_of_a_log_resumes_in_key_order()
    {
        (PartitionedLog source, PartitionedLog target) = (await CreateLogAsync("a", 3), await CreateLogAsync("b", 10));
        await source.ImportAsync(Input([.. Enumerable.Range(0, 300).Select(i => Line($"k{i % 100}", i / 100))]), ByKey);
        await source.Partitions[2].AppendStringAsync("direct");
        string[] export = await ExportAsync(output => source.ExportAsync(output));

        await Assert.ThrowsAsync<IOException>(
            () => target.ImportAsync(Input(export), new() { Progress = new Crash() }));
        ImportResult resumed = await target.ImportAsync(Input(export));

        Assert.True(resumed is { Skipped: > 0, Imported: > 0 }, $"{resumed}");
        var keys = await target.ReadAsync()
            .ToLookupAsync(each => each.Record.Headers.GetValueOrDefault(PartitionedLog.KeyHeader, ""));
        Assert.Equal(101, keys.Count);
        Assert.All(keys, key => Assert.Equal(
            key.Key == "" ? (2, "direct") : (target.PartitionOf(key.Key), "012"),
            (key.First().Partition, string.Concat(key.Select(each => each.Record.ReadString())))));
    }

    [Fact]
    public async Task Different_inputs_with_the_same_share_for_a_partition_are_both_imported()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        string shared = Line(KeyIn(1, 2), 0);
        await log.ImportAsync(Input(Line(KeyIn(0, 2), 1), shared), ByKey);

        Assert.Equal(new(2, 2, 0), await log.ImportAsync(Input(Line(KeyIn(0, 2), 2), shared), ByKey));
    }

    [Fact]
    public async Task Records_need_a_key_and_a_trimmed_log_needs_a_position()
    {
        const string Record = """{"value":"v"}""";
        PartitionedLog log = await CreateLogAsync("l", 2);
        await Assert.ThrowsAsync<ImportFormatException>(() => log.ImportAsync(Input(Record)));
        await log.PartitionFor("k").TrimAsync(await log.AppendStringAsync("k", "old") + 1);
        ImportOptions options = new() { PartitionKey = "k" };

        var doubt = await Assert.ThrowsAsync<ReplicationException>(() => log.ImportAsync(Input(Record), options));
        options.SearchAfter = await log.SeekAsync(LogStart.End);

        Assert.Contains($"SearchAfter to {options.SearchAfter}", doubt.Message);
        Assert.Equal(new(1, 1, 0), await log.ImportAsync(Input(Record), options));
        Assert.Equal(new(1, 0, 1), await log.ImportAsync(Input(Record), options));
    }

    [Fact]
    public async Task A_record_without_a_key_follows_its_former_partition()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);

        await log.ImportAsync(Input("""{"partition":3.0,"value":"v"}"""));

        Assert.Equal(1, (await log.ReadAsync().SingleAsync()).Partition);
    }

    private static ImportOptions ByKey => new() { KeyField = "id", ValueField = "n" };

    private static string Line(string key, int number) => $$"""{"id":"{{key}}","n":{{number}}}""";

    private static MemoryStream Input(params string[] lines) => new(Encoding.UTF8.GetBytes(string.Join('\n', lines)));

    private static async Task<string[]> ExportAsync(Func<Stream, Task> export)
    {
        using MemoryStream output = new();
        await export(output);
        return Encoding.UTF8.GetString(output.ToArray()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private sealed class Crash : IProgress<ImportResult>
    {
        public void Report(ImportResult value)
        {
            if (value.Imported > 0)
            {
                throw new IOException("The importer stops.");
            }
        }
    }
}
