using Replication.Grpc.Api.V1;
using Replication.Runtime;

namespace Replication.Grpc.Doctor;

/// <summary>Finds the outboxes whose events do not reach their log. Pure.</summary>
internal static class OutboxRules
{
    private static readonly TimeSpan MaxAge = TimeSpan.FromMinutes(1);

    public static IEnumerable<Finding> Check(GroupReport report) =>
        from outbox in report.Outboxes
        where outbox.OldestAgeMs >= MaxAge.TotalMilliseconds
        select Describe(report.Status.Group, outbox);

    private static Finding Describe(string store, OutboxReport outbox) => new(
        FindingKind.LaggingOutbox, Severity.Warning,
        $"Store '{store}' has {(outbox.Events >= OutboxBacklog.MaxEvents ? "at least " : "")}{outbox.Events} "
            + $"{(outbox.Events == 1 ? "event that waits" : "events that wait")} for log '{outbox.Log}'. The oldest "
            + $"has waited {Amounts.Of(TimeSpan.FromMilliseconds(outbox.OldestAgeMs))}.",
        "Start an instance of the service that has the collection with this outbox. If one runs, its warning 3790 or "
            + "error 3791 names the cause. To discard the events instead, run 'replication delete --in-steps --store "
            + $"{Amounts.Argument(Primitives.PartitionName.StoreOf(store))} --prefix "
            + $"{LibraryKeys.Outbox}/{Uri.EscapeDataString(outbox.Log)}/'.")
    { Groups = [store] };
}
