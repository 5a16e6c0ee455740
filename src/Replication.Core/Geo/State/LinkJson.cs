using System.Buffers.Binary;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Geo.State;

/// <summary>Link state, commands and messages are JSON, followed by a binary payload. The JSON names and the
/// enum numbers are part of the format, and <c>StoredNameTests</c> pins them. Internal types declare their names.
/// Public types cannot be renamed, and an attribute there would override the naming policy of a user's serializer.
/// </summary>
[JsonSourceGenerationOptions(
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(GeoState))]
[JsonSerializable(typeof(LinkMessage))]
internal sealed partial class LinkJson : JsonSerializerContext
{
    /// <summary>Writes a prefix, the length of the JSON, the JSON and the payload.</summary>
    public static byte[] Frame<T>(ReadOnlySpan<byte> prefix, T header, JsonTypeInfo<T> type, ReadOnlySpan<byte> payload)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(header, type);
        byte[] frame = GC.AllocateUninitializedArray<byte>(prefix.Length + sizeof(int) + json.Length + payload.Length);
        prefix.CopyTo(frame);
        BinaryPrimitives.WriteInt32LittleEndian(frame.AsSpan(prefix.Length), json.Length);
        json.CopyTo(frame, prefix.Length + sizeof(int));
        payload.CopyTo(frame.AsSpan(frame.Length - payload.Length));
        return frame;
    }

    /// <summary>Reads what follows the prefix; null if it is malformed.</summary>
    public static T? Unframe<T>(ReadOnlyMemory<byte> bytes, JsonTypeInfo<T> type, out ReadOnlyMemory<byte> payload)
        where T : class
    {
        payload = default;
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(bytes.Span, out uint length) || length > bytes.Length - 4)
        {
            return null;
        }

        try
        {
            payload = bytes[(4 + (int)length)..];
            return JsonSerializer.Deserialize(bytes.Span.Slice(4, (int)length), type);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
