using Replication.Backup.Format;

namespace Replication.Backup.Restoring;

/// <summary>Guards a restore or verification that does not select a backup by its number.</summary>
internal static class DowngradeCheck
{
    /// <summary>With keys, refuses a plain backup that follows an encrypted one: writing it needed no key.</summary>
    public static async Task RunAsync(BackupLocation location, int number)
    {
        if (location.Keys is not null
            && await location.ReadManifestAsync(number).ConfigureAwait(false) is { Encryption: null }
            && await location.ReadBeforeAsync(number).FirstOrDefaultAsync(backup => backup.Encryption is not null)
                .ConfigureAwait(false) is { } encrypted)
        {
            throw new BackupException(
                BackupError.EncryptionRequired,
                $"Backup {number} is not encrypted, although backup {encrypted.Number} is, so the key cannot "
                + "authenticate it. Select a backup that you trust by its number (--backup).");
        }
    }
}
