using System.Text.Json;

namespace Replication.Indexing;

/// <summary>A value's token and its place in the JSON, without the quotes of a string. The default is a missing member.
/// </summary>
internal readonly record struct JsonToken(JsonTokenType Type, int Start, int Length)
{
    /// <summary>Gets how many names of the member's path come before the one that has this token, or is missing.
    /// </summary>
    public int Depth { get; init; }

    /// <summary>Gets what stands for a member that an object has twice, if readers differ on which counts.</summary>
    public static JsonToken Ambiguous => new(JsonTokenType.PropertyName, 0, 0);

    public static JsonToken Of(ref Utf8JsonReader reader) => new(
        reader.TokenType, (int)reader.TokenStartIndex + (reader.TokenType == JsonTokenType.String ? 1 : 0),
        reader.ValueSpan.Length);
}

/// <summary>Finds the members of an index in an item. Part of the format.</summary>
/// <remarks>It accepts the grammar of RFC 8259 at any depth. In version 1, names match whatever their ASCII case,
/// and the last of repeated members counts. In version 2, they match by the member's rule, and only a value under its
/// exact name may be repeated.</remarks>
internal static class JsonMembers
{
    private static readonly JsonReaderOptions Options = new() { MaxDepth = int.MaxValue };

    /// <summary>Fills one token for each member. Returns false if the item is not a JSON object.</summary>
    public static bool TryFind(IndexDefinition index, ReadOnlySpan<byte> json, scoped Span<JsonToken> tokens)
    {
        if (json.TrimStart(" \t\r\n"u8) is not [(byte)'{', ..])
        {
            return false;
        }

        try
        {
            Utf8JsonReader reader = new(json, Options);
            reader.Read();
            int all = (1 << index.Paths.Length) - 1;
            if (index.Readers is null)
            {
                ReadObject(ref reader, index.Paths, depth: 0, all, tokens);
            }
            else
            {
                ReadByRules(ref reader, index, depth: 0, all, tokens);
            }

            return !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    /// <summary>Reads JSON that is one string, number or literal; null for anything else.</summary>
    public static JsonToken? ReadScalar(ReadOnlySpan<byte> json)
    {
        try
        {
            Utf8JsonReader reader = new(json);
            JsonToken? token = reader.Read() ? JsonToken.Of(ref reader) : null;
            return reader.Read() ? null : token;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    // Each bit of the mask stands for a member whose path leads to this object.
    private static void ReadObject(
        ref Utf8JsonReader reader, byte[][][] paths, int depth, int wanted, scoped Span<JsonToken> tokens)
    {
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            ReadOnlySpan<byte> name = reader.ValueIsEscaped ? JsonText.Unescape(reader.ValueSpan) : reader.ValueSpan;
            reader.Read();
            int nested = 0;
            for (int i = 0; i < paths.Length; i++)
            {
                if ((wanted & (1 << i)) != 0 && JsonText.EqualsLower(name, paths[i][depth]))
                {
                    bool isLast = depth == paths[i].Length - 1;
                    tokens[i] = isLast ? JsonToken.Of(ref reader) : default;
                    nested |= isLast ? 0 : 1 << i;
                }
            }

            if (nested != 0 && reader.TokenType == JsonTokenType.StartObject)
            {
                ReadObject(ref reader, paths, depth + 1, nested, tokens);
            }
            else
            {
                reader.Skip();
            }
        }
    }

    private static void ReadByRules(
        ref Utf8JsonReader reader, IndexDefinition index, int depth, int wanted, scoped Span<JsonToken> tokens)
    {
        (int seen, int unrepeatable) = (0, 0);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            ReadOnlySpan<byte> name = reader.ValueIsEscaped ? JsonText.Unescape(reader.ValueSpan) : reader.ValueSpan;
            reader.Read();
            int nested = 0;
            for (int i = 0; i < index.Readers!.Length; i++)
            {
                int bit = 1 << i;
                if ((wanted & bit) == 0 || !index.Readers[i].Matches(depth, name))
                {
                    continue;
                }

                bool isLast = depth == index.Paths[i].Length - 1;
                unrepeatable |= isLast && index.Readers[i].IsExactly(depth, name) ? 0 : bit;
                bool isAmbiguous = (seen & unrepeatable & bit) != 0;
                bool goesOn = !isAmbiguous && !isLast && reader.TokenType == JsonTokenType.StartObject;
                tokens[i] = isAmbiguous ? JsonToken.Ambiguous
                    : goesOn ? new() { Depth = depth + 1 }
                    : JsonToken.Of(ref reader) with { Depth = depth };
                (seen, nested) = (seen | bit, nested | (goesOn ? bit : 0));
            }

            if (nested != 0)
            {
                ReadByRules(ref reader, index, depth + 1, nested, tokens);
            }
            else
            {
                reader.Skip();
            }
        }
    }
}
