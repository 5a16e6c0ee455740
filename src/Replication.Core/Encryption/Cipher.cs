using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Replication.Encryption;

/// <summary>AES-256-GCM for blocks that are bound to a position. A block is its nonce, ciphertext and tag.</summary>
/// <remarks>Each instance counts nonces up from its own random 96-bit start. They depend on nothing stored, so neither
/// a torn tail nor a copy of the directory repeats one. Encrypting has one caller at a time; decrypting is thread-safe.
/// </remarks>
internal sealed class Cipher(byte[] key, Entropy entropy) : IDisposable
{
    public const int KeyBytes = 32;
    public const int NonceBytes = 12;
    public const int Overhead = NonceBytes + TagBytes;

    private const int TagBytes = 16;

    // AesGcm is not thread-safe. A caller that finds this one taken creates its own.
    private AesGcm? _idle;
    private byte[]? _nonce;

    /// <summary>Derives an independent key for one purpose.</summary>
    public static byte[] Derive(byte[] parent, byte[] purpose) =>
        HKDF.Expand(HashAlgorithmName.SHA256, parent, KeyBytes, purpose);

    /// <summary>Fills a block that is <see cref="Overhead"/> longer than the plain text.</summary>
    public void Encrypt(ReadOnlySpan<byte> plain, long position, Span<byte> block)
    {
        _nonce ??= entropy.Next(NonceBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(
            _nonce, unchecked(BinaryPrimitives.ReadUInt64LittleEndian(_nonce) + 1));
        _nonce.CopyTo(block);
        entropy.Used(key, _nonce);
        AesGcm aes = Take();
        aes.Encrypt(
            _nonce, plain, block[NonceBytes..^TagBytes], block[^TagBytes..], Encode(position, stackalloc byte[8]));
        Return(aes);
    }

    /// <returns>False if the block was altered, or was written with another key or position.</returns>
    public bool TryDecrypt(ReadOnlySpan<byte> block, long position, Span<byte> plain)
    {
        if (block.Length != plain.Length + Overhead)
        {
            return false;
        }

        AesGcm aes = Take();
        try
        {
            aes.Decrypt(
                block[..NonceBytes], block[NonceBytes..^TagBytes], block[^TagBytes..], plain,
                Encode(position, stackalloc byte[8]));
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
        finally
        {
            Return(aes);
        }
    }

    /// <summary>Frees the native context. Calls that race with this still succeed.</summary>
    public void Dispose() => Interlocked.Exchange(ref _idle, null)?.Dispose();

    private static Span<byte> Encode(long position, Span<byte> bytes)
    {
        BinaryPrimitives.WriteInt64LittleEndian(bytes, position);
        return bytes;
    }

    private AesGcm Take() => Interlocked.Exchange(ref _idle, null) ?? new AesGcm(key, TagBytes);

    private void Return(AesGcm aes) => Interlocked.Exchange(ref _idle, aes)?.Dispose();
}
