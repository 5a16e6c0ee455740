using System.Text.Json;

namespace Replication.Indexing;

/// <summary>What an index makes of an item.</summary>
internal enum IndexedKind
{
    /// <summary>The item is absent or empty, so it has no entry. In version 1, nor has one that is no JSON object.
    /// </summary>
    None,

    /// <summary>No member is null, so a unique index allows one such item.</summary>
    Complete,
    WithNull,
    Oversized,

    /// <summary>The item is no JSON object, or the rules do not tell the value of a member.</summary>
    Unreadable,

    /// <summary>The item lacks an upgrade, which may change its members.</summary>
    Outdated,
}

/// <summary>The encoded members of an item.</summary>
internal readonly ref struct IndexedValues(IndexedKind kind, ReadOnlySpan<byte> bytes)
{
    public IndexedKind Kind { get; } = kind;

    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <summary>Gets whether the application may see any values in the item.</summary>
    public bool IsUnknown => Kind is IndexedKind.Unreadable or IndexedKind.Outdated;
}

/// <summary>Encodes the members of an item as bytes that sort in their order.</summary>
/// <remarks>Replicas on different runtimes must agree on every byte, so any change needs a new version of
/// <see cref="IndexDefinition"/>. docs/contribute/formats.md describes them, and golden files pin them.</remarks>
internal static class IndexEncoding
{
    /// <summary>The most bytes that the members of one item take together.</summary>
    public const int MaxBytes = 1024;

    /// <summary>A byte that sorts after null, and before every value that a range can have.</summary>
    public const byte AboveNull = EntryWriter.Null + 1;

    private static readonly byte[] Outdated = [0xFD], Unreadable = [0xFE], Oversized = [0xFF];

    /// <summary>Gets what stands for the members of items that cannot be indexed. They sort after all values.
    /// </summary>
    public static IEnumerable<byte[]> ProblemMarks => [Outdated, Unreadable, Oversized];

    public static bool IsProblem(ReadOnlySpan<byte> position) => position is [byte first, ..] && first >= Outdated[0];

    /// <summary>Tells whether an item of a size can be too large. In version 1, a member grows by at most 6 bytes.
    /// </summary>
    public static bool MayBeOversized(IndexDefinition index, int itemBytes)
    {
        long bytes = index.Readers is null ? (itemBytes + 6L) * index.Paths.Length : 0;
        foreach (MemberReader member in index.Readers ?? [])
        {
            bytes += Math.Max(MemberReader.MaxBytesOf(itemBytes), member.MaxDefaultBytes);
        }

        return bytes > MaxBytes;
    }

    /// <summary>Encodes the members of an item into a buffer of <see cref="MaxBytes"/>.</summary>
    public static IndexedValues Encode(
        IndexDefinition index, scoped ReadOnlySpan<byte> json, Span<byte> buffer, bool checksUpgrades = true)
    {
        Span<JsonToken> tokens = stackalloc JsonToken[IndexDefinition.MaxMembers];
        tokens.Clear();
        if (!JsonMembers.TryFind(index, json, tokens))
        {
            return index.Rules is null || json.IsEmpty ? default : new(IndexedKind.Unreadable, Unreadable);
        }

        foreach (string upgrade in checksUpgrades ? index.Rules?.Upgrades ?? [] : [])
        {
            if (!UpgradeMark.Has(json, upgrade))
            {
                return new(IndexedKind.Outdated, Outdated);
            }
        }

        EntryWriter writer = new(buffer);
        for (int i = 0; i < index.Types.Length; i++)
        {
            if (index.Readers is not null && !index.Readers[i].TryWrite(ref writer, tokens[i], json))
            {
                return new(IndexedKind.Unreadable, Unreadable);
            }

            if (index.Readers is null && !TryWriteVersion1(ref writer, index.Types[i], tokens[i], json))
            {
                writer.WriteEncoded([EntryWriter.Null]);
            }
        }

        return writer.Length > MaxBytes
            ? new(IndexedKind.Oversized, Oversized)
            : new(writer.HasNull ? IndexedKind.WithNull : IndexedKind.Complete, buffer[..writer.Length]);
    }

    /// <summary>Encodes one member's value for a lookup; null if it has another type.</summary>
    public static byte[]? EncodeValue(IndexDefinition index, int member, ReadOnlySpan<byte> json, bool allowsNull)
    {
        if (index.Readers is { } readers)
        {
            return readers[member].Encode(json, allowsNull);
        }

        byte[] buffer = new byte[json.Length + 6];
        EntryWriter writer = new(buffer);
        return JsonMembers.ReadScalar(json) switch
        {
            { Type: JsonTokenType.Null } when allowsNull => [EntryWriter.Null],
            { } token when TryWriteVersion1(ref writer, index.Types[member], token, json) => buffer[..writer.Length],
            _ => null,
        };
    }

    /// <summary>Gets an item's place in an index: its members, then its key without the prefix. Null if it has none.
    /// </summary>
    /// <param name="index">The index.</param>
    /// <param name="key">The item's key.</param>
    /// <param name="json">Its value.</param>
    /// <param name="checksUpgrades">False for an item that a lookup has found, whose mark a mask may have broken.
    /// </param>
    public static byte[]? PositionOf(
        IndexDefinition index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> json, bool checksUpgrades = true)
    {
        IndexedValues values = Encode(index, json, stackalloc byte[MaxBytes], checksUpgrades);
        return values.Kind == IndexedKind.None || !key.StartsWith(index.PrefixBytes)
            ? null
            : [.. values.Bytes, .. key[index.PrefixBytes.Length..]];
    }

    private static bool TryWriteVersion1(
        ref EntryWriter writer, (IndexMemberType Type, bool IgnoreCase) member, JsonToken token,
        scoped ReadOnlySpan<byte> json)
    {
        ReadOnlySpan<byte> text = JsonText.Unescape(json.Slice(token.Start, token.Length));
        switch (member.Type, token.Type)
        {
            case (IndexMemberType.String, JsonTokenType.String):
                writer.WriteText(text, member.IgnoreCase ? TextCase.Ascii : TextCase.Exact);
                return true;
            case (IndexMemberType.Boolean, JsonTokenType.False or JsonTokenType.True):
                writer.WriteBoolean(token.Type == JsonTokenType.True);
                return true;
            case (IndexMemberType.Number, JsonTokenType.Number or JsonTokenType.String)
                when JsonNumber.TryParse(text, out JsonNumber number):
                writer.WriteNumber(number);
                return true;
            case (IndexMemberType.Time, JsonTokenType.String) when JsonTime.TicksOf(text) is { } ticks:
                writer.WriteTime(ticks);
                return true;
            default:
                return false;
        }
    }
}
