using System.Text.Json;
using System.Text.RegularExpressions;

namespace Harness.Operations;

/// <summary>A finding of <c>replication doctor --json</c>.</summary>
internal sealed partial record Finding(string Kind, int[] Nodes, string[] Groups, string Evidence, string Remedy)
{
    private static readonly string[] ReadOnly =
        ["status", "doctor", "link status", "standby status", "node list", "backup list", "rebalance --status"];

    public static Finding Of(JsonElement json) => json.Deserialize<Finding>(JsonSerializerOptions.Web)!;

    /// <summary>Gets the arguments of the remedy's first command that changes something, as a reader would type them.
    /// </summary>
    /// <returns>One line for each store that <c>NAME</c> stands for; none if there is no command.
    /// <c>ADDRESS</c> and <c>LOCATION</c> stay, because only the operator knows them.</returns>
    public string[] Commands()
    {
        string? command = Quoted().Matches(Remedy).Select(match => match.Groups[1].Value)
            .FirstOrDefault(each => !ReadOnly.Any(prefix => each.StartsWith(prefix, StringComparison.Ordinal)));
        string[] words = command?.Split(' ') ?? [];
        IEnumerable<string> stores = words.Contains("NAME") ? Groups.Select(Names.StoreOf).Distinct() : [""];
        return command is null ? [] : [.. stores.Select(Fill)];

        string Fill(string store) => string.Join(' ', words.Select(word => Shell.Quote(word == "NAME" ? store : word)));
    }

    /// <summary>Gets the remedy's command that starts with some words; null if it has none.</summary>
    public string? Choice(string words) => Quoted().Matches(Remedy).Select(match => match.Groups[1].Value)
        .FirstOrDefault(each => each.StartsWith(words, StringComparison.Ordinal));

    public override string ToString() =>
        $"{Kind} (nodes [{string.Join(',', Nodes)}], groups [{string.Join(',', Groups)}]): {Evidence} {Remedy}";

    [GeneratedRegex("'replication ([^']+)'")]
    private static partial Regex Quoted();
}
