using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace Replication.SystemTests.Backup;

/// <summary>Compares restored stores with the acknowledged writes. BACKUP_KEYS sets the size.</summary>
[Trait("Size", "Full")]
public sealed class BackupUnderLoadTests(ITestOutputHelper output) : BackupToolTest
{
    private const long ToolHeapBytes = 64 << 20;

    private static readonly int Keys =
        int.Parse(Environment.GetEnvironmentVariable("BACKUP_KEYS") ?? "50000", CultureInfo.InvariantCulture);

    // A seed of 0 is a delete.
    private readonly List<(long Revision, int Key, int Seed)> _writes = [];
    private readonly Random _random = new(54);

    [Fact]
    public async Task A_backup_under_load_restores_to_the_state_at_its_revision()
    {
        await RunAsync($"init {Node(1)}");
        Process node = await RunNodeAsync(1);
        using ReplicationClient client = Connect(1);
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(500))
        {
            await WriteAsync(client, keys, deletes: 0);
        }

        string create = $"backup create --to backups --endpoints {Address(1)} --timeout 1min --json --incremental";
        List<long> revisions = [];
        while (revisions.Count < 2)
        {
            Task<string> backup = MeasureAsync(create, ToolHeapBytes);
            for (int i = 0; i < 20_000 && !backup.IsCompleted; i++)
            {
                await WriteAsync(client, [.. Enumerable.Range(_random.Next(Keys - 10), 10)], deletes: 2);
            }

            revisions.Add((long)JsonNode.Parse(await backup)!["revision"]!);
            output.WriteLine($"The store reached revision {_writes[^1].Revision} meanwhile.");
        }

        node.Kill();
        Assert.True(revisions[1] > revisions[0]);
        await MeasureAsync("backup verify backups", ToolHeapBytes);
        await RestoreAndCompareAsync(1, revisions[0]);
        await RestoreAndCompareAsync(2, revisions[1]);
    }

    private static byte[] KeyOf(int key) => Encoding.ASCII.GetBytes($"key/{key:D8}");

    private static byte[] ValueOf(int seed)
    {
        byte[] value = new byte[1000];
        Array.Fill(value, (byte)seed);
        BitConverter.GetBytes(seed).CopyTo(value, seed % 997);
        return value;
    }

    private async Task WriteAsync(ReplicationClient client, int[] keys, int deletes)
    {
        KeyValueBatch batch = new();
        int[] seeds = [.. keys.Select((_, i) => i < deletes ? 0 : _random.Next(1, int.MaxValue))];
        foreach ((int key, int seed) in keys.Zip(seeds))
        {
            _ = seed == 0 ? batch.Delete(KeyOf(key)) : batch.Put(KeyOf(key), ValueOf(seed));
        }

        KeyValueWriteResult result = await client.KeyValueStore("kv").TryWriteAsync(batch);
        Assert.Equal(WriteOutcome.Committed, result.Outcome);
        _writes.AddRange(keys.Zip(seeds, (key, seed) => (result.Revision, key, seed)));
    }

    private async Task RestoreAndCompareAsync(int backup, long revision)
    {
        var expected = new (long Create, long Mod, long Changes, int Seed)[Keys];
        foreach ((long at, int key, int seed) in _writes.TakeWhile(write => write.Revision <= revision))
        {
            (long created, _, long changes, _) = expected[key];
            expected[key] = seed == 0 ? default : (created == 0 ? at : created, at, changes + 1, seed);
        }

        await MeasureAsync($"backup restore backups --backup {backup} {Node(backup + 1)}", (192 << 20) + (320L * Keys));
        Process node = await RunNodeAsync(backup + 1);
        using ReplicationClient client = Connect(backup + 1);
        await using IAsyncEnumerator<KeyValueItem> items =
            client.KeyValueStore("kv").EnumerateAsync().GetAsyncEnumerator();
        foreach ((int key, var state) in expected.Index().Where(each => each.Item.Seed != 0))
        {
            Assert.True(await items.MoveNextAsync());
            KeyValueItem item = items.Current;
            Assert.True(
                item.Key.Span.SequenceEqual(KeyOf(key)) && item.Value.Span.SequenceEqual(ValueOf(state.Seed))
                    && (item.CreateRevision, item.ModRevision, item.ChangeCount, state.Seed) == state,
                $"Key {key} differs.");
        }

        Assert.False(await items.MoveNextAsync());
        node.Kill();
    }

    private async Task<string> MeasureAsync(string arguments, long heapLimit)
    {
        Stopwatch time = Stopwatch.StartNew();
        string result = await RunAsync(arguments, heapLimit: heapLimit);
        output.WriteLine($"{arguments}\n{time.Elapsed.TotalSeconds:F1} s, heap limit {heapLimit >> 20} MiB\n{result}");
        return result;
    }
}
