using Replication.Grpc.Api.V1;
using Replication.Primitives;
using Replication.Runtime;

namespace Replication.Grpc.Doctor;

/// <summary>Finds the queues whose messages wait or are dead, over all partitions of their store. Pure.</summary>
internal static class QueueRules
{
    private static readonly TimeSpan MaxAge = TimeSpan.FromMinutes(1);

    public static IEnumerable<Finding> Check(IEnumerable<GroupReport> reports) =>
        from report in reports
        from queue in report.Queues
        group (report.Status.Group, Queue: queue) by (Store: PartitionName.StoreOf(report.Status.Group), queue.Name)
        into parts
        from finding in Check(parts.Key.Store, parts.Key.Name, [.. parts])
        select finding;

    private static IEnumerable<Finding> Check(string store, string name, (string Group, QueueReport Queue)[] parts)
    {
        string subject = $"Queue '{name}' of store '{store}' has";
        string arguments = $"--store {Amounts.Argument(store)} {name}";
        var age = TimeSpan.FromMilliseconds(parts.Max(part => part.Queue.OldestAgeMs));
        if (age >= MaxAge)
        {
            yield return new(
                FindingKind.LaggingQueue, Severity.Warning,
                $"{subject} {Count(queue => queue.Backlog, "due")} that no handler has taken. The oldest has waited "
                    + $"{Amounts.Of(age)}.",
                parts.Any(part => part.Queue.Running > 0)
                    ? "Its handlers do not keep up. Raise their concurrency, add instances, or find why they are slow."
                    : "Start an instance of the service that has its handler. If one runs, its warning 3782 or error "
                        + "3784 names the cause.")
            { Groups = [.. parts.Where(part => part.Queue.Backlog > 0).Select(part => part.Group)] };
        }

        if (parts.Any(part => part.Queue.Dead > 0))
        {
            yield return new(
                FindingKind.DeadMessages, Severity.Warning, $"{subject} {Count(queue => queue.Dead, "dead")}.",
                $"Read their errors with 'replication queue dead {arguments}'. Remove the cause, and run 'replication "
                    + $"queue retry {arguments} --all-dead'. To discard them instead, use 'queue delete'.")
            { Groups = [.. parts.Where(part => part.Queue.Dead > 0).Select(part => part.Group)] };
        }

        string Count(Func<QueueReport, long> count, string state) =>
            (parts.Any(part => count(part.Queue) >= StoredQueues.MaxCount) ? "at least " : "")
            + (parts.Sum(part => count(part.Queue)) is not 1 and long sum
                ? $"{sum} {state} messages"
                : $"1 {state} message");
    }
}
