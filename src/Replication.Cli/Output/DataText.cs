using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;

namespace Replication.Cli.Output;

/// <summary>Formats keys and values, which are arbitrary bytes.</summary>
internal static class DataText
{
    // The default encoder is meant for HTML, and also escapes quotes, '+' and all letters beyond ASCII.
    private static readonly JsonSerializerOptions Readable =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Escapes control characters, invalid UTF-8 and backslashes. The result is reversible.</summary>
    public static string Escape(ReadOnlySpan<byte> data) => Escape(data, backslash: @"\\");

    /// <summary>Escapes the control characters in a message or a name.</summary>
    public static string Printable(string text) => Escape(Encoding.UTF8.GetBytes(text), backslash: @"\");

    /// <summary>Formats a key and its value, separated by a tab.</summary>
    public static string Row(KeyValueItem item, bool keyOnly = false) =>
        keyOnly ? Escape(item.Key.Span) : $"{Escape(item.Key.Span)}\t{Escape(item.Value.Span)}";

    /// <summary>Formats JSON as one line that people can read, and that has no control characters.</summary>
    public static string ToJsonLine(this JsonNode json)
    {
        string line = json.ToJsonString(Readable);
        return Ascii.IsValid(line)
            ? line
            : string.Concat(line.EnumerateRunes().Select(rune => IsControl(rune) ? $@"\u{rune.Value:X4}" : $"{rune}"));
    }

    public static JsonObject ToJson(LogRecord record)
    {
        JsonObject json = new()
        {
            { "position", record.Position },
            { "time", DateTimeOffset.FromUnixTimeMilliseconds(record.Timestamp.UnixMilliseconds).UtcDateTime },
            Property("value", record.Value.Span),
            { "cursor", record.Cursor.ToString() },
        };
        if (record.Headers.Count > 0)
        {
            json["headers"] =
                new JsonObject(record.Headers.Select(pair => KeyValuePair.Create(pair.Key, (JsonNode?)pair.Value)));
        }

        return json;
    }

    public static KeyValuePair<string, JsonNode?> Property(string name, ReadOnlySpan<byte> data) => Utf8.IsValid(data)
        ? new(name, Encoding.UTF8.GetString(data))
        : new(name + "Base64", Convert.ToBase64String(data));

    private static string Escape(ReadOnlySpan<byte> data, string backslash)
    {
        StringBuilder text = new(data.Length);
        while (!data.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(data, out Rune rune, out int length) == OperationStatus.Done;
            text.Append(rune.Value switch
            {
                '\\' => backslash,
                '\n' => @"\n",
                '\r' => @"\r",
                '\t' => @"\t",
                _ when isValid && !IsControl(rune) => rune.ToString(),
                _ => string.Concat(
                    data[..length].ToArray().Select(b => @"\x" + b.ToString("x2", CultureInfo.InvariantCulture))),
            });
            data = data[length..];
        }

        return text.ToString();
    }

    // The ranges hold the line separators and the characters that change the direction of text.
    private static bool IsControl(Rune rune) =>
        Rune.IsControl(rune) || rune.Value is (>= 0x2028 and <= 0x202e) or (>= 0x2066 and <= 0x2069);
}
