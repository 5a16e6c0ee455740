using System.Text.RegularExpressions;
using Replication.Grpc;

namespace Replication.Cli.Settings;

/// <summary>Makes error messages name settings as the user wrote them.</summary>
internal static partial class FlagNames
{
    /// <summary>Turns <c>WriteTimeout</c> into <c>--write-timeout (WriteTimeout)</c> where it first appears.
    /// </summary>
    public static string Insert(string message)
    {
        HashSet<string> seen = [];
        return OptionName().Replace(message, match =>
            FlagOf(match.Groups["name"].Value) is { } flag && seen.Add(flag)
                && !message.Contains(flag, StringComparison.Ordinal)
                ? $"{flag} ({match.Value})"
                : match.Value);
    }

    /// <summary>Replaces each flag whose setting came from a file or the environment with its key or variable.
    /// </summary>
    public static string ToOrigins(string message, IReadOnlyDictionary<string, string> origins) =>
        Flag().Replace(message, match =>
            match.Groups["flag"].Value is var flag && origins.GetValueOrDefault(flag, flag) is var key && key != flag
                ? key
                : match.Value);

    private static string? FlagOf(string option)
    {
        string name = option == nameof(GrpcTransportOptions.Authorities) ? "Authority" : option;
        return (SettingTable.All.FirstOrDefault(setting => setting.Name == name)
            ?? SettingTable.All.FirstOrDefault(setting => setting.Path.EndsWith($":{name}", StringComparison.Ordinal)))
            ?.Option;
    }

    // A flag outside quotes, with the option's name that Insert leaves after it.
    [GeneratedRegex("""
        (?<!\w)'[^']*' | "[^"]*" | (?<![^\s(]) (?<flag>--[a-z0-9-]+) (?:\ \([A-Z][\w.]+\))?
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Flag();

    // Quoted text and paths are the user's. Most single words, such as Add, are just English.
    [GeneratedRegex("""
        (?<!\w)'[^']*' | "[^"]*" |
        (?<![^\s(]) (?:[A-Z]\w+\.)? (?<name>(?:[A-Z][a-z]+){2,}|Listen|Endpoints|Authorities) (?![\w/\\]|[.:]\w)
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex OptionName();
}
