using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;

namespace Replication;

/// <summary>Signs session tokens with HMAC-SHA256, for clients that are not trusted. Thread-safe.</summary>
/// <remarks>A signed token is not encrypted, does not expire and does not identify a user.</remarks>
internal sealed class SessionTokenSigner
{
    private const int MinKeyBytes = 32;
    private const int SignatureLength = 43;

    private readonly byte[][] _keys;

    /// <summary>Creates a signer. The first key signs and all keys verify, so that keys can be rotated.</summary>
    /// <param name="keys">Secret keys of at least 32 random bytes each. They are copied.</param>
    /// <exception cref="ArgumentException">There is no key, or one is too short.</exception>
    public SessionTokenSigner(params IEnumerable<byte[]> keys)
    {
        ArgumentNullException.ThrowIfNull(keys);
        _keys = [.. keys.Select(key => key.AsSpan().ToArray())];
        int shortest = _keys.Select(key => key.Length).DefaultIfEmpty().Min();
        if (shortest < MinKeyBytes)
        {
            throw new ArgumentException(
                $"A signing key has {shortest} bytes. Use keys of at least {MinKeyBytes} random bytes.", nameof(keys));
        }
    }

    /// <summary>Gets the text of a token, followed by a dot and a 43-character signature.</summary>
    public string Sign(SessionToken token)
    {
        ArgumentNullException.ThrowIfNull(token);
        string text = token.ToString();
        return $"{text}.{Encoding.UTF8.GetString(SignatureOf(text, _keys[0]))}";
    }

    /// <summary>Checks the signature of a token and parses it.</summary>
    /// <exception cref="FormatException">The text is not a token signed with one of the keys.</exception>
    public SessionToken Verify(string text) => TryVerify(text, out SessionToken? token)
        ? token
        : throw new FormatException(
            "The session token has no valid signature. Pass a signed token unchanged, or start a new session "
            + "without one.");

    /// <summary>Parses a signed token, and returns whether its signature matches one of the keys.</summary>
    public bool TryVerify(string? text, [NotNullWhen(true)] out SessionToken? token)
    {
        token = null;
        int dot = (text?.Length ?? 0) - SignatureLength - 1;
        if (dot is < 0 or > SessionToken.MaxLength || text![dot] != '.')
        {
            return false;
        }

        string payload = text[..dot];
        byte[] signature = Encoding.UTF8.GetBytes(text[(dot + 1)..]);
        bool isValid = false;
        foreach (byte[] key in _keys)
        {
            isValid |= CryptographicOperations.FixedTimeEquals(signature, SignatureOf(payload, key));
        }

        return isValid && SessionToken.TryParse(payload, out token);
    }

    // The label keeps signatures apart from other uses of the same key.
    private static byte[] SignatureOf(string text, byte[] key) =>
        Base64Url.EncodeToUtf8(HMACSHA256.HashData(key, Encoding.UTF8.GetBytes($"replication-session-1:{text}")));
}
