using Replication.Hosting;

namespace Replication.Encryption;

/// <summary>One key of a <see cref="KeyFile"/>. Its id is a fingerprint, so an id never names two keys.</summary>
internal sealed class MasterKey(byte[] secret)
{
    public string Id { get; } = Convert.ToHexStringLower(Cipher.Derive(secret, [.. "id"u8]), 0, 8);

    /// <summary>Reads one key per line, in Base64 or hex. A '#' starts a comment. Errors never quote the text.
    /// </summary>
    public static List<MasterKey> Parse(string text, string path)
    {
        List<MasterKey> keys = [];
        foreach ((int index, string line) in text.ReplaceLineEndings("\n").Split('\n').Index())
        {
            // Files that were concatenated may each begin with a byte order mark.
            if (line.Split('#')[0].TrimStart('\uFEFF').Trim() is { Length: > 0 } word)
            {
                keys.Add(new(Decode(word) ?? throw new EncryptionKeyException(
                    $"Line {index + 1} of the key file '{path}' is not a key. A key is 32 bytes in Base64 or hex, "
                    + "as 'replication keys create' writes it.")));
            }
        }

        return keys.Count > 0 ? keys : throw new EncryptionKeyException($"The key file '{path}' holds no key.");
    }

    public WrappedKey Wrap(ReadOnlySpan<byte> dataKey, Entropy entropy)
    {
        using Cipher cipher = CreateCipher(entropy);
        byte[] block = new byte[dataKey.Length + Cipher.Overhead];
        cipher.Encrypt(dataKey, 0, block);
        return new(Id, block);
    }

    public byte[] Unwrap(WrappedKey key)
    {
        using Cipher cipher = CreateCipher(Entropy.Secure);
        byte[] dataKey = new byte[Math.Max(0, key.Bytes.Length - Cipher.Overhead)];
        return cipher.TryDecrypt(key.Bytes.Span, 0, dataKey) ? dataKey
            : throw new EncryptionKeyException("The stored data key has been altered.");
    }

    private static byte[]? Decode(string word)
    {
        byte[] bytes = new byte[Cipher.KeyBytes];
        return word.Length == 2 * bytes.Length && word.All(char.IsAsciiHexDigit) ? Convert.FromHexString(word)
            : Convert.TryFromBase64String(word, bytes, out int length) && length == bytes.Length ? bytes
            : null;
    }

    private Cipher CreateCipher(Entropy entropy) => new(Cipher.Derive(secret, [.. "wrap"u8]), entropy);
}
