using Replication.Encryption;
using Replication.Storage.Encrypting;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Records;

namespace Replication.Hosting;

/// <summary>Gives offline tools access to an encrypted data directory.</summary>
public static class EncryptedDirectory
{
    /// <summary>Unlocks the directory of a stopped node for <see cref="DataDirectoryInspection"/> and
    /// <see cref="QuorumRecovery"/>. It changes nothing.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="keys">Its master key; null if there is none.</param>
    /// <param name="cancellationToken">Cancels the call to the key wrapper.</param>
    /// <returns>A decrypting view, or <paramref name="files"/> if the directory is not encrypted.</returns>
    /// <exception cref="EncryptionKeyException">The key is missing or wrong.</exception>
    public static async Task<IFileSystem> UnlockAsync(
        IFileSystem files, IKeyWrapper? keys, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(files);
        files = (files as EncryptedFileSystem)?.Stored ?? files;
        if (!KeyRing.Exists(files))
        {
            return files;
        }

        byte[] dataKey = await keys.UnwrapCheckedAsync(KeyRing.ReadKey(files), KeyRing.Subject, cancellationToken)
            .ConfigureAwait(false);
        return new EncryptedFileSystem(files, KeyRing.Open(files, dataKey, Entropy.Secure));
    }

    /// <summary>Wraps a new data key, and returns the step that durably turns encryption on with it.</summary>
    internal static async Task<Func<EncryptedFileSystem>> PrepareAsync(
        IFileSystem files, IKeyWrapper keys, CancellationToken cancellationToken)
    {
        byte[] dataKey = Entropy.Secure.Next(Cipher.KeyBytes);
        WrappedKey wrapped = await keys.WrapCheckedAsync(dataKey, cancellationToken).ConfigureAwait(false);
        return () => new(files, KeyRing.Create(files, dataKey, wrapped, Entropy.Secure));
    }

    /// <summary>Refuses storage that could leave plain text where the node cannot see it.</summary>
    internal static void RequireBuiltIn(IKeyValueEngineFactory? engines, IRecordLogFactory? records)
    {
        object? custom = engines is not (null or LsmEngineFactory) ? engines
            : records is not (null or IBuiltInRecordLogFactory) ? records
            : null;
        if (custom is not null)
        {
            throw new ArgumentException(
                $"Encryption at rest cannot cover the files of {custom.GetType().Name}. Use the built-in engine and "
                + "record log, or encrypt the volume instead. Nothing was changed.");
        }
    }

    internal static void RequireUnlocked(IFileSystem files)
    {
        if (files is not EncryptedFileSystem && KeyRing.Exists(files))
        {
            throw KeyWrapping.Missing(KeyRing.ReadKey(files), KeyRing.Subject);
        }
    }

    // A start would otherwise create a new data key, and take every file for damaged.
    internal static void RequireKeyRing(IFileSystem files, IdentityContent identity)
    {
        if (identity.Version == IdentityFile.EncryptedVersion && !KeyRing.Exists(files))
        {
            throw new DataDirectoryException(
                $"The data directory is encrypted, but its file '{KeyRing.FileName}' with the data key is missing. "
                + "Put that file back, or replace the node. Nothing was changed.");
        }
    }
}
