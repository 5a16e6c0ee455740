using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>Appends bytes, text and JSON to a partitioned log. Each method returns the record's position in its
/// partition, or throws <see cref="WriteFailedException"/>.</summary>
public static class PartitionedLogExtensions
{
    /// <summary>Appends bytes.</summary>
    public static async Task<long> AppendBytesAsync(
        this PartitionedLog log, string partitionKey, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        return (await log.TryAppendAsync(partitionKey, value, cancellationToken).ConfigureAwait(false))
            .EnsureCommitted().Position;
    }

    /// <summary>Appends UTF-8 text.</summary>
    public static Task<long> AppendStringAsync(
        this PartitionedLog log, string partitionKey, string value, CancellationToken cancellationToken = default) =>
        log.AppendBytesAsync(partitionKey, Encode(value), cancellationToken);

    /// <summary>Appends a value as JSON.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<long> AppendJsonAsync<T>(
        this PartitionedLog log, string partitionKey, T value, CancellationToken cancellationToken = default) =>
        log.AppendJsonAsync(partitionKey, value, Json<T>(), cancellationToken);

    /// <summary>Appends a value as JSON, without reflection.</summary>
    public static Task<long> AppendJsonAsync<T>(
        this PartitionedLog log, string partitionKey, T value, JsonTypeInfo<T> typeInfo,
        CancellationToken cancellationToken = default) =>
        log.AppendBytesAsync(partitionKey, JsonContract.Of(typeInfo).Write(value, ValueUse.Message), cancellationToken);
}
