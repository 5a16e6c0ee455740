using System.Collections.Concurrent;
using System.Diagnostics;
using Replication;
using Replication.Errors;
using Replication.Kv;

namespace MultiRegion;

/// <summary>An acknowledged write, with <see cref="Stopwatch"/> timestamps.</summary>
internal sealed record Write(string Key, string Value, long Started, long Acknowledged);

/// <summary>Starts a write of a new key every 20 ms, and remembers those that were acknowledged.</summary>
internal sealed class Writer(IKeyValueStore store, string prefix, WriteDurability durability = default)
{
    private const int MaxWrites = 100_000;

    // Each waiting GeoAcked write polls the standby, so few may be pending.
    private int MaxPending => durability == default ? 512 : 32;

    public ConcurrentQueue<Write> Writes { get; } = new();

    public async Task RunAsync(CancellationToken stop)
    {
        // Writes overlap, so that one which waits for its timeout does not hide that the store is back.
        List<Task> pending = [];
        for (int i = 0; i < MaxWrites && !stop.IsCancellationRequested; i++)
        {
            pending.RemoveAll(write => write.IsCompletedSuccessfully);
            if (pending.Count < MaxPending)
            {
                pending.Add(WriteAsync($"{prefix}{i}", $"{Guid.NewGuid()}", stop));
            }

            await Task.Delay(20, CancellationToken.None);
        }

        await Task.WhenAll(pending);
    }

    public TimeSpan RecoveryAfter(long time) =>
        Stopwatch.GetElapsedTime(time, Writes.Where(w => w.Started > time).Min(w => w.Acknowledged));

    public TimeSpan LongestPauseAfter(long time)
    {
        long[] times = [.. Writes.Select(w => w.Acknowledged).Order()];
        return times.Zip(times.Skip(1)).Where(gap => gap.Second > time)
            .Max(gap => Stopwatch.GetElapsedTime(gap.First, gap.Second));
    }

    public TimeSpan Fastest() => Writes.Min(w => Stopwatch.GetElapsedTime(w.Started, w.Acknowledged));

    private async Task WriteAsync(string key, string value, CancellationToken stop)
    {
        long started = Stopwatch.GetTimestamp();
        try
        {
            await store.PutAsync(key, value, durability: durability, cancellationToken: stop);
            Writes.Enqueue(new(key, value, started, Stopwatch.GetTimestamp()));
        }
        catch (Exception e) when (e is ReplicationException or OperationCanceledException)
        {
            // Rejected or indeterminate: the store promised nothing.
        }
    }
}
