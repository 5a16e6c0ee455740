using System.Buffers;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.Json;
using Replication.Diagnostics;

namespace Replication.Patterns.Queues;

/// <summary>The value of a message's key: <c>{"due":MILLISECONDS,"failures":null,"data":JSON}</c>.</summary>
/// <remarks>Only an enqueue writes the null, so an import can tell it from a retry. No count is wider than the null,
/// so a message that fitted the store's limit once fits after each retry.</remarks>
/// <param name="Data">The application's JSON.</param>
internal sealed record StoredMessage(ReadOnlyMemory<byte> Data)
{
    public const int MaxFailures = 9999;

    private const long MaxDue = 99_999_999_999_999;

    /// <summary>Gets the log time of its next attempt, in Unix milliseconds.</summary>
    public long Due { get; init; }

    /// <summary>Gets how many attempts have failed; null until it is rewritten.</summary>
    public int? Failures { get; init; }

    public string? TraceParent { get; init; }

    public string? TraceState { get; init; }

    /// <summary>Creates a message that continues the current trace.</summary>
    public static StoredMessage Traced(byte[] data) =>
        Activity.Current is { IsStopped: false, IdFormat: ActivityIdFormat.W3C } activity
            ? new(data)
            {
                TraceParent = activity.Id,
                TraceState = activity.TraceStateString is { Length: > 0 and <= Tracing.MaxTraceStateLength } state
                    ? state
                    : null,
            }
            : new(data);

    /// <summary>Reads a message; null if the value is none.</summary>
    public static StoredMessage? TryDecode(ReadOnlyMemory<byte> value)
    {
        try
        {
            using var document = JsonDocument.Parse(value, new() { MaxDepth = int.MaxValue });
            JsonElement root = document.RootElement;
            JsonElement failures = root.GetProperty("failures"u8);
            StoredMessage message = new(JsonMarshal.GetRawUtf8Value(root.GetProperty("data"u8)).ToArray())
            {
                Due = root.GetProperty("due"u8).GetInt64(),
                Failures = failures.ValueKind == JsonValueKind.Null ? null : failures.GetInt32(),
                TraceParent = root.TryGetProperty("traceparent"u8, out JsonElement parent) ? parent.GetString() : null,
                TraceState = root.TryGetProperty("tracestate"u8, out JsonElement state) ? state.GetString() : null,
            };
            return message is { Due: >= 0 and <= MaxDue, Failures: null or (>= 0 and <= MaxFailures) } ? message : null;
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new(Data.Length + 512);
        using (Utf8JsonWriter writer = new(buffer))
        {
            writer.WriteStartObject();
            writer.WriteNumber("due"u8, Due);
            if (Failures is int failures)
            {
                writer.WriteNumber("failures"u8, failures);
            }
            else
            {
                writer.WriteNull("failures"u8);
            }

            if (TraceParent is not null)
            {
                writer.WriteString("traceparent"u8, TraceParent);
            }

            if (TraceState is not null)
            {
                writer.WriteString("tracestate"u8, TraceState);
            }

            writer.WritePropertyName("data"u8);
            writer.WriteRawValue(Data.Span, skipInputValidation: true);
            writer.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();
    }
}
