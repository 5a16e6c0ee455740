using Replication.Grpc;
using Replication.Parsing;

namespace Replication.Cli.Settings;

/// <summary>Reads a cluster's id, or the <c>ClusterName</c> that it is derived from.</summary>
internal static class ClusterText
{
    private const int MinUuidDigits = 24;

    /// <exception cref="FormatException">The text is blank, or looks like a mistyped UUID.</exception>
    public static Guid IdOf(string text) =>
        LooksLikeId(text) ? SettingText.ClusterId(text) : NodeSettingKeys.ClusterIdOf(text);

    /// <summary>Gets the text that <see cref="IdOf"/> reads as the cluster of a name: the name, if possible.</summary>
    public static string ForName(string name) => LooksLikeId(name) ? $"{NodeSettingKeys.ClusterIdOf(name)}" : name;

    private static bool LooksLikeId(string text) =>
        string.IsNullOrWhiteSpace(text) || Guid.TryParse(text, out _)
        || (text.Count(char.IsAsciiHexDigit) >= MinUuidDigits
            && text.Count(c => c != '-' && !char.IsAsciiHexDigit(c)) < 3);
}
