using System.Security.Cryptography;
using System.Text;
using Replication.Parsing;

namespace Replication.Grpc.Settings;

/// <summary>Reads a cluster's id, or the name that it is derived from.</summary>
internal static class ClusterText
{
    private const int MinUuidDigits = 24;

    // Data directories and certificates hold the result, so this function must never change.
    public static Guid IdOf(string name) => Guid.TryParse(name, out Guid id)
        ? id
        : new Guid(SHA256.HashData(Encoding.UTF8.GetBytes(name)).AsSpan(0, 16), bigEndian: true);

    /// <summary>Returns a name as it is, and a UUID in its usual form.</summary>
    /// <exception cref="FormatException">The text is blank, or looks like a mistyped UUID.</exception>
    public static string NameOrId(string text) => LooksLikeId(text) ? $"{SettingText.ClusterId(text)}" : text;

    private static bool LooksLikeId(string text) =>
        string.IsNullOrWhiteSpace(text) || Guid.TryParse(text, out _)
        || (text.Count(char.IsAsciiHexDigit) >= MinUuidDigits
            && text.Count(c => c != '-' && !char.IsAsciiHexDigit(c)) < 3);
}
