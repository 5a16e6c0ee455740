using System.Buffers.Text;
using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;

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
        Write(json, message.ToByteString(), message.Descriptor);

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
            FieldType.Bytes => UnsafeByteOperations.UnsafeWrap(
                Base64Url.DecodeFromChars(value.GetString()!.Replace('+', '-').Replace('/', '_'))),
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
    private static void Write(Utf8JsonWriter json, ByteString message, MessageDescriptor type)
    {
        using CodedInputStream input = message.CreateCodedInput();
        json.WriteStartObject();
        for (uint tag = input.ReadTag(); tag != 0; tag = input.ReadTag())
        {
            FieldDescriptor field = type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag));
            json.WritePropertyName(field.Name);
            if (!field.IsRepeated)
            {
                Write(json, input, field);
                continue;
            }

            json.WriteStartArray();
            do
            {
                Write(json, input, field);
            }
            while (input.MaybeConsumeTag(tag));
            json.WriteEndArray();
        }

        json.WriteEndObject();
    }

    private static void Write(Utf8JsonWriter json, CodedInputStream input, FieldDescriptor field)
    {
        switch (field.FieldType)
        {
            case FieldType.Message:
                Write(json, input.ReadBytes(), field.MessageType);
                break;
            case FieldType.Bytes:
                json.WriteBase64StringValue(input.ReadBytes().Span);
                break;
            case FieldType.Bool:
                json.WriteBooleanValue(input.ReadBool());
                break;
            default:
                json.WriteStringValue(field.FieldType switch
                {
                    FieldType.String => input.ReadString(),
                    FieldType.Enum => field.EnumType.FindValueByNumber(input.ReadEnum()).Name,
                    FieldType.UInt64 => input.ReadUInt64().ToString(CultureInfo.InvariantCulture),
                    _ => input.ReadInt64().ToString(CultureInfo.InvariantCulture),
                });
                break;
        }
    }
}
