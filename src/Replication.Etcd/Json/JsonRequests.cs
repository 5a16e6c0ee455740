using System.Buffers;
using System.IO.Pipelines;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Replication.Etcd.Calls;
using Replication.Groups.Resources;
using Replication.Grpc.Wire;

namespace Replication.Etcd.Json;

/// <summary>Reads the JSON objects of a request body, each as soon as it is complete.</summary>
/// <remarks>An object's memory stays reserved until the next read, or disposal.</remarks>
internal sealed class JsonRequests(PipeReader body, long? contentLength, RequestMemory memory, TimeProvider time)
    : IAsyncDisposable
{
    // The largest request in base64, with room for field names.
    private const int MaxBytes = 4 << 20;

    // A buffer that doubles, the decoded values, their wire format and the message. Then the message and its command.
    private const int ParsingCopies = 5;
    private const int ParsedCopies = 2;
    private const int TokenBytes = 128;

    private JsonRequestMemory? _held;

    /// <returns>Null at the end of the body.</returns>
    public async ValueTask<T?> ReadAsync<T>(CancellationToken cancellationToken)
        where T : class, IMessage, new()
    {
        await ReleaseAsync().ConfigureAwait(false);

        // Bytes are taken out of the pipe at once, because an object may exceed the flow-control window.
        ArrayBufferWriter<byte> text = new();
        ObjectScanner scanner = default;
        try
        {
            for (bool isComplete = false; !isComplete;)
            {
                _held?.ExpectMore(text.WrittenCount);
                ReadResult read = await ReceiveAsync(cancellationToken).ConfigureAwait(false);
                body.AdvanceTo(read.Buffer.GetPosition(scanner.Copy(read.Buffer, text)));
                _held?.Token.ThrowIfCancellationRequested();
                if (text.WrittenCount > MaxBytes)
                {
                    throw EtcdErrors.RequestTooLarge();
                }

                isComplete = scanner.IsComplete || read.IsCompleted;
                await HoldAsync(text, scanner.Tokens, isComplete, cancellationToken).ConfigureAwait(false);
            }

            ReadOnlyMemory<byte> json = text.WrittenMemory[(text.WrittenSpan.StartsWith("\uFEFF"u8) ? 3 : 0)..];
            if (json.Span.Trim(" \t\r\n"u8).IsEmpty)
            {
                return null;
            }

            // Parsing must not occupy a socket thread, which also receives heartbeats.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            using JsonDocument document = JsonDocument.Parse(json);
            T request = ProtoJson.Read<T>(document.RootElement);
            _held?.Shrink((ParsedCopies * text.WrittenCount) + (TokenBytes * scanner.Tokens));
            return request;
        }
        catch (RequestMemoryException e)
        {
            throw EtcdErrors.From(e)!;
        }
        catch (OperationCanceledException) when (_held is not null && !cancellationToken.IsCancellationRequested)
        {
            throw EtcdErrors.Of(
                StatusCode.Unavailable, "the request arrived too slowly while others waited for memory. Retry it.");
        }
        catch (Exception e) when (e is JsonException or FormatException or InvalidOperationException or IOException)
        {
            throw EtcdErrors.Of(StatusCode.InvalidArgument, $"invalid JSON request: {e.Message}");
        }
    }

    public ValueTask DisposeAsync() => ReleaseAsync();

    private async ValueTask ReleaseAsync()
    {
        if (_held is not null)
        {
            await _held.DisposeAsync().ConfigureAwait(false);
            _held = null;
        }
    }

    // After a read that a token has canceled, Kestrel cannot drain an HTTP/1.1 body, and logs an error.
    private async ValueTask<ReadResult> ReceiveAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenRegistration stall = _held?.Token.Register(body.CancelPendingRead) ?? default;
        return await body.ReadAsync(_held is null ? cancellationToken : CancellationToken.None).ConfigureAwait(false);
    }

    private ValueTask HoldAsync(ArrayBufferWriter<byte> text, long tokens, bool isComplete, CancellationToken token)
    {
        long length = text.WrittenCount;
        if ((ParsingCopies * length) + (TokenBytes * tokens) <= RequestMemory.FreeBytes)
        {
            return default;
        }

        // Reserving a known length at once lets a request wait before most of it has been received.
        long known = isComplete ? length : Math.Min(contentLength ?? length, MaxBytes);
        long likely = isComplete ? length : Math.Min(contentLength ?? (8 * length), MaxBytes);
        _held ??= new(memory, time, token);
        return _held.HoldAsync(
            (ParsingCopies * known) + (isComplete ? TokenBytes * tokens : 0),
            (ParsingCopies * likely) + (TokenBytes * (tokens + 8) * likely / length),
            text.Capacity + Math.Min(likely - length, StreamWindow.Bytes));
    }

    /// <summary>Finds the end of an object in one pass. A JSON reader would scan a long string again for each packet.
    /// </summary>
    private struct ObjectScanner
    {
        private int _depth;
        private bool _isQuoted;
        private bool _isEscaped;

        public bool IsComplete { get; private set; }

        /// <summary>Gets about how many values there are. Each takes memory, however short it is.</summary>
        public long Tokens { get; private set; }

        public long Copy(ReadOnlySequence<byte> input, ArrayBufferWriter<byte> text)
        {
            SequenceReader<byte> reader = new(input);
            while (!IsComplete && reader.TryRead(out byte next))
            {
                _isQuoted ^= next == '"' && !_isEscaped;
                _isEscaped = _isQuoted && next == '\\' && !_isEscaped;
                Tokens += !_isQuoted && next is (byte)'{' or (byte)'[' or (byte)',' ? 1 : 0;
                if (!_isQuoted && next is (byte)'{' or (byte)'}')
                {
                    _depth += next == '{' ? 1 : -1;
                    IsComplete = _depth <= 0;
                }
            }

            foreach (ReadOnlyMemory<byte> part in input.Slice(0, reader.Consumed))
            {
                text.Write(part.Span);
            }

            return reader.Consumed;
        }
    }
}
