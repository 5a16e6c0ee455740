using System.Buffers;
using System.Text.Json;
using Replication.Indexing;
using Replication.Patterns.Collections;

namespace Replication.Access.Filtering;

/// <summary>Removes fields from JSON. The output shows neither their values nor whether they were present.</summary>
/// <param name="paths">Property names joined by dots. They ignore case, as many serializers do.</param>
internal sealed class JsonMask(string[] paths)
{
    private const int MaxDepth = 64;

    // The hashes in a collection's upgrade mark would let a caller test guesses of the masked values.
    private readonly string[] _removed = [.. paths, UpgradeMark.Member];

    public string[] Paths => paths;

    /// <summary>Tells whether a member, a parent of it or a child of it is masked.</summary>
    public bool Covers(string member) => Array.Exists(paths, path => IsWithin(member, path) || IsWithin(path, member));

    /// <summary>Returns nothing for a value in which the fields cannot be located.</summary>
    public ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> value)
    {
        value = value is [0xEF, 0xBB, 0xBF, .. var rest] ? rest : value;
        if (value.TrimStart(" \t\r\n"u8) is not [(byte)'{' or (byte)'[', ..])
        {
            return default;
        }

        // The depth of a masked field must not matter, so only Copy limits it.
        Utf8JsonReader reader = new(value, new JsonReaderOptions { MaxDepth = int.MaxValue });
        ArrayBufferWriter<byte> output = new();
        try
        {
            reader.Read();
            Copy(ref reader, _removed, output);
            return reader.Read() ? default : WithUpgradeNames(output.WrittenMemory, value);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            return default;
        }
    }

    // Without the names, a reader would run its upgrades again, on an item that lacks members.
    private static ReadOnlyMemory<byte> WithUpgradeNames(ReadOnlyMemory<byte> masked, ReadOnlySpan<byte> value) =>
        UpgradeNotes.Read(value, out _) is { Names: [_, ..] names }
            ? UpgradeNotes.FinalFor(names).Mark(masked.Span)
            : masked;

    // Copies tokens verbatim, so that numbers and escapes keep their spelling and the output never grows.
    private static void Copy(ref Utf8JsonReader reader, string[] masked, ArrayBufferWriter<byte> output)
    {
        if (reader.CurrentDepth > MaxDepth)
        {
            throw new JsonException();
        }

        // A string on the path to a masked field may be JSON itself, as in a SQL text column.
        if (masked.Length > 0 && reader.TokenType == JsonTokenType.String)
        {
            output.Write("\"\""u8);
            return;
        }

        WriteToken(ref reader, output);
        if (reader.TokenType is not (JsonTokenType.StartObject or JsonTokenType.StartArray))
        {
            return;
        }

        int start = output.WrittenCount;
        while (reader.Read() && reader.TokenType is not (JsonTokenType.EndObject or JsonTokenType.EndArray))
        {
            bool isProperty = reader.TokenType == JsonTokenType.PropertyName;
            if ((isProperty && masked.Length > 0 ? Below(masked, reader.GetString()!) : masked) is not { } inner)
            {
                reader.Skip();
                continue;
            }

            output.Write(output.WrittenCount > start ? ","u8 : default);
            if (isProperty)
            {
                WriteToken(ref reader, output);
                output.Write(":"u8);
                reader.Read();
            }

            Copy(ref reader, inner, output);
        }

        WriteToken(ref reader, output);
    }

    private static void WriteToken(ref Utf8JsonReader reader, ArrayBufferWriter<byte> output)
    {
        ReadOnlySpan<byte> quote = reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName ? "\""u8 : [];
        output.Write(quote);
        output.Write(reader.ValueSpan);
        output.Write(quote);
    }

    // Returns the paths inside a property, or null if the property itself is masked. Names may contain dots.
    private static string[]? Below(string[] masked, string name)
    {
        string[] inner = [];
        foreach (string path in masked)
        {
            if (IsWithin(name, path))
            {
                return null;
            }

            inner = IsWithin(path, name) ? [.. inner, path[(name.Length + 1)..]] : inner;
        }

        return inner;
    }

    private static bool IsWithin(string path, string parent) =>
        path.StartsWith(parent, StringComparison.OrdinalIgnoreCase) && path.AsSpan(parent.Length) is [] or ['.', ..];
}
