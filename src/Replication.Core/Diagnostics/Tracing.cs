using System.Diagnostics;

namespace Replication.Diagnostics;

/// <summary>The activity source of all packages, and the rules for passing a trace on.</summary>
internal static class Tracing
{
    /// <summary>The longest <c>tracestate</c> that W3C Trace Context asks to pass on.</summary>
    public const int MaxTraceStateLength = 512;

    public static ActivitySource Source { get; } = new(MetricNames.ActivitySource);

    /// <summary>Gets or sets whether this process only continues the traces of its callers.</summary>
    /// <remarks>A sampler could do the same, but a root that it drops still costs an activity per call.</remarks>
    public static bool StartsNoTraces { get; set; }

    /// <summary>Gets whether a call that begins now may get a span.</summary>
    public static bool IsOn => Source.HasListeners() && (!StartsNoTraces || Current is not null);

    /// <summary>Gets the activity to pass on. A stopped one was only inherited, by a background loop.</summary>
    public static Activity? Current =>
        Source.HasListeners() && Activity.Current is { IsStopped: false, IdFormat: ActivityIdFormat.W3C } current
            ? current
            : null;

    /// <summary>Gets the <c>traceparent</c> of the sampled call that is proposing an entry, or null.</summary>
    public static string? ProposerId => Current is { Recorded: true } call && call.Source == Source ? call.Id : null;

    public static Activity? Start(string name, ActivityKind kind) => IsOn ? Source.StartActivity(name, kind) : null;

    /// <summary>Starts the span of a handler, in the trace of its record or message if that has one.</summary>
    /// <remarks>The handler's own spans and logs need the context even if nobody listens to this library.</remarks>
    public static Activity? StartConsumer(string name, string? traceParent, string? traceState) =>
        ActivityContext.TryParse(traceParent, traceState, isRemote: true, out ActivityContext parent)
            ? Source.StartActivity(name, ActivityKind.Consumer, parent)
                ?? new Activity(name) { TraceStateString = parent.TraceState }.SetParentId(traceParent!).Start()
            : Start(name, ActivityKind.Consumer);

    /// <summary>Tells whether a remote caller's context is valid and would get a span here.</summary>
    public static bool TryContinue(string? traceParent, string? traceState, out ActivityContext parent)
    {
        parent = default;
        traceState = traceState is { Length: > 0 and <= MaxTraceStateLength } ? traceState : null;
        return Source.HasListeners() && ActivityContext.TryParse(traceParent, traceState, isRemote: true, out parent)
            && (!StartsNoTraces || (parent.TraceFlags & ActivityTraceFlags.Recorded) != 0);
    }

    /// <summary>Marks a span as failed. It takes a fixed word, because error messages can quote keys.</summary>
    public static void Fail(this Activity activity, string errorType) =>
        activity.SetStatus(ActivityStatusCode.Error).SetTag("error.type", errorType);
}
