using System.Globalization;
using System.IO.Hashing;
using System.Text;

namespace Replication.Indexing;

/// <summary>The member in which an item names the upgrades that it has had. Part of the format.</summary>
/// <remarks>An item ends with <c>"_upgrades":"NAME,NAME;NOTES;HASH"}</c>. The hash is the XXH3 of all bytes before it,
/// as 16 lowercase hex digits. Writers that know nothing of upgrades keep the member, so it is the hash that tells
/// whether the names still hold. The notes belong to collections, and contain no quote.</remarks>
internal static class UpgradeMark
{
    public const string Member = "_upgrades";

    private const int HashDigits = 16;
    private const int TailBytes = HashDigits + 2;

    private static ReadOnlySpan<byte> Opening => "\"_upgrades\":\""u8;

    /// <summary>Tells whether an item has had an upgrade, and no other writer has changed it since.</summary>
    public static bool Has(ReadOnlySpan<byte> json, string name)
    {
        if (!TryRead(json, out _, out ReadOnlySpan<byte> text))
        {
            return false;
        }

        ReadOnlySpan<byte> names = text[..text.IndexOf((byte)';')];
        foreach (Range each in names.Split((byte)','))
        {
            if (Ascii.Equals(names[each], name))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Finds a mark whose hash is right.</summary>
    /// <param name="json">The item.</param>
    /// <param name="members">The item up to the mark, without a comma or a closing brace.</param>
    /// <param name="text">The mark's string up to the hash.</param>
    public static bool TryRead(ReadOnlySpan<byte> json, out ReadOnlySpan<byte> members, out ReadOnlySpan<byte> text)
    {
        members = text = default;
        if (json.Length < TailBytes || !json.EndsWith("\"}"u8) || json[..^TailBytes] is not [.., (byte)';'] hashed)
        {
            return false;
        }

        int textStart = hashed.LastIndexOf((byte)'"') + 1;
        if (!hashed[..textStart].EndsWith(Opening)
            || hashed[..(textStart - Opening.Length)] is not [.., (byte)',' or (byte)'{'] before)
        {
            return false;
        }

        Span<byte> digits = stackalloc byte[HashDigits];
        WriteHash(hashed, digits);
        if (!json[hashed.Length..].StartsWith(digits))
        {
            return false;
        }

        members = before[^1] == ',' ? before[..^1] : before;
        text = hashed[textStart..];
        return true;
    }

    /// <summary>Adds a mark to a compact JSON object that has none. The names and notes need no escapes.</summary>
    public static byte[] Add(ReadOnlySpan<byte> json, IEnumerable<string> names, string notes)
    {
        byte[] text = Encoding.ASCII.GetBytes($"{string.Join(',', names)};{notes};");
        ReadOnlySpan<byte> comma = json.Length > 2 ? ","u8 : default;
        byte[] marked = [.. json[..^1], .. comma, .. Opening, .. text, .. new byte[HashDigits], .. "\"}"u8];
        WriteHash(marked.AsSpan(..^TailBytes), marked.AsSpan(^TailBytes..));
        return marked;
    }

    private static void WriteHash(ReadOnlySpan<byte> hashed, Span<byte> digits) =>
        XxHash3.HashToUInt64(hashed).TryFormat(digits, out _, "x16", CultureInfo.InvariantCulture);
}
