using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Load.Geo;

/// <summary>An acknowledged put, with <see cref="Stopwatch"/> timestamps.</summary>
internal readonly record struct TimedPut(long Revision, long Started, long Acknowledged);

/// <summary>Single puts of 256 random bytes, which do not compress, to 100,000 keys.</summary>
internal static class GeoLoad
{
    public const int Writers = 256;

    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(90);

    private const int MaxPending = 4096;

    public static byte[] NextKey() => Encoding.ASCII.GetBytes($"key{Random.Shared.Next(100_000):d8}");

    public static byte[] NextValue()
    {
        byte[] value = new byte[256];
        Random.Shared.NextBytes(value);
        return value;
    }

    /// <summary>Runs closed-loop writers while a condition holds.</summary>
    public static Task SaturateAsync(Func<bool> continues, Func<int, Task> write) =>
        Task.WhenAll(Enumerable.Range(0, Writers).Select(async writer =>
        {
            while (continues())
            {
                await write(writer);
            }
        }));

    /// <summary>Starts puts at a fixed rate while an action runs, and returns the acknowledged ones in order.</summary>
    /// <remarks>Puts overlap, so one that waits for its timeout does not hide that the store is back.</remarks>
    public static async Task<TimedPut[]> PaceAsync(
        IKeyValueStore store, double perSecond, Func<IEnumerable<TimedPut>, Task> action)
    {
        ConcurrentQueue<TimedPut> acknowledged = new();
        List<Task> pending = [];
        Task running = action(acknowledged);
        Stopwatch clock = Stopwatch.StartNew();
        for (long started = 0; !running.IsCompleted; await Task.Delay(1))
        {
            pending.RemoveAll(put => put.IsCompletedSuccessfully);
            for (double due = clock.Elapsed.TotalSeconds * perSecond; started < due && pending.Count < MaxPending;)
            {
                pending.Add(PutAsync());
                started++;
            }
        }

        await Task.WhenAll([running, .. pending]);
        return [.. acknowledged.OrderBy(put => put.Acknowledged)];

        async Task PutAsync()
        {
            long start = Stopwatch.GetTimestamp();
            if (await TryPutAsync(store) is { } revision)
            {
                acknowledged.Enqueue(new(revision, start, Stopwatch.GetTimestamp()));
            }
        }
    }

    /// <summary>Returns the revision; null if the put was not acknowledged.</summary>
    public static async Task<long?> TryPutAsync(IKeyValueStore store)
    {
        try
        {
            KeyValueWriteResult result = await store.PutAsync(NextKey(), NextValue());
            return result.Outcome == WriteOutcome.Committed ? result.Revision : null;
        }
        catch (ReplicationException)
        {
            return null;
        }
    }

    /// <summary>Waits until a put that starts from now on has been acknowledged.</summary>
    public static Task NextPutAsync(IEnumerable<TimedPut> acknowledged)
    {
        long now = Stopwatch.GetTimestamp();
        return UntilAsync("a put", () => Task.FromResult(acknowledged.Any(put => put.Started > now)));
    }

    /// <summary>Polls a condition every 5 ms, through errors that are safe to retry.</summary>
    public static async Task UntilAsync(string what, Func<Task<bool>> condition)
    {
        string? lastError = null;
        for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < Patience; await Task.Delay(5))
        {
            try
            {
                if (await condition())
                {
                    return;
                }
            }
            catch (ReplicationException error) when (error.IsSafeToRetry)
            {
                lastError = error.Message;
            }
        }

        throw new TimeoutException($"Waited {Patience.TotalSeconds} s for {what}. {lastError}");
    }

    public static double Milliseconds(long from, long to) => Stopwatch.GetElapsedTime(from, to).TotalMilliseconds;
}
