using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using Replication.Runtime;

namespace Replication.Grpc.Dashboard;

/// <summary>The background work of the services that use a cluster. The partitions of a store share their rows.
/// </summary>
internal sealed record WorkView(
    IReadOnlyList<BacklogView> Outboxes, IReadOnlyList<BacklogView> Queues, IReadOnlyList<JobView> Jobs,
    IReadOnlyList<IndexView> Indexes)
{
    private const long LateMs = 60_000;

    public static WorkView None { get; } = new([], [], [], []);

    /// <summary>Gets the node's time, which follows a test's clock as the jobs do.</summary>
    public long Time { get; init; }

    /// <param name="survey">The reports.</param>
    /// <param name="now">The time, in Unix milliseconds.</param>
    public static WorkView Of(Survey survey, long now) => new(
        Rows(survey, group => group.Outboxes, outbox => outbox.Log, ViewOf),
        Rows(survey, group => group.Queues, queue => queue.Name, ViewOf),
        Rows(survey, group => group.Jobs, job => job.Name, (store, jobs) => ViewOf(store, jobs[0], now)),
        Rows(survey, group => group.UnreadyIndexes, index => (index.Prefix, index.Name), ViewOf))
    {
        Time = now,
    };

    public WorkView For(Viewer viewer) => this with
    {
        Outboxes = [.. Outboxes.Where(outbox => viewer.Sees(outbox.Group) && viewer.Sees(outbox.Name))],
        Queues = [.. Queues.Where(queue => viewer.Sees(queue.Group))],
        Jobs = [.. Jobs.Where(job => viewer.Inspects(job.Group, WorkReports.KeysOfJob(job.Name)))],
        Indexes = [.. Indexes.Where(index => viewer.Inspects(index.Group, KeyRange.Prefix(index.Prefix)))],
    };

    private static TView[] Rows<TReport, TKey, TView>(
        Survey survey, Func<GroupReport, IEnumerable<TReport>> reportsOf, Func<TReport, TKey> keyOf,
        Func<string, TReport[], TView> viewOf) =>
    [
        .. from partition in survey.Groups
           from report in reportsOf(partition)
           group report by (Store: Survey.StoreOf(partition), Key: keyOf(report)) into same
           select viewOf(same.Key.Store, [.. same]),
    ];

    private static BacklogView ViewOf(string store, OutboxReport[] parts)
    {
        long age = parts.Max(part => part.OldestAgeMs);
        (Condition health, string status) = age >= LateMs ? (Condition.Warning, "Lagging") : (Condition.Ok, "Sending");
        return new(store, parts[0].Log, health, status, parts.Sum(part => part.Events), age / 1000.0)
        {
            IsCapped = parts.Any(part => part.Events >= OutboxBacklog.MaxEvents),
        };
    }

    private static BacklogView ViewOf(string store, QueueReport[] parts)
    {
        (long age, long dead) = (parts.Max(part => part.OldestAgeMs), parts.Sum(part => part.Dead));
        (Condition health, string status) = age >= LateMs ? (Condition.Warning, "Lagging")
            : dead > 0 ? (Condition.Warning, "Dead messages")
            : parts.Any(part => part.Running + part.Backlog > 0) ? (Condition.Ok, "Active")
            : (Condition.Idle, "None due");
        return new(store, parts[0].Name, health, status, parts.Sum(part => part.Backlog), age / 1000.0)
        {
            IsCapped = parts.Any(part => part.Backlog >= StoredQueues.MaxCount),
            Running = parts.Sum(part => part.Running),
            Dead = dead,
        };
    }

    private static JobView ViewOf(string store, JobReport job, long now)
    {
        bool isUnfinished = job is { StartedUnixMs: not 0, EndedUnixMs: 0 };
        (Condition health, string status) = job.Failures > 0 ? (Condition.Warning, "Failing")
            : now - job.NextUnixMs >= LateMs ? (Condition.Warning, "Overdue")
            : !job.HasInstance ? (Condition.Idle, isUnfinished ? "Interrupted" : "No instance")
            : (Condition.Ok, isUnfinished ? "Running" : "Scheduled");
        return new(store, job.Name, health, status, $"{job.Cron} ({job.TimeZone})", job.NextUnixMs, job.Failures)
        {
            Started = job.StartedUnixMs == 0 ? null : job.StartedUnixMs,
            Duration = job.EndedUnixMs == 0 ? null : Math.Max(0, job.EndedUnixMs - job.StartedUnixMs) / 1000.0,
        };
    }

    private static IndexView ViewOf(string store, UnreadyIndex[] parts)
    {
        (Condition health, string status) = !parts.Any(part => part.IsInvalid) ? (Condition.Idle, "Building")
            : parts.All(part => part.DuplicateValues + part.UnindexableItems == 0) ? (Condition.Idle, "Upgrading")
            : (Condition.Warning, "Invalid");
        long? scanned = parts.All(part => part.IsInvalid) ? null : parts.Sum(part => part.ScannedKeys);
        return new(
            store, parts[0].Name, parts[0].Prefix, health, status, scanned,
            parts.Sum(part => part.DuplicateValues), parts.Sum(part => part.UnindexableItems + part.OutdatedItems));
    }
}

/// <summary>What waits in a store, and for how long the oldest has. An outbox has the name of its log.</summary>
internal sealed record BacklogView(string Group, string Name, Condition Health, string Status, long Count, double Age)
{
    /// <summary>Gets whether the count stopped at its limit.</summary>
    public bool IsCapped { get; init; }

    public long? Running { get; init; }

    public long? Dead { get; init; }
}

internal sealed record JobView(
    string Group, string Name, Condition Health, string Status, string Schedule, long Next, int Failures)
{
    public long? Started { get; init; }

    /// <summary>Gets how long the last run took; null until it has ended.</summary>
    public double? Duration { get; init; }
}

/// <summary>An index that is not ready. <paramref name="Items"/> counts those that it cannot index.
/// <paramref name="Scanned"/> is the progress of its build, and null after that.</summary>
internal sealed record IndexView(
    string Group, string Name, string Prefix, Condition Health, string Status, long? Scanned, long Duplicates,
    long Items);
