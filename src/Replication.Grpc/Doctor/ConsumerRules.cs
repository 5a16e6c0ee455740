using Replication.Grpc.Api.V1;
using Replication.Primitives;

namespace Replication.Grpc.Doctor;

/// <summary>Finds the named consumers of a log that have missed records, are not catching up or hold back its
/// retention. Pure.</summary>
internal static class ConsumerRules
{
    public static IEnumerable<Finding> Check(GroupReport? before, GroupReport after)
    {
        // Consumers run on the primary. A standby's copy of their positions is only as current as its link.
        if (after.Log is not { } log || after.GeoRole is LinkRole.Standby or LinkRole.Fenced)
        {
            return [];
        }

        string name = after.Status.Group;
        string whole = after.Members is { Placed: true } ? PartitionName.StoreOf(name) : name;
        return log.Consumers
            .Select(consumer => Trimmed(name, log, consumer) ?? Lagging(name, whole, before?.Log, consumer))
            .OfType<Finding>().Concat(HeldRetention(name, whole, before, after))
            .Select(finding => finding with { Groups = [name] });
    }

    // Commits and a standby's reports come at intervals, so a holder must be in both samples.
    private static IEnumerable<Finding> HeldRetention(string name, string whole, GroupReport? before, GroupReport after)
    {
        string held = $"Log '{name}' keeps records beyond its retention limits for";
        string end = after.Log.Retention is { HasWaitUpToBytes: true } policy
            ? $"They are trimmed anyway once the log has {Amounts.Bytes(policy.WaitUpToBytes)}."
            : "They are trimmed anyway at twice the size limit, seven days past the age limit, or when a replica has "
                + "less than a fifth of its disk free.";

        // A trimmed consumer cannot catch up, and has a finding of its own.
        IEnumerable<string> trimmed =
            after.Log.Consumers.Where(each => Trimmed(name, after.Log, each) is not null).Select(each => each.Name);
        foreach (string consumer in
            after.RetentionConsumers.Intersect(before?.RetentionConsumers ?? []).Except(trimmed))
        {
            yield return new(
                FindingKind.HeldRetention, Severity.Warning, $"{held} consumer '{consumer}'. {end}",
                "Let the consumer catch up. If it is no longer needed, remove it with "
                    + $"'replication log consumer delete {whole} {consumer}'.");
        }

        foreach (string link in after.RetentionLinks.Intersect(before?.RetentionLinks ?? []))
        {
            yield return new(
                FindingKind.HeldRetention, Severity.Warning, $"{held} the standby of link '{link}'. {end}",
                "Run the doctor on the standby to see why it does not copy them. If it is gone for good, remove it.");
        }
    }

    private static Finding? Trimmed(string name, LogInfoResponse log, LogConsumerStatus consumer) =>
        consumer.Cursor.Position + 1 >= log.FirstPosition ? null : new(
            FindingKind.TrimmedConsumer, Severity.Critical,
            $"Records {consumer.Cursor.Position + 1} to {log.FirstPosition - 1} of log '{name}' were trimmed before "
                + $"consumer '{consumer.Name}' committed them. It cannot resume.",
            $"Skip them with 'replication log consumer reset {name} {consumer.Name} --from start', or delete the "
                + "consumer. To make retention wait longer, use 'replication log retention --wait-up-to'.");

    // A busy consumer always has some lag, so it must also lack a record that is older than the sample.
    private static Finding? Lagging(string name, string whole, LogInfoResponse? before, LogConsumerStatus consumer)
    {
        if (before?.Consumers.FirstOrDefault(known => known.Name == consumer.Name) is not { } earlier
            || consumer.Cursor.Position >= before.LastPosition || consumer.Lag < earlier.Lag)
        {
            return null;
        }

        string evidence = $"Consumer '{consumer.Name}' of log '{name}' has a lag of {consumer.Lag}";
        return consumer.ActiveInstance.Length == 0
            ? new(
                FindingKind.LaggingConsumer, Severity.Warning, $"{evidence} and no active instance.",
                "Start it, or wait for a running instance to take over. If it is no longer needed, remove it with "
                    + $"'replication log consumer delete {whole} {consumer.Name}'.")
            : new(
                FindingKind.LaggingConsumer, Severity.Warning,
                $"{evidence} and is not catching up. The lag was {earlier.Lag} when the sample began.",
                $"Check instance '{consumer.ActiveInstance}' for a slow handler or a record that keeps failing. If it "
                    + "has just died, another instance can take over once its lease expires.");
    }
}
