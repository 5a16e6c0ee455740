using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;

namespace Replication.Values;

/// <summary>Changes parts of a JSON text, and copies every other byte. The elements passed in must have been parsed
/// from that text.</summary>
internal sealed class JsonEdits(ReadOnlyMemory<byte> json)
{
    private readonly List<(int Start, int Length, byte[] Text)> _edits = [];

    public bool IsEmpty => _edits.Count == 0;

    public void Rename(JsonProperty property, string name) =>
        Replace(JsonMarshal.GetRawUtf8PropertyName(property), JsonEncodedText.Encode(name).EncodedUtf8Bytes);

    public void Replace(JsonElement value, JsonElement other) =>
        Replace(JsonMarshal.GetRawUtf8Value(value), JsonMarshal.GetRawUtf8Value(other));

    /// <summary>Adds members of another text before and after those of an object.</summary>
    public void Add(JsonElement target, JsonProperty[] first, JsonProperty[] last)
    {
        ReadOnlySpan<byte> text = JsonMarshal.GetRawUtf8Value(target);
        if (target.GetPropertyCount() == 0)
        {
            Replace(text[..1], [(byte)'{', .. Join([.. first, .. last])]);
            return;
        }

        if (first.Length > 0)
        {
            Replace(text[..1], [(byte)'{', .. Join(first), (byte)',']);
        }

        if (last.Length > 0)
        {
            Replace(text[^1..], [(byte)',', .. Join(last), (byte)'}']);
        }
    }

    public byte[] ToArray()
    {
        byte[] result = new byte[json.Length + _edits.Sum(edit => edit.Text.Length - edit.Length)];
        (int read, int written) = (0, 0);
        foreach ((int start, int length, byte[] text) in _edits.OrderBy(edit => edit.Start))
        {
            json.Span[read..start].CopyTo(result.AsSpan(written));
            written += start - read;
            text.CopyTo(result, written);
            (read, written) = (start + length, written + text.Length);
        }

        json.Span[read..].CopyTo(result.AsSpan(written));
        return result;
    }

    private static ReadOnlySpan<byte> Join(JsonProperty[] members)
    {
        ArrayBufferWriter<byte> text = new();
        foreach (JsonProperty member in members)
        {
            text.Write(text.WrittenCount == 0 ? "\""u8 : ",\""u8);
            text.Write(JsonMarshal.GetRawUtf8PropertyName(member));
            text.Write("\":"u8);
            text.Write(JsonMarshal.GetRawUtf8Value(member.Value));
        }

        return text.WrittenSpan;
    }

    private void Replace(ReadOnlySpan<byte> part, ReadOnlySpan<byte> text)
    {
        if (!json.Span.Overlaps(part, out int start))
        {
            throw new InvalidOperationException("The element is not a part of the text that is being edited.");
        }

        _edits.Add((start, part.Length, text.ToArray()));
    }
}

/// <summary>Reads elements that may be of any kind, or undefined.</summary>
internal static class JsonElements
{
    public static bool IsContainer(this JsonElement json) =>
        json.ValueKind is JsonValueKind.Object or JsonValueKind.Array;

    public static JsonElement Member(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out JsonElement value) ? value : default;

    public static HashSet<string> Names(this JsonElement json) =>
        json.EnumerateObject().Select(property => property.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>Gets whether a value is that of a member which was never set.</summary>
    public static bool IsBlank(this JsonElement json) => json.ValueKind switch
    {
        JsonValueKind.True or JsonValueKind.Object => false,
        JsonValueKind.Number => json.TryGetDouble(out double number) && number == 0,
        JsonValueKind.String => json.ValueEquals(""u8),
        JsonValueKind.Array => json.GetArrayLength() == 0,
        _ => true,
    };

    /// <summary>Gets the text of a value, without white space and with uniform escapes; null if undefined.</summary>
    public static string? Compact(this JsonElement json)
    {
        if (json.ValueKind == JsonValueKind.Undefined)
        {
            return null;
        }

        ArrayBufferWriter<byte> text = new();
        using (Utf8JsonWriter writer = new(text))
        {
            json.WriteTo(writer);
        }

        return Encoding.UTF8.GetString(text.WrittenSpan);
    }
}
