using Replication.Grpc.Api.V1;
using Replication.Primitives;

namespace Replication.Grpc.Doctor;

/// <summary>Finds the invalid indexes of a store. It shows only counts, because a caller may not read the items. Pure.
/// </summary>
internal static class IndexRules
{
    public static IEnumerable<Finding> Check(GroupReport report)
    {
        if (report.Indexes is not { Invalid: > 0 } counts)
        {
            yield break;
        }

        string name = report.Status.Group;
        string store = Amounts.Argument(report.Members is { Placed: true } ? PartitionName.StoreOf(name) : name);
        yield return new(
            FindingKind.InvalidIndex, counts.Unusable > 0 ? Severity.Critical : Severity.Warning,
            $"Invalid indexes: {counts.Invalid}, of which {counts.Unusable} cannot serve lookups. Duplicate values: "
                + $"{counts.DuplicateValues}. Items that are too large to index: {counts.OversizedItems}."
                + (counts.UnreadableItems == 0 ? ""
                    : $" Items that are not JSON objects, or whose members cannot be read: {counts.UnreadableItems}.")
                + (counts.OutdatedItems == 0 ? "" : $" Items that still lack an upgrade: {counts.OutdatedItems}.")
                + (counts.Replacements == 0 ? ""
                    : $" Invalid replacements of indexes of release 0.5: {counts.Replacements}. The old indexes stay "
                        + "in use, and may miss items or admit duplicates."),
            (counts.OutdatedItems == 0 ? "" : "Leave the items that lack an upgrade to the service's background pass. ")
                + $"List the items with 'replication index inspect --store {store}', and change or delete them on the "
                + "primary. The index then becomes ready by itself. If it is no longer needed, remove it with "
                + $"'replication index drop INDEX --store {store}'.")
        {
            Groups = [name],
        };
    }
}
