using Replication.Sessions;

namespace Replication;

// The throwing writes are members here, so that a program that only hosts a store need not import their namespace.
public sealed partial class KeyValueStore
{
    /// <summary>Sets a key.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        KeyValueExtensions.PutAsync(this, key, value, request, cancellationToken);

    /// <summary>Removes a key. The write commits even if the key is absent.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default) =>
        KeyValueExtensions.DeleteAsync(this, key, request, cancellationToken);

    /// <inheritdoc cref="KeyValueExtensions.CompareAndSetAsync"/>
    public ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default) =>
        KeyValueExtensions.CompareAndSetAsync(this, key, expected, value, request, cancellationToken);

    /// <inheritdoc cref="KeyValueExtensions.AppendAsync"/>
    public ValueTask<KeyValueWriteResult> AppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        KeyValueExtensions.AppendAsync(this, key, suffix, request, cancellationToken);

    /// <inheritdoc cref="KeyValueExtensions.WriteAsync"/>
    public ValueTask<KeyValueWriteResult> WriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default) =>
        KeyValueExtensions.WriteAsync(this, batch, request, cancellationToken);

    /// <inheritdoc cref="KeyValueExtensions.CommitBatchAsync"/>
    public ValueTask<KeyValueWriteResult> CommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default) =>
        KeyValueExtensions.CommitBatchAsync(this, batch, options, cancellationToken);

    /// <inheritdoc cref="KeyValueExtensions.CommitAsync"/>
    public ValueTask<TransactionResult> CommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        KeyValueExtensions.CommitAsync(this, transaction, options, cancellationToken);
}
