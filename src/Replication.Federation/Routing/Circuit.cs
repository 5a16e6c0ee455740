using System.Threading.RateLimiting;
using Microsoft.Extensions.Logging;
using Polly;
using Polly.CircuitBreaker;
using Replication.Kv;

namespace Replication.Federation.Routing;

/// <summary>The resilience pipeline and health of a source's gets or scans at one level. Thread-safe.</summary>
/// <remarks>Levels fail separately: a node without a quorum still serves a consistent prefix. So do scans:
/// a table without an index for them still serves gets.</remarks>
internal sealed partial class Circuit
{
    private const long Never = long.MinValue;

    private readonly string _name;
    private readonly TimeSpan _breakDuration;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private long _openedAt = Never;
    private long _failedAt = Never;

    public Circuit(string name, SourceOptions options, RateLimiter[] limiters, TimeProvider time, ILogger logger)
    {
        (_name, _breakDuration, _time, _logger) = (name, options.BreakDuration, time, logger);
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
        // A lagging copy ranks last, or by its lag if that is measured. Its circuit stays closed, because it may
        // still meet other bounds and tokens.
        bool hasFailed = Attempt.IsFault(error) || (!isMeasured
            && error is KeyValueStoreException { Error: StoreError.TooStale or StoreError.SessionNotReady });
        if (error is null && Interlocked.Exchange(ref _failedAt, Never) != Never)
        {
            LogRecovered(_logger, _name);
        }
        else if (hasFailed && Interlocked.Exchange(ref _failedAt, _time.GetTimestamp()) == Never)
        {
            LogFailed(_logger, _name, error);
        }
    }

    [LoggerMessage(7001, LogLevel.Warning, "Source {Source} failed.")]
    private static partial void LogFailed(ILogger logger, string source, Exception? error);

    [LoggerMessage(7002, LogLevel.Information, "Source {Source} recovered.")]
    private static partial void LogRecovered(ILogger logger, string source);

    private bool IsRecent(long timestamp) => timestamp != Never && _time.GetElapsedTime(timestamp) < _breakDuration;
}
