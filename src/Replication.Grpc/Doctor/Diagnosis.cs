using Replication.Grpc.Surveys;
using Replication.Primitives;

namespace Replication.Grpc.Doctor;

/// <summary>The result of an examination.</summary>
/// <param name="Nodes">How many nodes it covered.</param>
/// <param name="Groups">How many groups it covered.</param>
/// <param name="Findings">The problems, the most urgent first.</param>
/// <param name="Skipped">The checks that were not made.</param>
/// <param name="Comparisons">The groups whose data was hashed.</param>
internal sealed record Diagnosis(
    int Nodes, int Groups, IReadOnlyList<Finding> Findings, IReadOnlyList<SkippedCheck> Skipped,
    IReadOnlyList<DataComparison> Comparisons)
{
    /// <summary>Gets whether every check that applies was made.</summary>
    public bool IsComplete => Skipped.All(check => check.IsExpected);

    /// <summary>Gets the names of the placed groups.</summary>
    public IReadOnlySet<string> Placed { get; init; } = new HashSet<string>();

    /// <summary>Applies all rules. Results that differ only in their group are merged.</summary>
    public static Diagnosis Of(
        Survey before, Survey after, IReadOnlyList<GroupHealth> groups, IReadOnlyList<DataComparison> comparisons,
        IEnumerable<SkippedCheck> skipped, TimeSpan horizon)
    {
        if (RecoveryRules.MixesClusters(before) && RecoveryRules.MixesClusters(after))
        {
            // The other rules would compare the two parts, and advise on a cluster that does not exist.
            SkippedCheck rest = new("The nodes are of two clusters, so nothing else was checked.", IsExpected: false);
            return new(after.Nodes.Count, groups.Count, [.. RecoveryRules.Check(before, after)], [rest], []);
        }

        HashSet<string> placed = [.. after.Placement.Groups.Select(group => group.Group)];
        HashSet<string> examined = [.. groups.Select(group => group.Name)];

        // An examination of all groups includes those that only the other cluster has.
        bool IsExamined(string group) => groups.Count == after.Groups.Count || examined.Contains(group);
        Precautions precautions = new(before, after);
        IEnumerable<Finding> findings = NodeRules.Check(before, after, groups)
            .Concat(ConnectionRules.Check(before, after, groups))
            .Concat(groups.SelectMany(GroupRules.Check))
            .Concat(groups.Where(group => !group.IsUnchecked)
                .SelectMany(group => ConsumerRules.Check(group.Earlier, group.View)
                    .Concat(OutboxRules.Check(group.View)).Concat(IndexRules.Check(group.View))))
            .Concat(QueueRules.Check(groups.Where(group => !group.IsUnchecked).Select(group => group.View)))
            .Concat(PlacementRules.Check(before, after, groups))
            .Concat(RecordRules.Check(before, after, groups))
            .Concat(RecoveryRules.Check(before, after))
            .Concat(QuotaRules.Check(before, after, horizon))
            .Concat(SpaceRules.Check(after))
            .Concat(ApplicationRules.Check(after, IsExamined))
            .Concat(BackupRules.Check(after))
            .Concat(StandbyRules.Check(before, after, IsExamined))
            .Concat(GeoRules.FindUnlinked(after, IsExamined))
            .Concat(comparisons.SelectMany(DataRules.Check))
            .GroupBy(finding => (finding.Evidence, finding.Remedy))
            .Select(same => same.First() with { Groups = [.. same.SelectMany(finding => finding.Groups)] })
            .Select(precautions.Apply)
            .Select(finding => WithNames(finding, placed))
            .OrderBy(finding => finding.Severity).ThenByDescending(BlocksOtherRemedies).ThenBy(finding => finding.Kind);
        IEnumerable<SkippedCheck> omissions = NodeRules.Skipped(after).Concat(groups.SelectMany(GroupRules.Skipped))
            .Concat(StandbyRules.Skipped(after)).Concat(BackupRules.Skipped(after))
            .Concat(skipped)
            .Concat(comparisons.SelectMany(DataRules.Skipped))
            .GroupBy(check => (check.Reason, Amounts.Nodes(check.Nodes)))
            .Select(same => same.First() with { Groups = [.. same.SelectMany(check => check.Groups)] });
        return new(after.Nodes.Count, groups.Count, [.. findings], [.. omissions], comparisons) { Placed = placed };
    }

    // Remedies get their names after the merge, so that a thousand stores do not give a thousand findings.
    private static Finding WithNames(Finding finding, HashSet<string> placed)
    {
        string[] stores =
            [.. finding.Groups.Select(name => placed.Contains(name) ? PartitionName.StoreOf(name) : name).Distinct()];
        string remedy = finding.Remedy
            .Replace("--fill GROUP", $"--fill {string.Join(',', finding.Groups)}", StringComparison.Ordinal);
        return finding with
        {
            Remedy = stores is [string store] ? remedy
                .Replace("--exclude NAME", $"--exclude {Amounts.Argument(store)}", StringComparison.Ordinal)
                .Replace("store update NAME", $"store update {store}", StringComparison.Ordinal)
                .Replace("store delete NAME", $"store delete {store}", StringComparison.Ordinal) : remedy,
        };
    }

    private static bool BlocksOtherRemedies(Finding finding) =>
        finding.Kind is FindingKind.NoCatalogQuorum or FindingKind.UnfinishedRecovery or FindingKind.TwoClusters;
}
