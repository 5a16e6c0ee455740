using System.Security.Cryptography;
using Replication.Hosting;

namespace Replication.Encryption;

/// <summary>Calls a key wrapper, checks its results, and reports failures as <see cref="EncryptionKeyException"/>.
/// </summary>
internal static class KeyWrapping
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>Wraps a key, and proves that it can be unwrapped before any data depends on that.</summary>
    public static async Task<WrappedKey> WrapCheckedAsync(
        this IKeyWrapper keys, byte[] dataKey, CancellationToken token)
    {
        const string Failure = "Cannot wrap a data key.";
        WrappedKey wrapped =
            await CallAsync(() => keys.WrapAsync(dataKey.ToArray(), token), Failure, token).ConfigureAwait(false);
        if (wrapped is not { KeyId.Length: > 0, Bytes.Length: > 0 })
        {
            throw new EncryptionKeyException($"{Failure} {keys.GetType().Name} returned no key id or no bytes.");
        }

        wrapped = wrapped with { Bytes = wrapped.Bytes.ToArray() };
        byte[] unwrapped = await keys.UnwrapCheckedAsync(wrapped, "A new data key", token).ConfigureAwait(false);
        return CryptographicOperations.FixedTimeEquals(unwrapped, dataKey) ? wrapped
            : throw new EncryptionKeyException($"{Failure} {keys.GetType().Name} does not unwrap what it wrapped.");
    }

    public static async Task<byte[]> UnwrapCheckedAsync(
        this IKeyWrapper? keys, WrappedKey key, string subject, CancellationToken token)
    {
        if (keys is null)
        {
            throw Missing(key, subject);
        }

        string need = $"{subject} is encrypted with master key {key.KeyId}.";
        byte[] dataKey = await CallAsync(() => keys.UnwrapAsync(key, token), need, token).ConfigureAwait(false);
        return dataKey is { Length: Cipher.KeyBytes } ? [.. dataKey]
            : throw new EncryptionKeyException($"{need} {keys.GetType().Name} returned a data key of the wrong size.");
    }

    public static EncryptionKeyException Missing(WrappedKey key, string subject) => new(
        $"{subject} is encrypted with master key {key.KeyId}, but no key was given. Give its key file "
        + "(--encryption-key FILE) or its key wrapper.");

    private static async Task<T> CallAsync<T>(Func<ValueTask<T>> call, string context, CancellationToken token)
    {
        try
        {
            return await call().AsTask().WaitAsync(Timeout, token).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            token.ThrowIfCancellationRequested();
            throw new EncryptionKeyException($"{context} {error.Message}", error);
        }
    }
}
