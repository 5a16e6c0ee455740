using System.Buffers;
using System.Text.Json;
using Replication.Kv.Machine;

namespace Replication.Patterns.Transfer;

/// <summary>Parses a JSON value of an import only if it can be stored. A document takes 12 bytes for each token, and
/// writing it six for each byte of text.</summary>
internal static class BoundedJson
{
    /// <summary>Parses the value that starts at the current token; null if the buffer ends within it.</summary>
    /// <param name="reader">The input, which is left at the value's last token.</param>
    /// <param name="line">Where the record starts.</param>
    /// <param name="maxTextBytes">The limit for its names, strings and numbers together.</param>
    /// <exception cref="ImportFormatException">It is too large.</exception>
    public static JsonDocument? TryParse(ref Utf8JsonReader reader, long line, int maxTextBytes)
    {
        Utf8JsonReader ahead = reader;
        long textBytes = LengthOf(ref ahead);
        bool isNested = reader.TokenType is JsonTokenType.StartObject or JsonTokenType.StartArray;
        for (int tokens = 1; isNested && ahead.Read() && ahead.CurrentDepth > reader.CurrentDepth; tokens++)
        {
            textBytes += LengthOf(ref ahead);

            // Each token takes at least a byte of the value.
            if (tokens > KeyValueFormat.ValueBytesMax || textBytes > maxTextBytes)
            {
                throw ImportFormatException.ValueTooLarge(line);
            }
        }

        return JsonDocument.TryParseValue(ref reader, out JsonDocument? parsed) ? parsed : null;
    }

    private static int LengthOf(ref Utf8JsonReader reader)
    {
        if (!reader.ValueIsEscaped)
        {
            return reader.ValueSpan.Length;
        }

        byte[] text = ArrayPool<byte>.Shared.Rent(reader.ValueSpan.Length);
        int length = reader.CopyString(text);
        ArrayPool<byte>.Shared.Return(text);
        return length;
    }
}
