using System.Text.Json;
using Replication.Kv;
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

    /// <summary>Gets how long after it is added an item expires; null for never. Later writes keep that deadline.
    /// </summary>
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
    /// know. The default is false.</summary>
    public bool KeepUnknownMembersOnReplace { get; init; }

    /// <summary>Gets whether pages and watches go past items that cannot be read, and list them in
    /// <c>Unreadable</c>. By default they throw <see cref="JsonException"/>.</summary>
    public bool SkipUnreadableItems { get; init; }
}
