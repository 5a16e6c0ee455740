using System.Diagnostics;
using System.Text;
using Replication.Codecs;

namespace Replication.Log.Producing;

/// <summary>Adds the library's headers to a record, as far as <see cref="LogLimits"/> leave room for them.</summary>
internal static class MessageHeaders
{
    public const string TraceParent = "traceparent";
    public const string TraceState = "tracestate";

    public static long SizeOf(IReadOnlyDictionary<string, string>? headers) => headers?.Sum(
        static header => (long)Encoding.UTF8.GetByteCount(header.Key) + Encoding.UTF8.GetByteCount(header.Value)) ?? 0;

    /// <summary>Copies a caller's headers, and adds the current trace context unless they have one.</summary>
    public static Dictionary<string, string>? CopyWithTrace(IReadOnlyDictionary<string, string>? headers)
    {
        Dictionary<string, string>? copy = headers is { Count: > 0 } ? new(headers, StringComparer.Ordinal) : null;
        if (Activity.Current is { IsStopped: false, IdFormat: ActivityIdFormat.W3C, Id: { } id } activity)
        {
            copy ??= new(StringComparer.Ordinal);
            if (!copy.ContainsKey(TraceParent) && TrySet(copy, TraceParent, id)
                && activity.TraceStateString is { Length: > 0 } state)
            {
                TrySet(copy, TraceState, state);
            }
        }

        return copy;
    }

    /// <summary>Sets a header, or removes it if it is invalid or does not fit.</summary>
    public static bool TrySet(Dictionary<string, string> headers, string name, string value)
    {
        headers[name] = value;
        bool fits = HeaderCodec.Check(headers, out _) is null;
        if (!fits)
        {
            headers.Remove(name);
        }

        return fits;
    }
}
