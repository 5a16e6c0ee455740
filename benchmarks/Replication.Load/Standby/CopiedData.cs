using System.Globalization;
using System.Text;
using Replication.Load.Parts;
using Replication.Load.Streams;

namespace Replication.Load.Standby;

/// <summary>What a standby copies: the keys of a store or the records of a log, written in batches.</summary>
/// <param name="Name">The name of its part, and the start of its figures.</param>
/// <param name="Count">How many items a first copy or a backlog has.</param>
internal sealed record CopiedData(string Name, string Label, int Count, bool IsLog = false, bool IsJson = false)
{
    public const int BatchSize = 1000;

    private const int ValueBytes = 256;

    private static readonly Lazy<byte[][]> Orders = new(() => [.. Enumerable.Range(0, 50_000).Select(OrderOf)]);

    public static CopiedData Store { get; } = new("standby-store", "Store", 250_000);

    public static CopiedData Log { get; } = new("standby-log", "Log", 500_000, IsLog: true);

    public static CopiedData Json { get; } = new("standby-json", "Store, JSON", 250_000, IsJson: true);

    public static CopiedData[] All { get; } = [Store, Log, Json];

    /// <summary>Writes numbered items, with four batches in flight.</summary>
    public Task WriteAsync(ReplicationClient client, string group, int first, int count) => Parallel.ForEachAsync(
        Enumerable.Range(first, count).Chunk(BatchSize), new ParallelOptions { MaxDegreeOfParallelism = 4 },
        async (numbers, token) =>
        {
            if (IsLog)
            {
                LogMessage[] records = Array.ConvertAll(numbers, number => new LogMessage(ValueOf(number)));
                (await client.ReplicatedLog(group).TryAppendBatchAsync(records, cancellationToken: token))
                    .EnsureCommitted();
                return;
            }

            KeyValueBatch batch = new(BatchSize);
            Array.ForEach(numbers, number => batch.Put(KeyOf(number), ValueOf(number)));
            (await client.KeyValueStore(group).TryWriteAsync(batch, cancellationToken: token)).EnsureCommitted();
        });

    /// <summary>Checks that a standby has all items. Batches may have overtaken each other.</summary>
    public async Task VerifyAsync(ReplicationClient client, string group, int count)
    {
        IAsyncEnumerable<ReadOnlyMemory<byte>> values = IsLog
            ? client.ReplicatedLog(group).ReadAsync(1, consistency: ReadConsistency.ConsistentPrefix)
                .Select(record => record.Value)
            : client.KeyValueStore(group).EnumerateAsync("key", ReadConsistency.ConsistentPrefix)
                .Select(item => item.Value);
        long expected = Enumerable.Range(0, count).Sum(number => HashOf(ValueOf(number)));
        PartRun.Require(await values.Select(HashOf).SumAsync() == expected, $"The copy of {group} has other values.");
    }

    private static long HashOf(ReadOnlyMemory<byte> value)
    {
        HashCode hash = default;
        hash.AddBytes(value.Span);
        return hash.ToHashCode();
    }

    private static byte[] KeyOf(int number)
    {
        byte[] key = [.. "key00000000"u8];
        number.TryFormat(key.AsSpan(3), out _, "d8", CultureInfo.InvariantCulture);
        return key;
    }

    // About 250 bytes, with the same names and different values in each.
    private static byte[] OrderOf(int number)
    {
        Random random = new(number);
        string status = random.GetItems(["created", "paid", "shipped", "delivered", "returned"], 1)[0];
        string city = random.GetItems(["Lisbon", "Oslo", "Toronto", "Osaka", "Nairobi", "Lima"], 1)[0];
        DateTime created = DateTime.UnixEpoch.AddSeconds(1.7e9 + random.Next(30_000_000));
        return Encoding.UTF8.GetBytes(
            $$"""{"id":"{{Guid.NewGuid()}}","customer":"customer-{{random.Next(1_000_000)}}","status":"{{status}}","""
            + $$"""
                "createdAt":"{{created:s}}Z","city":"{{city}}","lines":[{{Line()}},{{Line()}}]}
                """);

        string Line() =>
            $$"""{"sku":"SKU-{{random.Next(100_000)}}","count":{{random.Next(9)}},"cents":{{random.Next(20_000)}}}""";
    }

    private ReadOnlyMemory<byte> ValueOf(int number) =>
        IsJson ? Orders.Value[number % Orders.Value.Length] : Records.At(number, ValueBytes);
}
