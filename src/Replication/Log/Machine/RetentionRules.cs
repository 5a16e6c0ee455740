using Replication.Log.Links;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Machine;

/// <summary>Decides what a log's retention policy trims. The leader only chooses when to ask; the entry's log time
/// and the replicated state give the result, so a delayed entry cannot trim too much.</summary>
internal static class RetentionRules
{
    /// <summary>How long retention waits for an instance that starts at the first record kept, which is about to be
    /// trimmed. Part of format 5.</summary>
    public const long HeadStartMilliseconds = 10_000;

    /// <summary>Gets from when an entry may trim something, in Unix milliseconds; null if the log must change first.
    /// It reads no record.</summary>
    public static long? DueAt(LogHead head)
    {
        LogRetention policy = head.Settings.Retention;
        if (policy is { MaxAge: null, MaxBytes: null } || !head.IsPrimary || !head.IsCounted || head.Size.Bytes == 0
            || (head.Size.Bytes <= policy.WaitUpToBytes && FirstNeeded(head) <= head.Bounds.First))
        {
            return null;
        }

        return head.Size.Bytes > policy.MaxBytes ? 0 : head.Settings.Clock.AgesFrom(head.OldestAt) + AgeOf(policy);
    }

    /// <summary>Gets when the next entry is needed, to trim or to show that time passes; null if none is.</summary>
    public static long? NextEntryAt(LogHead head) =>
        head is { IsPrimary: true, IsCounted: true, Size.Bytes: > 0, Settings.Retention.MaxAge: not null }
            ? Math.Min(DueAt(head) ?? long.MaxValue, head.Settings.Clock.NextCheckAt)
            : DueAt(head);

    public static void Apply(LogHead head, EngineSnapshot state, HybridTimestamp now, long maxStep)
    {
        if (!head.IsCounted)
        {
            return;
        }

        LogRetention policy = head.Settings.Retention;
        CursorCheck records = new(state, head);
        (_, long first, long next) = head.Bounds;
        long limit = policy.WaitUpToBytes is long wait ? Math.Max(FirstNeeded(head), FirstWithin(wait, next)) : next;
        foreach (StoredConsumer consumer in head.Settings.Consumers)
        {
            if (consumer.Instance is not null && now.UnixMilliseconds < consumer.HoldsUntil)
            {
                limit = Math.Min(limit, Math.Max(first, consumer.Cursor.Position + 1));
            }
        }

        long bySize = policy.MaxBytes is long bytes ? FirstWithin(bytes, limit) : first;
        long byAge = first;
        if (AgeOf(policy) is long age)
        {
            RetentionClock clock = head.Settings.Clock.Advance(now.UnixMilliseconds, maxStep);
            head.Settings = head.Settings with { Clock = clock };
            byAge = LogKeys.Search(first, next, position =>
                now.UnixMilliseconds - clock.AgesFrom((records.TimestampAt(position) ?? now).UnixMilliseconds) < age);
        }

        head.Bounds = head.Bounds with { First = Math.Min(limit, Math.Max(bySize, byAge)) };
        head.OldestAt = (records.TimestampAt(head.Bounds.First) ?? now).UnixMilliseconds;

        long FirstWithin(long size, long before) => LogSize.Pass(state, first, before, head.Size.Bytes - size).Position;
    }

    private static long? AgeOf(LogRetention policy) =>
        policy.MaxAge is { } age ? (long)Math.Ceiling(age.TotalMilliseconds) : null;

    private static long FirstNeeded(LogHead head)
    {
        long passed = head.Revision;
        foreach (StoredConsumer consumer in head.Settings.Consumers)
        {
            passed = Math.Min(passed, consumer.Cursor.Position);
        }

        foreach (var link in head.Geo.Links)
        {
            passed = Math.Min(passed, head.HoldOf(link.Id));
        }

        return passed + 1;
    }
}
