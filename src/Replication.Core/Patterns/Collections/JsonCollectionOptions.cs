using System.Text.Json;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>How a <see cref="JsonCollection{T}"/> reads and writes its items.</summary>
public sealed class JsonCollectionOptions
{
    /// <summary>Gets the level of reads. By default it is Session during a request with the session middleware, and
    /// otherwise the store's default.</summary>
    public ReadConsistency Consistency { get; init; }

    /// <summary>Gets where writes must be flushed before they are acknowledged.</summary>
    public WriteDurability Durability { get; init; }

    /// <summary>Gets how long after it is added or upserted an item expires; null for never. An upsert never shortens
    /// an item's life. Updates and replacements keep the deadline.</summary>
    /// <exception cref="ArgumentOutOfRangeException">It is not positive.</exception>
    public TimeSpan? ExpiresAfter
    {
        get;
        init => field = value is { } lifetime ? ItemExpiry.Check(lifetime, nameof(ExpiresAfter)) : null;
    }

    /// <summary>Gets the serializer's options, which the collection copies. The default is
    /// <see cref="JsonSerializerOptions.Web"/>. For Native AOT, pass the options of a generated context.</summary>
    public JsonSerializerOptions? SerializerOptions { get; init; }

    /// <summary>Gets whether <c>UpdateAsync</c> keeps the stored members that the type does not know. The default is
    /// true.</summary>
    public bool KeepUnknownMembersOnUpdate { get; init; } = true;

    /// <summary>Gets whether <c>ReplaceAsync</c> and <c>UpsertAsync</c> keep the stored members that the type does not
    /// know. The default is true.</summary>
    public bool KeepUnknownMembersOnReplace { get; init; } = true;

    /// <summary>Gets the most items that a pass rewrites in a second to store their upgrades, in all partitions
    /// together. It reads up to 20 times as many. The default is 500.</summary>
    /// <exception cref="ArgumentOutOfRangeException">It is not positive.</exception>
    public int UpgradesPerSecond
    {
        get;
        init
        {
            ArgumentOutOfRangeException.ThrowIfNegativeOrZero(value, nameof(UpgradesPerSecond));
            field = value;
        }
    } = 500;

    /// <summary>Gets whether pages and watches go past items that cannot be read, and list them in
    /// <c>Unreadable</c>. By default they throw <see cref="JsonException"/>.</summary>
    public bool SkipUnreadableItems { get; init; }

    /// <summary>Gets whether the prefix may include the keys of other prefixes: it need not end with '/' or ':', and
    /// another that is registered may start with it. Those keys can then be read and overwritten through this one. Set
    /// it only to reach data that is already stored so. The default is false.</summary>
    public bool AllowPrefixOverlap { get; init; }
}
