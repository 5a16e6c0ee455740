using System.Globalization;
using System.Text.RegularExpressions;

namespace Replication.Load.Systems;

/// <summary>What the nodes of Replication have logged.</summary>
/// <param name="lines">By node; older builds write no times.</param>
internal sealed partial class NodeLogs(IReadOnlyDictionary<int, string[]> lines)
{
    private const int LinesOfNodeMax = 99;

    /// <summary>Gets each node's last lines about elections and trouble, in time order, without stacks.</summary>
    public IEnumerable<string> ElectionsAndTrouble() =>
        lines.SelectMany(node => LastOf(node.Value).Select(line => (Node: node.Key, Line: line)))
            .OrderBy(told => told.Line.Groups["time"].Value, StringComparer.Ordinal)
            .Select(told => $"{told.Line.Groups["time"]}node {told.Node}: {told.Line.Groups["text"]}");

    /// <summary>Gets how long each stall was that an executor warned of.</summary>
    public IEnumerable<int> StallMilliseconds() =>
        from line in lines.Values.SelectMany(node => node)
        from stall in Stall().Matches(line)
        select int.Parse(stall.Groups[1].Value, CultureInfo.InvariantCulture);

    // A stall stays only where something else follows it.
    private static IEnumerable<Match> LastOf(string[] lines)
    {
        Match[] told = [.. lines.Select(line => ElectionOrTrouble().Match(line)).Where(line => line.Success)];
        return told.Where((_, at) => !told.Skip(at).Take(2).All(line => Stall().IsMatch(line.Value)))
            .TakeLast(LinesOfNodeMax);
    }

    [GeneratedRegex(@"^(?<time>\d\S+ )?(?<text>(warn: |fail: |crit: |info: \S+\[100[1-3]\]).*?)( +at \S+\(.*)?$")]
    private static partial Regex ElectionOrTrouble();

    [GeneratedRegex(@"\[1017\] \D+(\d+) ms")]
    private static partial Regex Stall();
}
