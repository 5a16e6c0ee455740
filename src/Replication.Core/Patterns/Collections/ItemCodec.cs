using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>What a stored item passes on to the value that follows it.</summary>
internal sealed record KeptMembers(UnknownMembers? Unknown, UpgradeNotes Notes)
{
    public static KeptMembers None { get; } = new(null, UpgradeNotes.None);
}

/// <summary>A value that replaces an item.</summary>
/// <param name="KeepsMembers">Whether its JSON depends on the item.</param>
/// <param name="JsonFor">Gives its JSON for a version of the item, or for none.</param>
internal readonly record struct Replacement(bool KeepsMembers, Func<KeyValueItem?, byte[]> JsonFor);

/// <summary>Turns a collection's items into bytes and back, as its options and upgrades say.</summary>
internal sealed class ItemCodec<T>
{
    private readonly JsonTypeInfo<T> _typeInfo;

    public ItemCodec(JsonTypeInfo<T> typeInfo, JsonCollectionOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(typeInfo);
        (_typeInfo, Options) = (typeInfo, options ?? new());
    }

    public JsonCollectionOptions Options { get; }

    /// <summary>Gets the declared upgrades; null if there are none.</summary>
    public ItemUpgrades? Upgrades { get; private init; }

    public JsonShape Shape => Contract.Shape;

    private bool DropsUnknown { get; init; }

    private JsonContract Contract => field ??= JsonContract.Of(_typeInfo);

    public static ItemCodec<T> Of(JsonCollectionOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new(ValueFormats.JsonWith<T>(options.SerializerOptions), options);
    }

    public ItemCodec<T> WithUpgrades(ItemUpgrade[] all) =>
        new(_typeInfo, Options) { Upgrades = new(all, _typeInfo, Normalize), DropsUnknown = DropsUnknown };

    public ItemCodec<T> WithoutUnknownMembers() => new(_typeInfo, Options) { Upgrades = Upgrades, DropsUnknown = true };

    public T Read(KeyValueItem item) => Read(Open(item).Json, KeyOf(item));

    /// <summary>Gets the JSON of a new item.</summary>
    public byte[] Write(T value, string key) => Seal(Serialize(value), UpgradeNotes.None, key);

    public (T Value, byte[] Json) Update(KeyValueItem current, Func<T, T> update)
    {
        (UpgradedItem stored, string key) = (Open(current), KeyOf(current));
        T read = Read(stored.Json, key);
        Contract.CheckReadsBack(stored.Json);
        KeptMembers kept = FindKept(stored, read);
        T value = update(read);
        return (value, Write(value, kept, key));
    }

    /// <summary>Finds what an update keeps. The value must be as it was read.</summary>
    public KeptMembers FindKept(KeyValueItem current, T read) => FindKept(Open(current), read);

    /// <summary>Serializes a value that came from an item, and gets what gives the JSON that replaces that item.
    /// </summary>
    public Func<KeyValueItem?, byte[]> Follow(T value, KeptMembers kept, string key)
    {
        byte[] json = Write(value, kept, key);
        return current =>
        {
            if (current is { } stored)
            {
                Contract.CheckReadsBack(Open(stored).Json);
            }

            return json;
        };
    }

    /// <summary>Serializes a value, and gets what gives the JSON that replaces any item, or none.</summary>
    /// <param name="value">The new value. It may change after this call.</param>
    /// <param name="key">The item's key.</param>
    /// <param name="wasRead">Whether the caller named a version, and so may have got the value from a read.</param>
    public Replacement Replace(T value, string key, bool wasRead)
    {
        byte[] json = Serialize(value);

        // A string or a number has no place for members.
        bool keeps = Options.KeepUnknownMembersOnReplace && !DropsUnknown
            && json.AsSpan().TrimStart(" \t\r\n"u8) is [(byte)'{' or (byte)'[', ..];
        return new(keeps, current =>
        {
            KeptMembers kept = current is { } stored && (keeps || wasRead) ? Inspect(stored) : KeptMembers.None;
            return Seal(
                kept.Unknown is null ? json : Contract.Keep(kept.Unknown, json, Read(json, key), key), kept.Notes, key);
        });

        KeptMembers Inspect(KeyValueItem current)
        {
            try
            {
                UpgradedItem stored = Open(current);
                if (wasRead)
                {
                    Contract.CheckReadsBack(stored.Json);
                }

                return new(keeps ? Contract.FindUnknown(stored.Json, Read(stored.Json, key)) : null, stored.Notes);
            }
            catch (JsonException)
            {
                // Replacing an unreadable item is the way to repair it.
                return KeptMembers.None;
            }
        }
    }

    private static string KeyOf(KeyValueItem item) => Encoding.UTF8.GetString(item.Key.Span);

    private UpgradedItem Open(KeyValueItem item) =>
        Upgrades?.Open(item.Value, KeyOf(item)) ?? new(item.Value, UpgradeNotes.None);

    private T Read(ReadOnlyMemory<byte> json, string key) => Contract.Read<T>(json, "key", key)
        ?? throw new JsonException($"The value of key '{key}' is null, not a {typeof(T).Name}. Replace or delete it.");

    private KeptMembers FindKept(UpgradedItem stored, T read) => new(
        Options.KeepUnknownMembersOnUpdate && !DropsUnknown ? Contract.FindUnknown(stored.Json, read) : null,
        stored.Notes);

    private byte[] Serialize(T value) => value is null
        ? throw new ArgumentNullException(nameof(value), "An item cannot be null. To remove it, call DeleteAsync.")
        : Contract.Write(value, ValueUse.Item);

    private byte[] Write(T value, KeptMembers kept, string key) =>
        Seal(Contract.Keep(DropsUnknown ? null : kept.Unknown, Serialize(value), value, key), kept.Notes, key);

    private byte[] Seal(byte[] json, UpgradeNotes notes, string key) =>
        Upgrades?.Seal(json, notes, key) ?? UpgradeNotes.WithoutFormerETag(json);

    private byte[] Normalize(ReadOnlyMemory<byte> json, string key)
    {
        T value = Read(json, key);
        try
        {
            return Contract.Serialize(value);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // A getter may throw anything.
            throw new JsonException($"The value of key '{key}' cannot be written as a {typeof(T).Name}.", error);
        }
    }
}
