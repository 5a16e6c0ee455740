using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>The divergence reports of one store or log, with those of all its partitions.</summary>
internal sealed record LostWrites(string Name, GroupKind Kind, GroupDivergence[] Reports)
{
    /// <summary>Gets the file that has the writes; null if they were not saved.</summary>
    public string? File { get; init; }

    private long Changes => Reports.Sum(each => each.Report.Changes);

    private bool IsComplete => Reports.All(each => each.Report.IsComplete);

    public static LostWrites[] Of(IEnumerable<GroupDivergence> reports, StandbyStatus status)
    {
        ILookup<string, GroupKind> kinds = status.Groups.Select(group => (group.Name, group.Kind))
            .Concat(status.KeptCopies.Select(copy => (copy.Name, copy.Kind)))
            .ToLookup(each => PartitionName.StoreOf(each.Name), each => each.Kind);
        return
        [
            .. reports.OrderBy(each => each.Group, StringComparer.Ordinal).ThenBy(each => each.Report.Id).GroupBy(
                each => PartitionName.StoreOf(each.Group),
                (name, own) => new LostWrites(name, kinds[name].FirstOrDefault(GroupKind.KeyValueStore), [.. own])),
        ];
    }

    /// <summary>Formats one report for the cluster, and says what to do with it.</summary>
    public static IEnumerable<string> Describe(LostWrites[] all) =>
    [
        $"Lost changes: {all.Sum(lost => lost.Changes)}. Each key and record counts, also the library's own.",
        .. all.Select(lost => $"  {StandbyText.NameOf(lost.Kind)} "
            + $"{GroupNames.Join(lost.Reports.Select(each => each.Group))}: {lost.Changes}"
            + (lost.IsComplete ? "" : ", incomplete (the history was compacted)")
            + (KeptName.IsKept(lost.Name) ? " (deleted or replaced on the primary)" : "")
            + (lost.File is null ? "" : $", in {lost.File}")),
        all.Any(lost => lost.File is null)
            ? "'standby failback --output DIRECTORY' saves them, and 'link divergence' prints those of one group."
            : $"To bring them back, run 'replication import {Path.GetDirectoryName(all[0].File)} --dry-run' on the "
                + "primary, and then without --dry-run.",
    ];

    public static JsonArray ToJson(LostWrites[] all) => new([.. all.Select(lost => new JsonObject
    {
        ["name"] = lost.Name,
        ["kind"] = StandbyText.NameOf(lost.Kind),
        ["changes"] = lost.Changes,
        ["complete"] = lost.IsComplete,
        ["file"] = lost.File,
        ["reports"] = new JsonArray([.. lost.Reports.Select(StandbyJson.Of)]),
    })]);

    /// <summary>Gets a file name that is valid on any system. Other reports get another one, even if their stores'
    /// names differ only in case.</summary>
    public string FileNameIn(Guid cluster)
    {
        string safe = string.Concat(Name.Take(64).Select(c => char.IsAsciiLetterOrDigit(c) || c == '-' ? c : '_'));
        string identity = string.Join('\n', Reports.Select(each => $"{cluster} {StandbyJson.Of(each).ToJsonString()}"));
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)), 0, 6);
        return $"{StandbyText.NameOf(Kind)}-{safe}-{hash}.jsonl";
    }
}
