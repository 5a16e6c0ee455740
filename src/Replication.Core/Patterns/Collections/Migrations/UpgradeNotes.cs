using System.Collections.Immutable;
using System.Text;
using Replication.Indexing;

namespace Replication.Patterns.Collections;

/// <summary>What an item's <see cref="UpgradeMark"/> says: <c>NAME,NAME;NAME=EFFECT,NAME=EFFECT;ETAG;</c>. Part of the
/// format.</summary>
/// <param name="Names">The upgrades that the item has had; none if another writer has changed it since.</param>
/// <param name="Effects">For each upgrade that would change what its own instance wrote, a hash of that change. These
/// outlast other writers.</param>
/// <param name="FormerETag">The ETag, without quotes, that the item had before a pass rewrote it; otherwise empty.
/// </param>
internal sealed record UpgradeNotes(
    string[] Names, ImmutableSortedDictionary<string, string> Effects, string FormerETag)
{
    /// <summary>The effect of an upgrade that must not run again, because members are removed or masked.</summary>
    public const string Final = "final";

    public static UpgradeNotes None { get; } =
        new([], ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal), "");

    /// <summary>Gets notes that keep some upgrades from running again, and say nothing about the item.</summary>
    public static UpgradeNotes FinalFor(string[] names) =>
        new(names, None.Effects.SetItems(names.Select(name => KeyValuePair.Create(name, Final))), "");

    /// <summary>Reads a mark whose hash is right; null if there is none.</summary>
    public static UpgradeNotes? Read(ReadOnlySpan<byte> json, out ReadOnlySpan<byte> members) =>
        UpgradeMark.TryRead(json, out members, out ReadOnlySpan<byte> text)
            ? Parse(Encoding.ASCII.GetString(text))
            : null;

    /// <summary>Reads any text, and leaves out what is malformed.</summary>
    public static UpgradeNotes Parse(string text)
    {
        if (text.Split(';') is not [var names, var effects, var etag, _, ..])
        {
            return None;
        }

        return new(
            Array.FindAll(names.Split(','), ItemUpgrade.IsName),
            None.Effects.SetItems(effects.Split(',').Select(each => each.Split('='))
                .Where(parts => parts.Length == 2 && parts.All(ItemUpgrade.IsName))
                .Select(parts => KeyValuePair.Create(parts[0], parts[1]))),
            ItemUpgrade.IsName(etag) ? etag : "");
    }

    /// <summary>Ends the validity of the former ETag, for a write that leaves an item and its mark as they were.
    /// </summary>
    public static byte[] WithoutFormerETag(byte[] json) =>
        Read(json, out ReadOnlySpan<byte> members) is { FormerETag: not "" } notes
            ? (notes with { FormerETag = "" }).Mark([.. members, (byte)'}'])
            : json;

    /// <summary>Adds the mark to a compact JSON object that has none.</summary>
    public byte[] Mark(ReadOnlySpan<byte> json) => UpgradeMark.Add(
        json, Names, $"{string.Join(',', Effects.Select(each => $"{each.Key}={each.Value}"))};{FormerETag}");
}
