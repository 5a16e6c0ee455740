using Replication.Hosting;

namespace Replication.Encryption;

/// <summary>A node's master keys, which encrypt nothing while they cannot open the node's own data key. A key file that
/// was put there by mistake therefore takes over neither the directory nor the backups. Thread-safe.</summary>
/// <param name="keys">The configured key file or service.</param>
/// <param name="stored">Gets the data key as the directory stores it now.</param>
internal sealed class NodeKeys(IKeyWrapper keys, Func<WrappedKey> stored) : IKeyWrapper
{
    public string CurrentKeyId => keys.CurrentKeyId;

    /// <summary>Checks that the node could start with the keys as they are now.</summary>
    /// <exception cref="EncryptionKeyException">It could not.</exception>
    public Task CheckAsync(CancellationToken token) => keys.UnwrapCheckedAsync(stored(), "The data directory", token);

    public async ValueTask<WrappedKey> WrapAsync(
        ReadOnlyMemory<byte> dataKey, CancellationToken cancellationToken = default)
    {
        // The file may be replaced, or put back, between any two of these reads.
        await CheckAsync(cancellationToken).ConfigureAwait(false);
        WrappedKey wrapped = await keys.WrapAsync(dataKey, cancellationToken).ConfigureAwait(false);
        await CheckAsync(cancellationToken).ConfigureAwait(false);
        return wrapped;
    }

    public ValueTask<byte[]> UnwrapAsync(WrappedKey key, CancellationToken cancellationToken = default) =>
        keys.UnwrapAsync(key, cancellationToken);
}
