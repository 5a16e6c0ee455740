using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using KvProcesses.Clients;
using KvProcesses.Workloads;

namespace Replication.Recovery;

/// <summary>Writes 16-byte keys with 100-byte random values, and checks them against the acknowledged writes.</summary>
/// <remarks>A key belongs to one writer, so its versions reach the store in order.</remarks>
internal sealed class VersionedKeys(int count)
{
    public const int Writers = 16;
    private const int FillBatch = 500;
    private const int ValueBytes = 100;
    private readonly int[] _acknowledged = new int[count];
    private readonly int[][] _latest = [.. Enumerable.Repeat<int[]>([], Writers)];
    private int _version;
    private long _writes;

    public long Writes => Volatile.Read(ref _writes);

    public Task FillAsync(IKeyValueStore store, CancellationToken limit) => Parallel.ForEachAsync(
        Enumerable.Range(0, count).Chunk(FillBatch),
        new ParallelOptions { MaxDegreeOfParallelism = Writers, CancellationToken = limit },
        async (keys, token) =>
        {
            await WriteAsync(store, keys, token);
            if (keys[0] > 0 && keys[0] % 1_000_000 == 0)
            {
                Console.WriteLine($"  filled {keys[0]:N0}");
            }
        });

    /// <summary>Overwrites random keys until it is canceled.</summary>
    public Task OverwriteAsync(IKeyValueStore store, int batch, CancellationToken stop) =>
        Task.WhenAll(Enumerable.Range(0, Writers).Select(async writer =>
        {
            try
            {
                while (true)
                {
                    int[] keys =
                    [
                        .. Enumerable.Range(0, batch)
                            .Select(_ => (Random.Shared.Next(count / Writers) * Writers) + writer).Distinct(),
                    ];
                    await WriteAsync(store, keys, stop);
                    _latest[writer] = keys;
                }
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // The write in progress may or may not have been committed.
            }
        }));

    /// <summary>Writes new versions, and retries until that is acknowledged.</summary>
    public async Task WriteAsync(IKeyValueStore store, int[] keys, CancellationToken stop)
    {
        stop.ThrowIfCancellationRequested();
        int version = Interlocked.Increment(ref _version);
        KeyValueBatch batch = new(keys.Length);
        Array.ForEach(keys, key => batch.Put(KeyOf(key), ValueOf(key, version)));
        while ((await store.TryWriteAsync(batch, cancellationToken: stop)).Outcome != WriteOutcome.Committed)
        {
            await Task.Delay(5, stop);
        }

        Array.ForEach(keys, key => _acknowledged[key] = version);
        Interlocked.Add(ref _writes, keys.Length);
    }

    /// <summary>Checks one key with a linearizable read.</summary>
    public async Task CheckAsync(IKeyValueStore store, int key, CancellationToken limit) =>
        Check(key, (await store.GetAsync(KeyOf(key), cancellationToken: limit)).Value.Span);

    /// <summary>Checks the last acknowledged batch of each writer.</summary>
    public Task CheckLatestAsync(IKeyValueStore store, CancellationToken limit) => Parallel.ForEachAsync(
        _latest.SelectMany(keys => keys), limit, async (key, token) => await CheckAsync(store, key, token));

    public async Task CheckAllAsync(ClusterClient client, int node)
    {
        int found = 0;
        await foreach (KeyValueItem item in client.ScanReplicaAsync(node))
        {
            Check(found++, item.Value.Span);
        }

        if (found != count)
        {
            throw new InvalidOperationException($"The store has {found} of {count} keys.");
        }
    }

    private static byte[] KeyOf(int key) => Encoding.ASCII.GetBytes(key.ToString("D16", CultureInfo.InvariantCulture));

    private static byte[] ValueOf(int key, int version)
    {
        byte[] value = new byte[ValueBytes];
        SplitMix64 random = new(((ulong)key << 32) | (uint)version);
        BinaryPrimitives.WriteInt32LittleEndian(value, version ^ MaskOf(key));
        for (int at = sizeof(int); at < ValueBytes; at += sizeof(ulong))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(value.AsSpan(at), random.Next());
        }

        return value;
    }

    // Keeps the version from compressing.
    private static int MaskOf(int key) => (int)SplitMix64.Mix((ulong)key);

    private void Check(int key, ReadOnlySpan<byte> value)
    {
        int version = value.Length == ValueBytes ? BinaryPrimitives.ReadInt32LittleEndian(value) ^ MaskOf(key) : -1;
        if (version < _acknowledged[key] || !value.SequenceEqual(ValueOf(key, version)))
        {
            throw new InvalidOperationException(
                $"Key {key} has a wrong value (version {version}); version {_acknowledged[key]} was acknowledged.");
        }
    }
}
