using System.Buffers.Text;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Replication.Codecs;

namespace Replication.Etcd.Json;

/// <summary>Converts between the gateway's JSON and protobuf's wire format, for the field types that etcd uses.
/// </summary>
/// <remarks>Protobuf's own parser reads numbers as doubles, which would round lease ids. It also ignores a misspelled
/// enum value if it ignores unknown fields, which would change a transaction's condition.</remarks>
internal static class ProtoJson
{
    /// <exception cref="FormatException">A field has an invalid value.</exception>
    public static T Read<T>(JsonElement json)
        where T : IMessage, new()
    {
        T message = new();
        message.MergeFrom(Encode(json, message.Descriptor));
        return message;
    }

    public static void Write(Utf8JsonWriter json, IMessage message) =>
        Write(json, message.ToByteArray(), message.Descriptor);

    private static ByteString Encode(JsonElement json, MessageDescriptor type)
    {
        using MemoryStream buffer = new();
        using CodedOutputStream output = new(buffer, bufferSize: 256);
        foreach (FieldDescriptor field in type.Fields.InFieldNumberOrder())
        {
            if (!(json.TryGetProperty(field.Name, out JsonElement value)
                || json.TryGetProperty(field.JsonName, out value)) || value.ValueKind == JsonValueKind.Null)
            {
                continue;
            }

            try
            {
                JsonElement[] items = field.IsRepeated ? [.. value.EnumerateArray()] : [value];
                Array.ForEach(items, item => Encode(output, item, field));
            }
            catch (Exception e) when (e is FormatException or InvalidOperationException or OverflowException)
            {
                throw new FormatException($"field '{field.Name}': {e.Message}", e);
            }
        }

        output.Flush();
        return UnsafeByteOperations.UnsafeWrap(buffer.GetBuffer().AsMemory(0, (int)buffer.Length));
    }

    private static void Encode(CodedOutputStream output, JsonElement value, FieldDescriptor field)
    {
        ByteString? bytes = field.FieldType switch
        {
            FieldType.Message => Encode(value, field.MessageType),
            FieldType.String => ByteString.CopyFromUtf8(value.GetString()),
            FieldType.Bytes => UnsafeByteOperations.UnsafeWrap(value.TryGetBytesFromBase64(out byte[]? standard)
                ? standard
                : Base64Url.DecodeFromChars(value.GetString()!.Replace('+', '-').Replace('/', '_'))),
            _ => null,
        };
        if (bytes is not null)
        {
            output.WriteTag(field.FieldNumber, WireFormat.WireType.LengthDelimited);
            output.WriteBytes(bytes);
            return;
        }

        output.WriteTag(field.FieldNumber, WireFormat.WireType.Varint);
        output.WriteInt64(field.FieldType switch
        {
            FieldType.Bool => value.GetBoolean() ? 1 : 0,
            FieldType.Enum when value.ValueKind == JsonValueKind.String =>
                field.EnumType.FindValueByName(value.GetString())?.Number ?? throw new FormatException(
                    $"One of {string.Join(", ", field.EnumType.Values.Select(known => known.Name))} is expected."),
            FieldType.Enum => value.GetInt32(),
            FieldType.UInt64 => (long)ulong.Parse(value.ToString(), NumberStyles.Float, CultureInfo.InvariantCulture),
            _ => long.Parse(value.ToString(), NumberStyles.Float, CultureInfo.InvariantCulture),
        });
    }

    // The wire format already omits defaults, and keeps the items of a list together.
    private static void Write(Utf8JsonWriter json, ReadOnlySpan<byte> message, MessageDescriptor type)
    {
        json.WriteStartObject();
        while (!message.IsEmpty)
        {
            long tag = PeekTag(message);
            FieldDescriptor field = type.FindFieldByNumber(WireFormat.GetTagFieldNumber((uint)tag));
            json.WritePropertyName(field.Name);
            if (!field.IsRepeated)
            {
                Write(json, ref message, field);
                continue;
            }

            json.WriteStartArray();
            while (PeekTag(message) == tag)
            {
                Write(json, ref message, field);
            }

            json.WriteEndArray();
        }

        json.WriteEndObject();
    }

    private static long PeekTag(ReadOnlySpan<byte> input) => input.IsEmpty ? 0 : Varint.Read(ref input);

    // Protobuf's reader would copy a value once for each message that encloses it.
    private static void Write(Utf8JsonWriter json, ref ReadOnlySpan<byte> input, FieldDescriptor field)
    {
        WireFormat.WireType wire = WireFormat.GetTagWireType((uint)Varint.Read(ref input));
        long number = Varint.Read(ref input);
        ReadOnlySpan<byte> bytes = wire == WireFormat.WireType.LengthDelimited ? input[..(int)number] : [];
        input = input[bytes.Length..];
        switch (field.FieldType)
        {
            case FieldType.Message:
                Write(json, bytes, field.MessageType);
                break;
            case FieldType.Bytes:
                json.WriteBase64StringValue(bytes);
                break;
            case FieldType.String:
                json.WriteStringValue(bytes);
                break;
            case FieldType.Bool:
                json.WriteBooleanValue(number != 0);
                break;
            default:
                json.WriteStringValue(field.FieldType switch
                {
                    FieldType.Enum => field.EnumType.FindValueByNumber((int)number).Name,
                    FieldType.UInt64 => ((ulong)number).ToString(CultureInfo.InvariantCulture),
                    _ => number.ToString(CultureInfo.InvariantCulture),
                });
                break;
        }
    }
}
