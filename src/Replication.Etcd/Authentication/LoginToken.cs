using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;
using Replication.Encryption;

namespace Replication.Etcd.Authentication;

/// <summary>A verified token, whose text is <c>VERSION.USER.PROOF</c>.</summary>
/// <remarks>In version 1, the proof is the password's derived key. Version 2 adds the expiry, and encrypts both with
/// the user's line of the password file, so that the holder can neither change the time nor take the key.</remarks>
/// <param name="Entry">Its user.</param>
/// <param name="Expiry">Null in version 1. See <see cref="TokenExpiry"/>.</param>
internal sealed record LoginToken(PasswordEntry Entry, DateTimeOffset? Expiry)
{
    private const string Lasting = "etcd1";
    private const string Expiring = "etcd2";

    public static bool IsToken(string text) => text.Split('.', 2) is [Lasting or Expiring, _];

    public static string Issue(PasswordEntry entry, byte[] key, DateTimeOffset? expiry)
    {
        string user = Base64Url.EncodeToString(Encoding.UTF8.GetBytes(entry.User));
        if (expiry is null)
        {
            return $"{Lasting}.{user}.{Base64Url.EncodeToString(key)}";
        }

        byte[] plain = [.. new byte[sizeof(long)], .. key];
        BinaryPrimitives.WriteInt64LittleEndian(plain, expiry.Value.UtcTicks);
        byte[] proof = new byte[plain.Length + Cipher.Overhead];
        using Cipher cipher = CipherOf(entry);
        cipher.Encrypt(plain, 0, proof);
        return $"{Expiring}.{user}.{Base64Url.EncodeToString(proof)}";
    }

    /// <returns>Null unless the text matches a user's password. The caller checks the expiry.</returns>
    public static LoginToken? Verify(string text, IReadOnlyDictionary<string, PasswordEntry> users)
    {
        if (text.Split('.') is not [(Lasting or Expiring) and var version, var user, var encoded]
            || !Base64Url.IsValid(user) || !Base64Url.IsValid(encoded)
            || !users.TryGetValue(Encoding.UTF8.GetString(Base64Url.DecodeFromChars(user)), out PasswordEntry? entry))
        {
            return null;
        }

        byte[] proof = Base64Url.DecodeFromChars(encoded);
        if (version == Lasting)
        {
            return entry.Accepts(proof) ? new(entry, null) : null;
        }

        byte[] plain = new byte[sizeof(long) + PasswordEntry.KeyBytes];
        using Cipher cipher = CipherOf(entry);
        return proof.Length == plain.Length + Cipher.Overhead && cipher.TryDecrypt(proof, 0, plain)
            && entry.Accepts(plain.AsSpan(sizeof(long)))
            ? new(entry, new DateTimeOffset(BinaryPrimitives.ReadInt64LittleEndian(plain), TimeSpan.Zero))
            : null;
    }

    // The holder of a version 1 token can compute the hash, but does not know the salt.
    private static Cipher CipherOf(PasswordEntry entry) => new(
        Cipher.Derive(Base64Url.DecodeFromChars(entry.Hash), Base64Url.DecodeFromChars(entry.Salt)), Entropy.Secure);
}
