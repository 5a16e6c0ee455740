using System.Diagnostics;
using Grpc.Core;
using Replication.Diagnostics;
using Replication.Grpc.Api.V1;
using Activity = System.Diagnostics.Activity;

namespace Replication.Grpc.Calls;

/// <summary>Carries a trace from a client to a server: in headers, or in each call of a pipelined stream.</summary>
/// <remarks>A stream outlives the call that opened it, so its own headers carry no trace.</remarks>
internal static class CallTracing
{
    /// <summary>Starts the span that covers all attempts of a client's call.</summary>
    public static Activity? StartClient<TRequest>() => Tracing.Start(NameOf<TRequest>.Value, ActivityKind.Client);

    public static void Attempted(this Activity span, int attempt, Uri address)
    {
        span.SetTag("server.address", address.Host).SetTag("server.port", address.Port);
        span.SetTag("replication.attempts", attempt + 1);
    }

    /// <summary>Gets the headers of a unary call; null if there is no trace.</summary>
    public static Metadata? Headers()
    {
        if (Tracing.Current is not { } span)
        {
            return null;
        }

        Metadata headers = new() { { "traceparent", span.Id! } };
        if (StateOf(span) is { Length: > 0 } state)
        {
            headers.Add("tracestate", state);
        }

        return headers;
    }

    /// <summary>Gets the context of a pipelined call; null if there is no trace.</summary>
    public static TraceContext? Context() =>
        Tracing.Current is { } span ? new() { Traceparent = span.Id, Tracestate = StateOf(span) } : null;

    // A trace state comes from the application's own callers. One that no header can hold must not fail the call.
    private static string StateOf(Activity span) =>
        span.TraceStateString is { Length: <= Tracing.MaxTraceStateLength } state
        && !state.AsSpan().ContainsAnyExceptInRange(' ', '~')
            ? state
            : "";

    private static class NameOf<TRequest>
    {
        public static readonly string Value = typeof(TRequest).Name.Replace("Request", "", StringComparison.Ordinal);
    }
}
