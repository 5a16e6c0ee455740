using System.Diagnostics;
using System.Threading.RateLimiting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Polly;
using Replication.Kv;

namespace Replication.Federation.Routing;

/// <summary>A source behind its timeout, concurrency limit and circuit breakers. Thread-safe.</summary>
internal sealed class IsolatedSource : IAsyncDisposable
{
    private readonly ConcurrencyLimiter _limiter;
    private readonly ConcurrencyLimiter _scanLimiter;
    private readonly Circuit[] _gets;
    private readonly Circuit[] _scans;
    private readonly TimeProvider _time;
    private readonly FederationTelemetry _telemetry;
    private volatile bool _hasFailed;

    public IsolatedSource(SourceOptions options, FederationOptions federation, FederationTelemetry telemetry)
    {
        _telemetry = telemetry;
        (Name, Source, _time) = (options.Name, options.Source, federation.TimeProvider);
        Region = Source is WatchCache ? federation.Region : options.Region;
        IsLocal = Region is not null && Region.Equals(federation.Region, StringComparison.OrdinalIgnoreCase);
        _limiter = new(new() { PermitLimit = options.MaxConcurrency, QueueLimit = options.MaxQueue });

        // Slow scans must leave room for gets.
        int maxScans = Math.Max((int)(options.MaxConcurrency * 0.75), 1);
        _scanLimiter = new(new() { PermitLimit = maxScans, QueueLimit = options.MaxQueue });
        ILogger logger = federation.LoggerFactory?.CreateLogger("Replication.Federation") ?? NullLogger.Instance;
        (_gets, _scans) = (Circuits("", [_limiter]), Circuits(" scans", [_scanLimiter, _limiter]));

        Circuit[] Circuits(string kind, RateLimiter[] limiters) => Array.ConvertAll(
            Enum.GetValues<ReadLevel>(),
            level => new Circuit($"{Name} ({level}{kind})", options, limiters, _time, logger));
    }

    public string Name { get; }

    public IFederatedSource Source { get; }

    public string? Region { get; }

    public bool IsLocal { get; }

    /// <summary>Gets whether the last request that reached the source succeeded, and no circuit is open.</summary>
    public bool IsUp => !_hasFailed && !_gets.Concat(_scans).Any(circuit => circuit.IsOpen);

    public Circuit CircuitOf(SourceRequest request, ReadLevel level) =>
        (request.Query is null ? _gets : _scans)[(int)level];

    /// <summary>Tells whether any read has just failed, which lowers the source's rank but excludes nothing.</summary>
    public bool HasFailedAt(ReadLevel level) => _gets[(int)level].HasFailed || _scans[(int)level].HasFailed;

    /// <summary>Sends a request. Failure and cancellation are results, not exceptions.</summary>
    public async Task<Attempt> ReadAsync(
        SourceRequest request, ReadConsistency level, CancellationToken cancellationToken)
    {
        using Activity? span = FederationTelemetry.StartSpan(Name, level.Level);
        Circuit circuit = CircuitOf(request, level.Level);
        long start = _time.GetTimestamp();
        circuit.Begin(start);
        circuit.Latency.Begin(start);
        ResilienceContext context = ResilienceContextPool.Shared.Get(cancellationToken);
        Outcome<SourceResponse> outcome = await circuit.Pipeline.ExecuteOutcomeAsync(
            static (inner, call) => WaitAsync(
                call.request.SendAsync(call.Source, call.level, inner.CancellationToken),
                call.cancellationToken, inner.CancellationToken),
            context, (request, Source, level, cancellationToken)).ConfigureAwait(false);
        ResilienceContextPool.Shared.Return(context);
        circuit.End(outcome.Exception, isMeasured: Source.Lag is not null);
        TimeSpan duration = _time.GetElapsedTime(start);
        if (outcome.Exception is null)
        {
            circuit.Latency.Add(duration);
            _hasFailed = false;
        }
        else if (Attempt.IsFault(outcome.Exception))
        {
            _hasFailed = true;
        }

        Attempt attempt = new(this, outcome.Result, outcome.Exception);
        _telemetry.Ended(attempt, level.Level, duration, span);
        return attempt;
    }

    public async ValueTask DisposeAsync()
    {
        await _scanLimiter.DisposeAsync().ConfigureAwait(false);
        await _limiter.DisposeAsync().ConfigureAwait(false);
        if (Source is IAsyncDisposable disposable)
        {
            await disposable.DisposeAsync().ConfigureAwait(false);
        }
        else
        {
            (Source as IDisposable)?.Dispose();
        }
    }

    // Polly's timeout only cancels a token, and a driver may take long to react.
    private static async ValueTask<Outcome<SourceResponse>> WaitAsync(
        Task<SourceResponse> call, CancellationToken caller, CancellationToken callerOrTimeout)
    {
        await ((Task)call).WaitAsync(callerOrTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (call.IsCompletedSuccessfully)
        {
            return Outcome.FromResult(await call.ConfigureAwait(false));
        }

        _ = call.ContinueWith(
            static abandoned => abandoned.Exception, CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        return Outcome.FromException<SourceResponse>(
            caller.IsCancellationRequested ? new OperationCanceledException(caller)
            : !callerOrTimeout.IsCancellationRequested && call.Exception?.InnerException is { } error ? error
            : new TimeoutException("The source did not respond within its timeout."));
    }
}
