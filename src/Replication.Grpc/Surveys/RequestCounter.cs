using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Surveys;

/// <summary>Counts the measurements of duration histograms by their first tag. Thread-safe.</summary>
/// <remarks>Listening makes every request take timestamps, so it lasts only while somebody reads the counts.</remarks>
internal sealed class RequestCounter(Func<Instrument, bool> isCounted, TimeProvider time) : IDisposable
{
    public const int Buckets = 104;
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);

    private const int BucketsPerDoubling = 4;
    private const int FailureSlot = 2 * Buckets;

    // Removed groups leave their names behind. Past this many, counting begins again.
    private const int MaxNames = 10_000;

    private readonly Lock _lock = new();
    private Run? _run;
    private ITimer? _idle;
    private bool _isDisposed;

    /// <summary>Counts the requests of one node. Its meter's tags tell it from others in the process.</summary>
    public static RequestCounter OfNode(Guid cluster, int node, TimeProvider time) => new(
        instrument => instrument is { Name: "replication.request.duration", Meter.Tags: { } tags }
            && tags.Contains(new("replication.node.id", node))
            && tags.Contains(new("replication.cluster.id", cluster.ToString())),
        time);

    public static RequestCounter OfGateway(TimeProvider time) =>
        new(instrument => instrument.Name == "replication.federation.request.duration", time);

    /// <summary>Gets the latency at a position between 0 and <see cref="Buckets"/>.</summary>
    public static double SecondsAt(double bucket) => Math.Pow(2, bucket / BucketsPerDoubling) / 1e6;

    /// <summary>Gets the counts of the visible names, and begins counting if necessary.</summary>
    public Activity Read(Func<string, bool>? isVisible = null)
    {
        Run run;
        lock (_lock)
        {
            if (_isDisposed)
            {
                return new();
            }

            if (_run?.Counts.Count > MaxNames)
            {
                Stop();
            }

            run = _run ??= new(isCounted, time.GetTimestamp());
            _idle ??= time.CreateTimer(_ => Stop(), null, IdleTimeout, Timeout.InfiniteTimeSpan);
            _idle.Change(IdleTimeout, Timeout.InfiniteTimeSpan);
        }

        return new()
        {
            RunId = run.Id,
            ElapsedMs = (long)time.GetElapsedTime(run.Start).TotalMilliseconds,
            Groups = { run.Counts.Where(pair => isVisible?.Invoke(pair.Key) != false).Select(ToMessage) },
        };
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _idle?.Dispose();
            Stop();
        }
    }

    private static RequestCounts ToMessage(KeyValuePair<string, long[]> pair)
    {
        RequestCounts counts = new() { Name = pair.Key, Failures = Volatile.Read(ref pair.Value[FailureSlot]) };
        for (uint slot = 0; slot < FailureSlot; slot++)
        {
            if (Volatile.Read(ref pair.Value[slot]) is > 0 and long count)
            {
                (slot < Buckets ? counts.Reads : counts.Writes).Add(slot % Buckets, count);
            }
        }

        return counts;
    }

    private void Stop()
    {
        lock (_lock)
        {
            _run?.Dispose();
            _run = null;
        }
    }

    private sealed class Run : IDisposable
    {
        private readonly MeterListener _listener = new();

        public Run(Func<Instrument, bool> isCounted, long start)
        {
            Start = start;
            _listener.InstrumentPublished = (instrument, listener) =>
            {
                if (isCounted(instrument))
                {
                    listener.EnableMeasurementEvents(instrument);
                }
            };
            _listener.SetMeasurementEventCallback<double>(Count);
            _listener.Start();
        }

        public ulong Id { get; } = (ulong)Random.Shared.NextInt64();

        public long Start { get; }

        public ConcurrentDictionary<string, long[]> Counts { get; } = new(StringComparer.Ordinal);

        public void Dispose() => _listener.Dispose();

        // The tags are the name, the operation (or a source's level), and last the outcome.
        private void Count(
            Instrument instrument, double seconds, ReadOnlySpan<KeyValuePair<string, object?>> tags, object? state)
        {
            if (tags is not [{ Value: string name }, { Value: var operation }, .., { Value: var outcome }])
            {
                return;
            }

            long[] counts = Counts.GetOrAdd(name, static _ => new long[FailureSlot + 1]);
            bool isWrite = operation is "write" or "txn" or "lease" or "compact" or "append" or "trim" or "propose"
                or "consumer" or "retention";
            int bucket = (int)Math.Min(Math.Log2(Math.Max(1, seconds * 1e6)) * BucketsPerDoubling, Buckets - 1);
            Interlocked.Increment(ref counts[isWrite ? Buckets + bucket : bucket]);
            if (outcome is not ("ok" or "condition_failed" or "partial" or "refused" or "canceled"))
            {
                Interlocked.Increment(ref counts[FailureSlot]);
            }
        }
    }
}
