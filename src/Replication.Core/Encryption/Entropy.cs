using System.Security.Cryptography;

namespace Replication.Encryption;

/// <summary>The source of keys, salts and nonces. The simulator replaces it with a seeded one.</summary>
internal class Entropy
{
    public static Entropy Secure { get; } = new();

    public virtual byte[] Next(int bytes) => RandomNumberGenerator.GetBytes(bytes);

    /// <summary>Called for each encryption, so that the simulator can check that no pair repeats.</summary>
    public virtual void Used(ReadOnlySpan<byte> key, ReadOnlySpan<byte> nonce)
    {
    }
}
