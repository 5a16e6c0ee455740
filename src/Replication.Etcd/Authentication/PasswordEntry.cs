using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;

namespace Replication.Etcd.Authentication;

/// <summary>One user of the password file.</summary>
/// <remarks>A token carries the key that PBKDF2 derives from the password, and the file has only that key's hash. So
/// every node can check a token without a shared secret, and a reader of the file cannot make one.</remarks>
internal sealed record PasswordEntry(string User, int Iterations, string Salt, string Hash)
{
    public const int KeyBytes = 32;

    private const string Scheme = "pbkdf2-sha256";
    private const int SaltBytes = 16;

    public static PasswordEntry Create(string user, string password, int iterations = 600_000)
    {
        if (!IsName(user) || password.Length == 0)
        {
            throw new ArgumentException(IsName(user)
                ? "The password is empty. Give it on standard input."
                : "A user name needs 1 to 256 printable characters, no leading '#', and no space at either end.");
        }

        // A reader puts these in place of bytes in another encoding, and no client would send them.
        if (password.AsSpan().ContainsAny('\uFFFD', '\0'))
        {
            throw new ArgumentException("The password is not valid UTF-8 text. Convert it to UTF-8.");
        }

        string salt = Base64Url.EncodeToString(RandomNumberGenerator.GetBytes(SaltBytes));
        PasswordEntry entry = new(user, iterations, salt, "");
        return entry with { Hash = Base64Url.EncodeToString(SHA256.HashData(entry.DeriveKey(password))) };
    }

    /// <returns>Null if the line is malformed.</returns>
    public static PasswordEntry? Parse(string line) =>
        line.Trim().Split(':') is [.. var name, Scheme, var count, var salt, var hash]
        && string.Join(':', name) is var user && IsName(user)
        && int.TryParse(count, CultureInfo.InvariantCulture, out int iterations) && iterations is > 0 and <= 10_000_000
        && Base64Url.IsValid(salt, out int saltBytes) && saltBytes == SaltBytes
        && Base64Url.IsValid(hash, out int hashBytes) && hashBytes == SHA256.HashSizeInBytes
            ? new(user, iterations, salt, hash)
            : null;

    public byte[] DeriveKey(string password) => Rfc2898DeriveBytes.Pbkdf2(
        password, Base64Url.DecodeFromChars(Salt), Iterations, HashAlgorithmName.SHA256, KeyBytes);

    public bool Accepts(ReadOnlySpan<byte> key) =>
        CryptographicOperations.FixedTimeEquals(SHA256.HashData(key), Base64Url.DecodeFromChars(Hash));

    public string ToLine() => $"{User}:{Scheme}:{Iterations}:{Salt}:{Hash}";

    private static bool IsName(string user) => user is [not '#', ..] and { Length: <= 256 } && user == user.Trim()
        && !user.Any(c => char.IsControl(c) || c is '\uFFFD' or '\uFEFF' or '\u2028' or '\u2029');
}
