using System.Text.RegularExpressions;
using Replication.Grpc;

namespace Replication.Cli.Settings;

/// <summary>Puts the tool's flags into the library's messages about its options.</summary>
internal static partial class FlagNames
{
    /// <summary>Turns <c>WriteTimeout</c> into <c>--write-timeout (WriteTimeout)</c> where it first appears. The
    /// option's name stays, because the value may have come from a file.</summary>
    public static string Insert(string message)
    {
        HashSet<string> seen = [];
        return OptionName().Replace(message, match =>
            FlagOf(match.Groups["name"].Value) is { } flag && seen.Add(flag)
                && !message.Contains(flag, StringComparison.Ordinal)
                ? $"{flag} ({match.Value})"
                : match.Value);
    }

    private static string? FlagOf(string option)
    {
        string name = option switch
        {
            nameof(GrpcTransportOptions.PeerAddresses) => "Peer",
            nameof(GrpcTransportOptions.AdvertisedAddresses) => "Advertise",
            nameof(GrpcTransportOptions.Authorities) => "Authority",
            _ => NodeSettingKeys.All.FirstOrDefault(key => key.Nested.EndsWith($":{option}", StringComparison.Ordinal))
                ?.Flat ?? option,
        };
        return SettingTable.All.FirstOrDefault(setting => setting.Name == name)?.Option;
    }

    // Quoted text and paths are the user's. Most single words, such as Add, are just English.
    [GeneratedRegex("""
        (?<!\w)'[^']*' | "[^"]*" |
        (?<![^\s(]) (?:[A-Z]\w+\.)? (?<name>(?:[A-Z][a-z]+){2,}|Listen|Endpoints|Authorities) (?![\w/\\]|[.:]\w)
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex OptionName();
}
