using System.Diagnostics;
using System.Diagnostics.Metrics;
using Polly.CircuitBreaker;
using Polly.RateLimiting;
using Replication.Diagnostics;
using Replication.Raft.Primitives;

namespace Replication.Federation.Routing;

/// <summary>The instruments and spans of one reader. Thread-safe.</summary>
internal sealed class FederationTelemetry : IDisposable
{
    private readonly Meter _meter = new(MetricNames.Meter);
    private readonly Histogram<double> _sourceDuration;

    public FederationTelemetry(string store)
    {
        Histogram<double> requests =
            _meter.CreateDuration(MetricNames.FederationRequestDuration, "Reads of a federation or gateway.");
        Requests = new(requests, store, NodeId.None) { Classify = OutcomeOf };
        _sourceDuration = _meter.CreateDuration(MetricNames.SourceDuration, "Requests to a source of a federation.");
    }

    public RequestMeter Requests { get; }

    /// <summary>Names the requested level. Without one, each mount uses its own.</summary>
    public static string LevelOf(FederatedReadOptions options) =>
        options.Consistency.IsSpecified ? RequestTags.Of(options.Consistency.Level) : "default";

    public static string OutcomeOf(CoverageMap coverage) => coverage.IsComplete ? RequestTags.Ok : "partial";

    public static Activity? StartSpan(string source, ReadLevel level)
    {
        Activity? span = Tracing.Start("source", ActivityKind.Internal);
        span?.DisplayName = $"source {source}";
        return span?.SetTag(MetricNames.SourceName, source).SetTag(MetricNames.Level, RequestTags.Of(level));
    }

    public void Observe(IsolatedSource[] sources) => _meter.CreateObservableGauge(
        MetricNames.SourceUp,
        () => sources.Select(source => new Measurement<long>(source.IsUp ? 1 : 0, TagOf(source))),
        description: "0 if a source's last request failed, a circuit is open, or a cache is cut off.");

    public void Ended(Attempt attempt, ReadLevel level, TimeSpan duration, Activity? span)
    {
        string outcome = OutcomeOf(attempt);
        _sourceDuration.Record(
            duration.TotalSeconds, TagOf(attempt.Source), new(MetricNames.Level, RequestTags.Of(level)),
            new(MetricNames.Outcome, outcome));
        span?.SetTag(MetricNames.Outcome, outcome);

        // The slower request of a hedged read is canceled.
        if (outcome is not (RequestTags.Ok or RequestTags.Canceled))
        {
            span?.Fail(outcome);
        }
    }

    public void Dispose() => _meter.Dispose();

    private static KeyValuePair<string, object?> TagOf(IsolatedSource source) =>
        new(MetricNames.SourceName, source.Name);

    private static string OutcomeOf(Exception error) =>
        error is AccessDeniedException or FederatedReadException { IsSafeToRetry: false }
            ? RequestTags.Refused
            : RequestTags.Of(error);

    private static string OutcomeOf(Attempt attempt) => attempt.Error switch
    {
        null => RequestTags.Ok,
        OperationCanceledException => RequestTags.Canceled,
        RateLimiterRejectedException or BrokenCircuitException => RequestTags.Rejected,
        _ when attempt.Status == CoverageStatus.TimedOut => "timeout",
        _ => Attempt.IsFault(attempt.Error) ? RequestTags.Error : RequestTags.Refused,
    };
}
