using Replication.Cluster.Levels;
using Replication.Log.Links;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Machine;

/// <summary>Decides what a log's retention policy trims. The leader only chooses when to ask; the entry's log time
/// and the replicated state give the result, so a delayed entry cannot trim too much.</summary>
internal static class RetentionRules
{
    /// <summary>How long retention waits for an instance that starts at the first record kept, which is about to be
    /// trimmed. Part of format 5.</summary>
    public const long HeadStartMilliseconds = 10_000;

    /// <summary>How long the default wait lasts beyond the age limit. Part of format 7.</summary>
    public const long GraceMilliseconds = 7 * TimeSpan.MillisecondsPerDay;

    /// <summary>Gets from when an entry may trim something, in Unix milliseconds; null if the log must change first.
    /// It reads no record.</summary>
    public static long? DueAt(LogHead head, bool isDiskLow = false) =>
        WaitOf(head, isDiskLow) is { } wait && FirstNeeded(head) <= head.Bounds.First
            ? Later(ExceededAt(head, LimitsOf(head)), ExceededAt(head, wait))
            : ExceededAt(head, LimitsOf(head));

    /// <summary>Gets when the next entry is needed, to trim or to show that time passes; null if none is.</summary>
    public static long? NextEntryAt(LogHead head, bool isDiskLow = false) =>
        head is { IsPrimary: true, IsCounted: true, Size.Bytes: > 0, Settings.Retention.MaxAge: not null }
            ? Math.Min(DueAt(head, isDiskLow) ?? long.MaxValue, head.Settings.Clock.NextCheckAt)
            : DueAt(head, isDiskLow);

    /// <summary>Tells whether retention needs to know how far the standbys have copied.</summary>
    public static bool Waits(LogHead head) => WaitOf(head, isDiskLow: false) is not null;

    /// <summary>Tells whether the oldest record is past a limit, and stays only because somebody needs it.</summary>
    public static bool IsHeld(LogHead head, long now) =>
        ExceededAt(head, LimitsOf(head)) <= now && !(DueAt(head) <= now);

    /// <summary>Tells whether an entry in an older format could trim what the default wait would keep. A restored log
    /// starts in such a format, and may be above its size limit because it was waiting.</summary>
    public static bool NeedsNewerFormat(LogHead head) => !head.Has(Feature.WaitingRetention)
        && head.Settings.Retention is { WaitUpToBytes: null, MaxBytes: long max }
        && head.Size.Bytes > max && head.Size.Bytes <= Twice(max)
        && Array.Exists(head.Settings.Consumers, consumer => consumer.Cursor.Position < head.Revision);

    /// <summary>Lists the consumers that need the oldest record.</summary>
    public static IEnumerable<string> ConsumersAtStart(LogHead head) => head.Settings.Consumers
        .Where(consumer => consumer.Cursor.Position < head.Bounds.First).Select(consumer => consumer.Name);

    /// <summary>Lists the links whose standby needs the oldest record.</summary>
    public static IEnumerable<string> LinksAtStart(LogHead head) =>
        head.Geo.Links.Where(link => head.HoldOf(link.Id) < head.Bounds.First).Select(link => link.Name);

    public static void Apply(LogHead head, EngineSnapshot state, HybridTimestamp now, long maxStep, bool isDiskLow)
    {
        if (!head.IsCounted)
        {
            return;
        }

        if (head.Settings.Retention.MaxAge is not null)
        {
            head.Settings = head.Settings with { Clock = head.Settings.Clock.Advance(now.UnixMilliseconds, maxStep) };
        }

        CursorCheck records = new(state, head);
        (_, long first, long next) = head.Bounds;
        long limit = WaitOf(head, isDiskLow) is { } wait ? Math.Max(FirstNeeded(head), FirstWithin(wait, next)) : next;
        foreach (StoredConsumer consumer in head.Settings.Consumers)
        {
            if (consumer.Instance is not null && now.UnixMilliseconds < consumer.HoldsUntil)
            {
                limit = Math.Min(limit, Math.Max(first, consumer.Cursor.Position + 1));
            }
        }

        head.Bounds = head.Bounds with { First = Math.Min(limit, FirstWithin(LimitsOf(head), limit)) };
        head.OldestAt = (records.TimestampAt(head.Bounds.First) ?? now).UnixMilliseconds;

        long FirstWithin(Limits limits, long before) => Math.Max(
            limits.Bytes is long size ? LogSize.Pass(state, first, before, head.Size.Bytes - size).Position : first,
            limits.Milliseconds is long age ? LogKeys.Search(first, next, position => AgeAt(position) < age) : first);

        long AgeAt(long position) => now.UnixMilliseconds
            - head.Settings.Clock.AgesFrom((records.TimestampAt(position) ?? now).UnixMilliseconds);
    }

    private static Limits LimitsOf(LogHead head) =>
        new(head.Settings.Retention.MaxBytes, AgeOf(head.Settings.Retention));

    // How far the log may grow for a consumer or standby; null if it waits for nobody.
    private static Limits? WaitOf(LogHead head, bool isDiskLow) => head.Settings.Retention switch
    {
        { WaitUpToBytes: > 0 and long bytes } => new(bytes, null),
        { WaitUpToBytes: 0 } => head.Has(Feature.WaitingRetention) ? null : new(LogSettings.NoWaitBytes, null),
        { MaxAge: null, MaxBytes: null } => null,
        _ when isDiskLow || !head.Has(Feature.WaitingRetention) => null,
        var policy => new(policy.MaxBytes is long max ? Twice(max) : null, AgeOf(policy) + GraceMilliseconds),
    };

    // From when the oldest record is past one of the limits; null if the log must change first.
    private static long? ExceededAt(LogHead head, Limits limits) =>
        !head.IsPrimary || !head.IsCounted || head.Size.Bytes == 0 ? null
        : head.Size.Bytes > limits.Bytes ? 0
        : limits.Milliseconds is long age ? head.Settings.Clock.AgesFrom(head.OldestAt) + age
        : null;

    private static long? Later(long? one, long? other) => one is null || one > other ? one : other;

    private static long Twice(long bytes) => 2 * Math.Min(bytes, long.MaxValue / 2);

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

    private readonly record struct Limits(long? Bytes, long? Milliseconds);
}
