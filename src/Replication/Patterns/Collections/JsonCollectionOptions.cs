using System.Text.Json;

namespace Replication;

/// <summary>How a <see cref="JsonCollection{T}"/> reads and writes its items.</summary>
public sealed class JsonCollectionOptions
{
    /// <summary>Gets the serializer's options, which the collection copies. The default is
    /// <see cref="JsonSerializerOptions.Web"/>. For Native AOT, pass the options of a generated context.</summary>
    public JsonSerializerOptions? SerializerOptions { get; init; }

    /// <summary>Gets whether <c>UpdateAsync</c> keeps the stored members that the type does not know. The default is
    /// true.</summary>
    public bool KeepUnknownMembersOnUpdate { get; init; } = true;

    /// <summary>Gets whether <c>ReplaceAsync</c> keeps the stored members that the type does not know. The default is
    /// false.</summary>
    public bool KeepUnknownMembersOnReplace { get; init; }

    /// <summary>Gets whether pages and watches go past items that cannot be read, and list them in
    /// <c>Unreadable</c>. By default they throw <see cref="JsonException"/>.</summary>
    public bool SkipUnreadableItems { get; init; }
}
