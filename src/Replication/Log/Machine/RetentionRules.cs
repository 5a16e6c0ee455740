using Replication.Log.Links;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Machine;

/// <summary>Decides what a log's retention policy trims. The leader only chooses when to ask; the entry's log time
/// and the replicated state give the result, so a delayed entry cannot trim too much.</summary>
internal static class RetentionRules
{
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

        return head.Size.Bytes > policy.MaxBytes ? 0 : head.OldestAt + AgeOf(policy);
    }

    public static void Apply(LogHead head, EngineSnapshot state, HybridTimestamp now)
    {
        if (!head.IsCounted)
        {
            return;
        }

        LogRetention policy = head.Settings.Retention;
        CursorCheck records = new(state, head);
        (_, long first, long next) = head.Bounds;
        long limit = policy.WaitUpToBytes is long wait ? Math.Max(FirstNeeded(head), FirstWithin(wait, next)) : next;
        long bySize = policy.MaxBytes is long bytes ? FirstWithin(bytes, limit) : first;
        long byAge = AgeOf(policy) is long age ? records.FirstSince(now.UnixMilliseconds - age + 1) : first;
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
