using System.Threading.RateLimiting;
using Polly;
using Polly.CircuitBreaker;

namespace Replication.Federation.Routing;

/// <summary>The resilience pipeline and health of a source's gets or scans at one level. Thread-safe.</summary>
/// <remarks>Levels fail separately: a node without a quorum still serves a consistent prefix. So do scans:
/// a table without an index for them still serves gets.</remarks>
internal sealed class Circuit
{
    private const long Never = long.MinValue;

    private readonly string _name;
    private readonly TimeSpan _breakDuration;
    private readonly TimeProvider _time;
    private readonly FailureLog _log;
    private long _openedAt = Never;
    private long _failedAt = Never;

    public Circuit(string name, SourceOptions options, RateLimiter[] limiters, TimeProvider time, FailureLog log)
    {
        (_name, _breakDuration, _time, _log) = (name, options.BreakDuration, time, log);
        Latency = new(time);

        // The timeout includes the queue. The breaker is innermost, so that rejections do not count as successes.
        ResiliencePipelineBuilder builder = new() { TimeProvider = time };
        builder.AddTimeout(options.Timeout);
        Array.ForEach(limiters, limiter => builder.AddRateLimiter(limiter));
        Pipeline = builder
            .AddCircuitBreaker(new CircuitBreakerStrategyOptions
            {
                FailureRatio = 0.5,
                MinimumThroughput = 5,
                SamplingDuration = TimeSpan.FromSeconds(5) + (options.Timeout * 5),
                BreakDuration = _breakDuration,
                ShouldHandle = static call => new(Attempt.IsFault(call.Outcome.Exception)),
                OnOpened = _ =>
                {
                    Volatile.Write(ref _openedAt, time.GetTimestamp());
                    return default;
                },
            })
            .Build();
    }

    public ResiliencePipeline Pipeline { get; }

    // Polly's own state stays Open until the next request, which the planner would never send.
    public bool IsOpen => IsRecent(Volatile.Read(ref _openedAt));

    public bool HasFailed => IsRecent(Volatile.Read(ref _failedAt));

    public LatencyWindow Latency { get; }

    /// <summary>Keeps other reads away from a failed source while one request probes it.</summary>
    public void Begin(long timestamp)
    {
        if (Volatile.Read(ref _failedAt) is not Never and long failedAt)
        {
            Interlocked.CompareExchange(ref _failedAt, timestamp, failedAt);
        }
    }

    public void End(Exception? error, bool isMeasured)
    {
        if (error is null)
        {
            if (Interlocked.Exchange(ref _failedAt, Never) != Never)
            {
                _log.Recovered(_name);
            }
        }
        else if (Attempt.IsFault(error) || Lowers(error, isMeasured))
        {
            Volatile.Write(ref _failedAt, _time.GetTimestamp());
            Log(error);
        }
    }

    public void Log(Exception? error)
    {
        if (Attempt.IsFault(error))
        {
            _log.Failed(_name, error!);
        }
    }

    // These refusals rank a copy last, unless its measured lag does that. Its circuit stays closed, because it may
    // meet other bounds and tokens, or be promoted.
    private static bool Lowers(Exception error, bool isMeasured) => error is NotPrimaryException || (!isMeasured
        && error is KeyValueStoreException { Error: StoreError.TooStale or StoreError.SessionNotReady });

    private bool IsRecent(long timestamp) => timestamp != Never && _time.GetElapsedTime(timestamp) < _breakDuration;
}
