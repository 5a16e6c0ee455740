using System.Buffers;
using System.IO.Pipelines;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Replication.Etcd.Calls;

namespace Replication.Etcd.Json;

/// <summary>Reads the JSON objects of a request body, each as soon as it is complete.</summary>
internal static class JsonRequests
{
    // The largest request in base64, with room for field names.
    private const int MaxBytes = 4 << 20;

    /// <returns>Null at the end of the body.</returns>
    public static async ValueTask<T?> ReadAsync<T>(PipeReader body, CancellationToken cancellationToken)
        where T : class, IMessage, new()
    {
        // Bytes are taken out of the pipe at once, because an object may exceed the flow-control window.
        ArrayBufferWriter<byte> text = new();
        ObjectScanner scanner = default;
        try
        {
            while (!scanner.IsComplete)
            {
                ReadResult read = await body.ReadAsync(cancellationToken).ConfigureAwait(false);
                body.AdvanceTo(read.Buffer.GetPosition(scanner.Copy(read.Buffer, text)));
                if (text.WrittenCount > MaxBytes)
                {
                    throw EtcdErrors.RequestTooLarge();
                }

                if (read.IsCompleted)
                {
                    break;
                }
            }

            ReadOnlyMemory<byte> json = text.WrittenMemory[(text.WrittenSpan.StartsWith("\uFEFF"u8) ? 3 : 0)..];
            if (json.Span.Trim(" \t\r\n"u8).IsEmpty)
            {
                return null;
            }

            // Parsing must not occupy a socket thread, which also receives heartbeats.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            using JsonDocument document = JsonDocument.Parse(json);
            return ProtoJson.Read<T>(document.RootElement);
        }
        catch (Exception e) when (e is JsonException or FormatException or InvalidOperationException or IOException)
        {
            throw EtcdErrors.Of(StatusCode.InvalidArgument, $"invalid JSON request: {e.Message}");
        }
    }

    /// <summary>Finds the end of an object in one pass. A JSON reader would scan a long string again for each packet.
    /// </summary>
    private struct ObjectScanner
    {
        private int _depth;
        private bool _isQuoted;
        private bool _isEscaped;

        public bool IsComplete { get; private set; }

        public long Copy(ReadOnlySequence<byte> input, ArrayBufferWriter<byte> text)
        {
            SequenceReader<byte> reader = new(input);
            while (!IsComplete && reader.TryRead(out byte next))
            {
                _isQuoted ^= next == '"' && !_isEscaped;
                _isEscaped = _isQuoted && next == '\\' && !_isEscaped;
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
