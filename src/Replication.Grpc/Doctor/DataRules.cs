using Replication.Access;

namespace Replication.Grpc.Doctor;

/// <summary>Turns the comparison of a group's replicas into findings. Pure.</summary>
internal static class DataRules
{
    private const int ShownHashBytes = 4;

    public static IEnumerable<Finding> Check(DataComparison comparison) =>
        comparison.Mismatches.Select(Describe).Concat(comparison.Damaged.Select(node => Damage(node.Key, node.Value)))
            .Select(finding => finding with { Groups = [comparison.Group] });

    public static IEnumerable<SkippedCheck> Skipped(DataComparison comparison) =>
        comparison.Failures.GroupBy(failure => failure.Value, failure => failure.Key).Select(
            nodes => new SkippedCheck($"The data was not compared. {nodes.Key}", IsExpected: false)
            {
                Nodes = [.. nodes.Order()],
                Groups = [comparison.Group],
            });

    public static Finding Damage(int node, string error) => new(
        FindingKind.DamagedData, Severity.Critical, $"Node {node} cannot read its data back from disk: {error}",
        "Check the node's disk. With the built-in engine, the node copies the data from a healthy member by itself, "
            + "and its log says what it waits for. If no member is healthy, put the file back, restore a backup, "
            + "or stop the node and save what is intact with 'replication salvage'.")
    { Nodes = [node] };

    private static string Replace(int[] nodes) =>
        $"Stop {Amounts.Nodes(nodes)}, keep the data directory for analysis, and add an empty replacement with "
        + $"'replication node replace {(nodes is [int only] ? $"{only}" : "ID")} ADDRESS'. "
        + (nodes.Length > 1 ? "Finish one node before you stop the next. " : "")
        + "Check the machine's memory and disk.";

    private static Finding Describe(PageMismatch mismatch)
    {
        (long revision, long index) = (mismatch.Position.Revision, mismatch.Position.Index);
        KeyRange range = new(mismatch.From.Memory, mismatch.Variants[0].Page.Next.Memory);
        string place = mismatch.IsInIndexes ? "the entries of their indexes" : DisplayText.Of(range);
        IEnumerable<string> hashes = mismatch.Variants.Select(variant =>
            $"{Convert.ToHexStringLower(variant.Page.Hash.Span[..ShownHashBytes])} ({variant.Page.Keys} keys) on "
            + Amounts.Nodes(variant.Nodes));
        int[] suspects = [.. mismatch.Suspects];
        return new(
            FindingKind.DataMismatch, Severity.Critical,
            $"At {(revision > 0 ? $"revision {revision} (entry {index})" : $"entry {index}")}, the replicas differ in "
                + $"{place}. The hash is {string.Join("; ", hashes)}.",
            mismatch.HasMajority
                ? Replace(suspects)
                : "No majority agrees. Stop writes, copy every data directory, and compare the replicas with a backup "
                    + "before you replace any.")
        {
            Nodes = suspects,
            Stops = mismatch.HasMajority ? suspects : [],
            ChangesCluster = mismatch.HasMajority,
            Meanwhile = $"Keep clients and leaders off {Amounts.Nodes(suspects)}, whose data is wrong.",
        };
    }
}
