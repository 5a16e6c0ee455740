using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using Replication.Log;

namespace Replication.Patterns.Transfer;

/// <summary>Writes the lines of an export. Only <see cref="EndAsync"/> makes it one that an import accepts.</summary>
internal sealed class ExportWriter : IDisposable
{
    private const int BufferBytes = 64 << 10;

    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly Utf8JsonWriter _json;
    private readonly Stream _output;
    private readonly IProgress<long>? _progress;

    public ExportWriter(Stream output, IProgress<long>? progress) =>
        (_output, _progress, _json) = (output, progress, new(_buffer, JsonOptions));

    /// <summary>Gets options that keep text readable. The output is never part of an HTML page.</summary>
    public static JsonWriterOptions JsonOptions => new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public long Records { get; private set; }

    public bool IsFiltered { get; set; }

    public void Begin(string kind, string name, long revision)
    {
        BeginFrame(kind);
        _json.WriteNumber("format", ExportFrame.Format);
        _json.WriteString("name", name);
        if (revision > 0)
        {
            _json.WriteNumber("revision", revision);
        }

        _json.WriteEndObject();
        EndLine();
    }

    public Task WriteAsync(KeyValueItem item, Expiry expiry, CancellationToken cancellationToken)
    {
        _json.WriteStartObject();
        WriteBytes("key"u8, "keyBase64"u8, item.Key.Span);
        WriteBytes("value"u8, "valueBase64"u8, item.Value.Span);
        if (expiry.Deadline is { } deadline)
        {
            _json.WriteString("expiresAt"u8, deadline.UtcDateTime);
        }
        else if (!expiry.IsNever)
        {
            _json.WriteNumber("ttlMs"u8, expiry.Milliseconds);
            _json.WriteString("lease"u8, $"{item.LeaseId}");
        }

        return EndRecordAsync(cancellationToken);
    }

    public Task WriteAsync(LogRecord record, int? partition, CancellationToken cancellationToken)
    {
        _json.WriteStartObject();
        if (partition is int index)
        {
            _json.WriteNumber("partition"u8, index);
        }

        _json.WriteNumber("position"u8, record.Position);
        _json.WriteString(
            "time"u8, DateTimeOffset.FromUnixTimeMilliseconds(record.Timestamp.UnixMilliseconds).UtcDateTime);
        WriteBytes("value"u8, "valueBase64"u8, record.Value.Span);
        if (record.Headers.Count > (record.Headers.ContainsKey(ImportMark.Header) ? 1 : 0))
        {
            _json.WriteStartObject("headers"u8);
            foreach ((string name, string value) in record.Headers
                .Where(header => header.Key != ImportMark.Header).OrderBy(header => header.Key, StringComparer.Ordinal))
            {
                _json.WriteString(name, value);
            }

            _json.WriteEndObject();
        }

        return EndRecordAsync(cancellationToken);
    }

    public async Task EndAsync(CancellationToken cancellationToken)
    {
        BeginFrame(ExportFrame.End);
        _json.WriteNumber("records", Records);
        if (IsFiltered)
        {
            _json.WriteBoolean(ExportFrame.Filtered, true);
        }

        _json.WriteEndObject();
        EndLine();
        await DrainAsync(cancellationToken).ConfigureAwait(false);
        await _output.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    public void Dispose() => _json.Dispose();

    private void BeginFrame(string kind)
    {
        _json.WriteStartObject();
        _json.WriteStartObject(ExportFrame.Field);
        _json.WriteString("kind", kind);
    }

    private void WriteBytes(ReadOnlySpan<byte> textName, ReadOnlySpan<byte> binaryName, ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
        {
            _json.WriteString(textName, bytes);
        }
        else
        {
            _json.WriteBase64String(binaryName, bytes);
        }
    }

    private Task EndRecordAsync(CancellationToken cancellationToken)
    {
        EndLine();
        Records++;
        return _buffer.WrittenCount < BufferBytes ? Task.CompletedTask : DrainAsync(cancellationToken);
    }

    private void EndLine()
    {
        _json.WriteEndObject();
        _json.Flush();
        _json.Reset();
        _buffer.Write("\n"u8);
    }

    private async Task DrainAsync(CancellationToken cancellationToken)
    {
        await _output.WriteAsync(_buffer.WrittenMemory, cancellationToken).ConfigureAwait(false);
        _buffer.ResetWrittenCount();
        _progress?.Report(Records);
    }
}
