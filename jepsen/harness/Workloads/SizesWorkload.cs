using System.Globalization;
using Harness.Drivers;
using Replication;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Workloads;

namespace Harness.Workloads;

/// <summary>Registers with long keys and values of every size, in a store four times as large as its cache. Half of
/// the conditions expect a value that is nearly the current one.</summary>
/// <param name="level">The level of reads.</param>
internal sealed class SizesWorkload(ReadConsistency level) : IWorkload
{
    // The smallest cache and the largest values and batches that a node accepts.
    private const int CacheBytes = 16 << 20;
    private const int ValueBytesMax = 2 << 20;
    private const int BatchBytesMax = 3 << 20;
    private const int KeyBytesMax = 4096;

    // Bulk keys always hold large values. Cold keys rest long enough to be evicted. Hot keys are contended, and are
    // replaced from time to time to keep their histories short.
    private const int BulkBytes = 512 << 10;
    private const int BulkKeys = 4 * CacheBytes / BulkBytes;
    private const int ColdKeys = 256;
    private const int FirstHotKey = BulkKeys + ColdKeys;
    private const int StepsPerHotKey = 100;
    private const int FailedPreloadsMax = 20;
    private static readonly int[] KeyLengths = [8, 31, 32, 255, 256, KeyBytesMax - 1, KeyBytesMax];
    private long _serial;
    private int _hotSteps;

    /// <inheritdoc/>
    public string Model => "cas-register";

    /// <inheritdoc/>
    public NodeProgram Program { get; } = NodeProgram.KeyValue with
    {
        Options =
        [
            "--value-cache-bytes-max", $"{CacheBytes}", "--value-bytes-max", $"{ValueBytesMax}",
            "--batch-bytes-max", $"{BatchBytesMax}",
        ],
    };

    /// <inheritdoc/>
    public async Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        // Cold keys first, so that the bulk evicts them. Two of them hold the extreme sizes.
        for (int key = FirstHotKey - 1; key >= 0;)
        {
            long failed = client.Unsuccessful;
            long value = key switch
            {
                BulkKeys => SizedValues.Empty,
                BulkKeys + 1 => SizedValues.IdOf(++_serial, ValueBytesMax),
                _ => DrawValue(client, key, ValueBytesMax),
            };
            await WriteAsync(client, key, value, cancellationToken).ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
            key -= client.Unsuccessful == failed ? 1 : 0;
            if (client.Unsuccessful > FailedPreloadsMax)
            {
                throw new TimeoutException($"{client.Unsuccessful} writes failed while the store was being filled.");
            }
        }
    }

    /// <inheritdoc/>
    public Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        int key = client.Random.Next(0, 100) switch
        {
            < 4 => client.Random.Next(0, BulkKeys),
            < 40 => client.Random.Next(BulkKeys, FirstHotKey),
            _ => FirstHotKey + (Interlocked.Increment(ref _hotSteps) / StepsPerHotKey),
        };
        return client.Random.Next(0, 100) switch
        {
            < 40 => ReadAsync(client, key, cancellationToken),
            < 65 => WriteAsync(client, key, DrawValue(client, key, ValueBytesMax), cancellationToken),
            _ => CompareAndSetAsync(client, key, cancellationToken),
        };
    }

    /// <inheritdoc/>
    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        for (int key = 0; key <= FirstHotKey + (_hotSteps / StepsPerHotKey); key++)
        {
            await ReadAsync(client, key, cancellationToken).ConfigureAwait(false);
        }
    }

    // Keys of one length differ only in their last bytes.
    private static byte[] BytesOf(int key) =>
        Keys.Bytes(key.ToString(CultureInfo.InvariantCulture).PadLeft(KeyLengths[key % KeyLengths.Length], 'k'));

    private long DrawValue(WorkloadClient client, int key, int bytesMax) => SizedValues.IdOf(
        Interlocked.Increment(ref _serial),
        key < BulkKeys ? BulkBytes : SizedValues.DrawSize(bound => client.Random.Next(0, bound), bytesMax));

    private async Task<HistoryValue?> ReadAsync(WorkloadClient client, int key, CancellationToken cancellationToken)
    {
        HistoryValue? seen = null;
        await client.ReadAsync("read", key, async () =>
        {
            KeyValueReadResult result =
                await client.Store.GetAsync(BytesOf(key), level, cancellationToken).ConfigureAwait(false);
            seen = result.Found ? SizedValues.Decode(result.Value.Span) : HistoryValue.Null;
            return Answer.Of(result, seen.Value);
        }).ConfigureAwait(false);
        return seen;
    }

    private static Task WriteAsync(WorkloadClient client, int key, long value, CancellationToken cancellationToken) =>
        client.WriteAsync(
            "write", key, value,
            () =>
                client.Store.TryPutAsync(BytesOf(key), SizedValues.Encode(value), cancellationToken: cancellationToken),
            _ => value);

    private async Task CompareAndSetAsync(WorkloadClient client, int key, CancellationToken cancellationToken)
    {
        if (await ReadAsync(client, key, cancellationToken).ConfigureAwait(false) is not { } expected
            || expected is { IsNull: false, Number: SizedValues.Corrupt })
        {
            return;
        }

        if (client.Random.Next(0, 2) == 0)
        {
            expected = expected.IsNull ? SizedValues.Empty
                : SizedValues.DrawNearMiss(expected.Number, bound => client.Random.Next(0, bound), ValueBytesMax);
        }

        ReadOnlyMemory<byte>? before =
            expected.IsNull ? default(ReadOnlyMemory<byte>?) : SizedValues.Encode(expected.Number);

        // The batch holds both values, the key twice, and headers.
        int room = BatchBytesMax - (before?.Length ?? 0) - (3 * KeyBytesMax);
        long value = DrawValue(client, key, Math.Min(room, ValueBytesMax));
        HistoryValue argument = HistoryValue.FromList(expected, value);
        await client.WriteAsync(
            "cas", key, argument,
            () => client.Store.TryCompareAndSetAsync(
                BytesOf(key), before, SizedValues.Encode(value), cancellationToken: cancellationToken),
            result => result.Outcome == WriteOutcome.Committed ? argument : HistoryValue.FromBoolean(false))
            .ConfigureAwait(false);
    }
}
