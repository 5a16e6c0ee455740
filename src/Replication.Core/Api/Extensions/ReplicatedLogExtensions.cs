using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>Writes that throw if they fail, and string and JSON records.</summary>
public static class ReplicatedLogExtensions
{
    /// <summary>Appends a record, which is copied before the call returns. The result has its position.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    /// <exception cref="ArgumentException">The record is empty or too large (over 1 MiB by default).</exception>
    public static ValueTask<LogAppendResult> AppendAsync(
        this IReplicatedLog log, ReadOnlyMemory<byte> record, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        return log.TryAppendAsync(record, request, cancellationToken).OrThrow();
    }

    /// <summary>Appends records at consecutive positions, all or none.</summary>
    /// <returns>The first record's position; or ConditionFailed, with the next free position and the current history
    /// id. In another history, an earlier attempt of the same request may still have been committed.</returns>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    /// <exception cref="ArgumentException">The batch is empty or exceeds <see cref="LogLimits"/>.</exception>
    public static ValueTask<LogAppendResult> AppendBatchAsync(
        this IReplicatedLog log, IReadOnlyList<LogMessage> records, LogAppendCondition condition = default,
        RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        return log.TryAppendBatchAsync(records, condition, request, cancellationToken).OrThrowUnlessConditionFailed();
    }

    /// <summary>Removes all records before a position. The result has the first position kept.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static ValueTask<LogAppendResult> TrimAsync(
        this IReplicatedLog log, long before, RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        return log.TryTrimAsync(before, request, cancellationToken).OrThrow();
    }

    /// <summary>Appends a binary record, and returns its position.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static async Task<long> AppendBytesAsync(
        this IReplicatedLog log, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        LogAppendResult result = await log.TryAppendAsync(value, default, cancellationToken).ConfigureAwait(false);
        return result.EnsureCommitted().Position;
    }

    /// <summary>Appends a UTF-8 string, and returns its position.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task<long> AppendStringAsync(
        this IReplicatedLog log, string value, CancellationToken cancellationToken = default) =>
        log.AppendBytesAsync(Encode(value), cancellationToken);

    /// <summary>Appends a JSON record with <see cref="JsonSerializerOptions.Web"/>, and returns its position.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<long> AppendJsonAsync<T>(
        this IReplicatedLog log, T value, CancellationToken cancellationToken = default) =>
        log.AppendJsonAsync(value, Json<T>(), cancellationToken);

    /// <summary>Appends a JSON record with the given metadata, and returns its position.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task<long> AppendJsonAsync<T>(
        this IReplicatedLog log, T value, JsonTypeInfo<T> typeInfo, CancellationToken cancellationToken = default) =>
        log.AppendBytesAsync(JsonContract.Of(typeInfo).Write(value, ValueUse.Message), cancellationToken);

    /// <summary>Decodes a UTF-8 record.</summary>
    /// <exception cref="System.Text.DecoderFallbackException">The record is not valid UTF-8.</exception>
    public static string ReadString(this LogRecord record) => Decode(record.Value);

    /// <summary>Deserializes a JSON record with <see cref="JsonSerializerOptions.Web"/>.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static T? ReadJson<T>(this LogRecord record) => record.ReadJson(Json<T>());

    /// <summary>Deserializes a JSON record with the given metadata.</summary>
    public static T? ReadJson<T>(this LogRecord record, JsonTypeInfo<T> typeInfo) =>
        JsonContract.Of(typeInfo).Read<T>(record.Value, "record", $"{record.Position}");
}
