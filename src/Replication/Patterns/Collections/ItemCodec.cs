using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Kv;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>Turns a collection's items into bytes and back, as its options say.</summary>
internal sealed class ItemCodec<T>
{
    private readonly JsonTypeInfo<T> _typeInfo;

    public ItemCodec(JsonTypeInfo<T> typeInfo, JsonCollectionOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(typeInfo);
        (_typeInfo, Options) = (typeInfo, options ?? new());
    }

    public JsonCollectionOptions Options { get; }

    public JsonShape Shape => Contract.Shape;

    private JsonContract Contract => field ??= JsonContract.Of(_typeInfo);

    public static ItemCodec<T> Of(JsonCollectionOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new(ValueFormats.JsonWith<T>(options.SerializerOptions), options);
    }

    public byte[] Write(T value) => value is null
        ? throw new ArgumentNullException(nameof(value), "An item cannot be null. To remove it, call DeleteAsync.")
        : Contract.Write(value, ValueUse.Item);

    public T Read(KeyValueItem item)
    {
        string key = KeyOf(item);
        return Contract.Read<T>(item.Value, "key", key) ?? throw new JsonException(
            $"The value of key '{key}' is null, not a {typeof(T).Name}. Replace or delete it.");
    }

    public (T Value, byte[] Json) Update(KeyValueItem current, Func<T, T> update)
    {
        T read = Read(current);
        Contract.CheckReadsBack(current.Value);
        UnknownMembers? unknown = FindUnknown(current, read);
        T value = update(read);
        return (value, Write(value, unknown, KeyOf(current)));
    }

    /// <summary>Finds the members that an update keeps. The value must be as it was read.</summary>
    public UnknownMembers? FindUnknown(KeyValueItem current, T read) =>
        Options.KeepUnknownMembersOnUpdate ? Contract.FindUnknown(current.Value, read) : null;

    public byte[] Write(T value, UnknownMembers? unknown, string key) =>
        Contract.Keep(unknown, Write(value), value, key);

    /// <summary>Refuses to write a value that came from an item, if reading that item lost a member.</summary>
    public void CheckReadsBack(KeyValueItem current) => Contract.CheckReadsBack(current.Value);

    /// <summary>Gets what replaces an item.</summary>
    /// <param name="current">The stored item.</param>
    /// <param name="value">The new value.</param>
    /// <param name="json">Its JSON.</param>
    /// <param name="wasRead">Whether the caller named a version, and so may have got the value from a read.</param>
    public byte[] Replace(KeyValueItem current, T value, byte[] json, bool wasRead)
    {
        if (wasRead)
        {
            Contract.CheckReadsBack(current.Value);
        }

        return Options.KeepUnknownMembersOnReplace
            ? Contract.Keep(Contract.FindUnknown(current.Value, Read(current)), json, value, KeyOf(current))
            : json;
    }

    private static string KeyOf(KeyValueItem item) => Encoding.UTF8.GetString(item.Key.Span);
}
