namespace Replication.Hosting;

/// <summary>Encrypts data keys with a master key. Use <see cref="KeyFile"/>, or implement this for a key service.
/// </summary>
/// <remarks>Implementations must be thread-safe. Reads and writes of data never call them.</remarks>
public interface IKeyWrapper
{
    /// <summary>Gets the id of the master key that <see cref="WrapAsync"/> uses now. A node reads it every second,
    /// and wraps its data key again when it changes.</summary>
    string CurrentKeyId { get; }

    /// <summary>Encrypts a data key of 32 bytes with the current master key.</summary>
    ValueTask<WrappedKey> WrapAsync(ReadOnlyMemory<byte> dataKey, CancellationToken cancellationToken = default);

    /// <summary>Decrypts a data key with the master key that it names, and throws if that is impossible.</summary>
    ValueTask<byte[]> UnwrapAsync(WrappedKey key, CancellationToken cancellationToken = default);
}

/// <summary>An encrypted data key. Both parts are stored as they are, so neither may be secret.</summary>
/// <param name="KeyId">The master key that decrypts it.</param>
/// <param name="Bytes">The encrypted key, in any format.</param>
public sealed record WrappedKey(string KeyId, ReadOnlyMemory<byte> Bytes);
