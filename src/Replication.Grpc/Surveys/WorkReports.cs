using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Patterns.Scheduling;
using Replication.Primitives;
using Replication.Runtime;

namespace Replication.Grpc.Surveys;

/// <summary>Reports a store's jobs and unready indexes. Unlike the rest of a report, they say something of its keys.
/// </summary>
internal static class WorkReports
{
    public static JobReport Of(StoredJob job) => new()
    {
        Name = job.Name,
        Cron = Excerpt.Of(job.State.Cron),
        TimeZone = Excerpt.Of(job.State.TimeZone),
        HasInstance = job.HasInstance,
        NextUnixMs = (job.State.Last is { Ended: null } ? job.State.Next : job.State.Due).ToUnixTimeMilliseconds(),
        StartedUnixMs = job.State.Last?.Started.ToUnixTimeMilliseconds() ?? 0,
        EndedUnixMs = job.State.Last?.Ended?.ToUnixTimeMilliseconds() ?? 0,
        Failures = job.State.Last?.Failures ?? 0,
    };

    public static UnreadyIndex Of(IndexInfo index) => new()
    {
        Name = index.Definition.Name,
        Prefix = index.Definition.Prefix,
        IsInvalid = index.State == IndexState.Invalid,
        ScannedKeys = index.ScannedKeys,
        DuplicateValues = index.DuplicateValues,
        UnindexableItems = index.OversizedItems + index.UnreadableItems,
        OutdatedItems = index.OutdatedItems,
    };

    public static KeyRange KeysOfJob(string name) => KeyRange.Key(ScheduleState.Prefix + name);

    /// <summary>Removes what a caller may not inspect.</summary>
    public static void Filter(GroupReport group, Caller caller)
    {
        Keep(group.Jobs, job => KeysOfJob(job.Name));
        Keep(group.UnreadyIndexes, index => KeyRange.Prefix(index.Prefix));

        void Keep<T>(IList<T> items, Func<T, KeyRange> keysOf)
        {
            for (int i = items.Count - 1; i >= 0; i--)
            {
                if (!caller.Inspects(group.Status.Group, keysOf(items[i])))
                {
                    items.RemoveAt(i);
                }
            }
        }
    }
}
