using System.Diagnostics.CodeAnalysis;
using MessagePack;
using Replication.Values;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>MessagePack values in stores and logs.</summary>
/// <remarks>MessagePack attributes are honored. A type without them is stored as a map of its public members. Types
/// must be public. For other serializer options, use the methods that take bytes. A write that does not read
/// back equal throws <see cref="NotSupportedException"/>.</remarks>
[RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
public static class MessagePackValueExtensions
{
    private static readonly MessagePackWriting Writing = new(MessagePackFormatters.Options);

    /// <summary>Sets a key to a MessagePack value.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutMessagePackAsync<T>(
        this IKeyValueStore store, string key, T value, CancellationToken cancellationToken = default) =>
        store.PutBytesAsync(key, Writing.Write(value, ValueUse.Value), cancellationToken);

    /// <summary>Sets a key to a MessagePack value with a time to live, from 1 s to 365 days.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutMessagePackAsync<T>(
        this IKeyValueStore store, string key, T value, TimeSpan ttl, CancellationToken cancellationToken = default) =>
        store.PutBytesAsync(key, Writing.Write(value, ValueUse.Value), ttl, cancellationToken);

    /// <summary>Reads a MessagePack value at the default level. Returns the default if the key is absent.</summary>
    public static Task<T?> GetMessagePackAsync<T>(
        this IKeyValueReader reader, string key, CancellationToken cancellationToken = default) =>
        reader.GetMessagePackAsync<T>(key, consistency: default, cancellationToken);

    /// <summary>Reads a MessagePack value at a consistency level. Returns the default if the key is absent.</summary>
    public static Task<T?> GetMessagePackAsync<T>(
        this IKeyValueReader reader, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        reader.GetDecodedAsync(key, Deserialize<T>, consistency, cancellationToken);

    /// <summary>Appends a MessagePack record, and returns its position.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task<long> AppendMessagePackAsync<T>(
        this IReplicatedLog log, T value, CancellationToken cancellationToken = default) =>
        log.AppendBytesAsync(Writing.Write(value, ValueUse.Message), cancellationToken);

    /// <summary>Deserializes a MessagePack record.</summary>
    public static T? ReadMessagePack<T>(this LogRecord record) => Deserialize<T>(record.Value);

    private static T Deserialize<T>(ReadOnlyMemory<byte> bytes)
    {
        // Any ASCII character is a MessagePack integer, so text would otherwise be read as a wrong number.
        using MessagePackReader reader = new(bytes.Span);
        T value = reader.Deserialize<T>(MessagePackFormatters.Options);
        return reader.End ? value : throw new MessagePackSerializationException(
            $"The value is not a MessagePack {typeof(T)}: {reader.BytesRemaining} of its bytes are left over.");
    }
}
