using System.Collections.Concurrent;
using KvProcesses.Verification;
using Replication;

namespace KvProcesses.Workloads;

/// <summary>Runs verified scans and compare-and-sets beside a <see cref="StampedLoad"/> that has written every key.
/// Keys are drawn uniformly, so in a large store most values come from disk.</summary>
/// <param name="store">The store.</param>
/// <param name="ledger">The ledger of the other load; it also records these writes.</param>
public sealed class ScanAndCompareLoad(RemoteKeyValueStore store, WriteLedger ledger)
{
    private const int ScanItemsMax = 16;
    private const int FindingsMax = 20;

    // The expected and the new value travel in one batch, which holds 2 MiB by default, keys included.
    private const int BothValuesBytesMax = (2 << 20) - 1024;
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(10);
    private readonly ConcurrentQueue<string> _findings = new();
    private readonly long _writer = StampedLoad.NewWriter();
    private long _sequence;
    private long _scans;
    private long _compareAndSets;

    /// <summary>Gets how many scans were verified.</summary>
    public long Scans => Interlocked.Read(ref _scans);

    /// <summary>Gets how many compare-and-sets were committed.</summary>
    public long CompareAndSets => Interlocked.Read(ref _compareAndSets);

    /// <summary>Gets the first wrong results and unexpected errors, one line each.</summary>
    public IReadOnlyCollection<string> Findings => _findings;

    /// <summary>Runs until it is cancelled.</summary>
    /// <param name="clients">How many clients, each with one call in flight.</param>
    /// <param name="seed">Seed of the random numbers.</param>
    /// <param name="cancellationToken">Ends the load.</param>
    /// <returns>Completes when all clients have stopped.</returns>
    public Task RunAsync(int clients, ulong seed, CancellationToken cancellationToken) =>
        Task.WhenAll(Enumerable.Range(0, clients).Select(
            number => RunClientAsync(new SplitMix64(~seed + SplitMix64.Mix((ulong)number)), cancellationToken)));

    private async Task RunClientAsync(SplitMix64 random, CancellationToken stop)
    {
        await Task.Yield();
        while (!stop.IsCancellationRequested)
        {
            int key = random.Next(0, ledger.Keys);
            try
            {
                await ScanAsync(key, random.Next(1, ScanItemsMax + 1), stop).ConfigureAwait(false);
                await CompareAndSetAsync(key, random, stop).ConfigureAwait(false);
            }
            catch (Exception e) when (e is ReplicationException or ArgumentException or OperationCanceledException)
            {
                bool isExpected = e is OperationCanceledException or ReplicationException { IsSafeToRetry: true };
                Require(isExpected, key, e.Message);
                await Task.Delay(RetryPause, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }

    // A page may end early at its size limit, but it must start at the first key and skip none.
    private async Task ScanAsync(int first, int limit, CancellationToken stop)
    {
        long[] floors =
            [.. Enumerable.Range(first, Math.Min(limit, ledger.Keys - first)).Select(ledger.HighestAcknowledged)];
        IReadOnlyList<KeyValueItem> items = await store
            .ScanAsync(StampedLoad.KeyName(first), default, limit, cancellationToken: stop).ConfigureAwait(false);
        Require(items.Count > 0 && items.Count <= floors.Length, first, $"a scan returned {items.Count} items");
        int key = first;
        foreach ((KeyValueItem item, long floor) in items.Zip(floors))
        {
            Require(item.Key.Span.SequenceEqual(StampedLoad.KeyName(key).Span), key, "a scan skipped it");
            Require(ValueStamp.TryRead(key, item.Value.Span, out _), key, "a scan returned a damaged value");
            Require(item.Version.Value >= floor, key, "a scan returned a stale value");
            key++;
        }

        Interlocked.Increment(ref _scans);
    }

    private async Task CompareAndSetAsync(int key, SplitMix64 random, CancellationToken stop)
    {
        ReadOnlyMemory<byte> name = StampedLoad.KeyName(key);
        KeyValueReadResult read = await store.GetAsync(name, cancellationToken: stop).ConfigureAwait(false);
        if (!Require(ValueStamp.TryRead(key, read.Value.Span, out _), key, "a read returned a damaged value or none"))
        {
            return;
        }

        byte[] nearlyEqual = read.Value.ToArray();
        nearlyEqual[random.Next(0, nearlyEqual.Length)] ^= 1;
        KeyValueWriteResult result = await WriteAsync(key, nearlyEqual, stop).ConfigureAwait(false);
        Require(result.Outcome != WriteOutcome.Committed, key, "a compare-and-set accepted a wrong value");

        bool isOutdated = ledger.HighestAcknowledged(key) > read.Version.Value;
        result = await WriteAsync(key, read.Value, stop).ConfigureAwait(false);
        if (result.Outcome == WriteOutcome.Committed)
        {
            Require(!isOutdated, key, "a compare-and-set accepted an overwritten value");
            Interlocked.Increment(ref _compareAndSets);
        }
        else if (result.Outcome == WriteOutcome.ConditionFailed)
        {
            KeyValueReadResult now = await store.GetAsync(name, cancellationToken: stop).ConfigureAwait(false);
            Require(now.Version > read.Version, key, "a compare-and-set refused the current value");
        }
    }

    private async Task<KeyValueWriteResult> WriteAsync(int key, ReadOnlyMemory<byte> expected, CancellationToken stop)
    {
        ValueStamp stamp = new(_writer, Interlocked.Increment(ref _sequence));
        byte[] value = stamp.ToValue(key, Math.Min(expected.Length, BothValuesBytesMax - expected.Length));
        KeyValueWriteResult result = new() { Outcome = WriteOutcome.Indeterminate };
        try
        {
            result = await store.TryCompareAndSetAsync(
                StampedLoad.KeyName(key), expected, value, cancellationToken: stop)
                .ConfigureAwait(false);
            return result;
        }
        finally
        {
            ledger.Add(key, stamp, result);
        }
    }

    private bool Require(bool condition, int key, string finding)
    {
        if (!condition && _findings.Count < FindingsMax)
        {
            _findings.Enqueue($"key {key}: {finding}");
        }

        return condition;
    }
}
