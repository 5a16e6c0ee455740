using System.Security.Cryptography;
using System.Text;
using Replication.Encryption;
using Replication.Hosting;

namespace Replication.Backup.Format;

/// <summary>Encrypts the data files of one backup and authenticates its manifest.</summary>
/// <remarks>Each attempt at a backup has a random data key. HKDF derives from it an AES-256-GCM key per file name. That
/// key encrypts one message, so its nonce is constant, and a file opens only in its own place.</remarks>
internal sealed class BackupCipher
{
    public const int TagBytes = 16;

    private const int KeyBytes = 32;
    private static readonly byte[] Nonce = new byte[12];

    private readonly byte[] _dataKey;

    private BackupCipher(byte[] dataKey, WrappedKey wrapped)
    {
        _dataKey = dataKey;
        Header = new(wrapped.KeyId, wrapped.Bytes.ToArray(), Derive("check"));
    }

    public BackupEncryption Header { get; }

    public static async Task<BackupCipher> CreateAsync(IKeyWrapper keys, CancellationToken token)
    {
        byte[] dataKey = RandomNumberGenerator.GetBytes(KeyBytes);
        return new(dataKey, await keys.WrapCheckedAsync(dataKey, token).ConfigureAwait(false));
    }

    /// <exception cref="EncryptionKeyException">The master key is missing or wrong.</exception>
    public static async Task<BackupCipher> OpenAsync(IKeyWrapper? keys, Manifest backup, CancellationToken token)
    {
        BackupEncryption header = backup.Encryption!;
        (WrappedKey wrapped, string subject) = (new(header.KeyId, header.WrappedKey), $"Backup {backup.Number}");
        BackupCipher cipher =
            new(await keys.UnwrapCheckedAsync(wrapped, subject, token).ConfigureAwait(false), wrapped);

        // Some key services return arbitrary bytes for a wrong key, which must not look like damage.
        return CryptographicOperations.FixedTimeEquals(cipher.Header.KeyCheck, header.KeyCheck) ? cipher
            : throw new EncryptionKeyException(
                $"{subject} needs the master key '{header.KeyId}', but the given key with that id is a different "
                + "one. Use the key that the backup was made with.");
    }

    /// <summary>Writes the ciphertext and its tag. The content may be the start of the destination.</summary>
    public ReadOnlyMemory<byte> Encrypt(string name, ReadOnlySpan<byte> content, byte[] destination)
    {
        using AesGcm aes = new(Derive($"file {name}"), TagBytes);
        aes.Encrypt(
            Nonce, content, destination.AsSpan(0, content.Length), destination.AsSpan(content.Length, TagBytes));
        return destination.AsMemory(0, content.Length + TagBytes);
    }

    /// <summary>Returns null if the bytes are not what was encrypted under this name.</summary>
    public byte[]? Decrypt(string name, ReadOnlySpan<byte> stored)
    {
        if (stored.Length < TagBytes)
        {
            return null;
        }

        using AesGcm aes = new(Derive($"file {name}"), TagBytes);
        byte[] content = new byte[stored.Length - TagBytes];
        try
        {
            aes.Decrypt(Nonce, stored[..^TagBytes], stored[^TagBytes..], content);
            return content;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }

    public byte[] Sign(byte[] manifestHash) => HMACSHA256.HashData(Derive("manifest"), manifestHash);

    private byte[] Derive(string purpose) => HKDF.DeriveKey(
        HashAlgorithmName.SHA256, _dataKey, KeyBytes, info: Encoding.UTF8.GetBytes($"replication backup {purpose}"));
}
