using System.Text;
using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Patterns.Collections;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Runtime;

/// <summary>The events in one replica of a store that no relay has sent to a log yet.</summary>
/// <param name="Log">The log, escaped as in the keys.</param>
/// <param name="Events">How many there are, up to <see cref="MaxEvents"/>.</param>
/// <param name="Revision">The revision of the oldest.</param>
/// <param name="Since">When that was written, in Unix milliseconds. If the history no longer has it, a later time.
/// </param>
internal sealed record OutboxBacklog(string Log, long Events, long Revision, long Since)
{
    public const int MaxEvents = 100_000;

    private const int MaxLogs = 32;

    // Each partition of a log has rows of its own.
    private const int MaxSeeks = MaxLogs + PartitionName.MaxCount;

    private static readonly KeyRange All = KeyRange.Prefix($"{LibraryKeys.Outbox}/");

    /// <summary>Lists the logs for which events wait. It reads keys, and may wait for the disk.</summary>
    public static OutboxBacklog[] Read(LocalReplica replica, CancellationToken stop) => replica.Read(
        0, (snapshot, _) => snapshot is EngineSnapshot { Metadata: StoreHead head } state
            ? Read(state, new(state, head, replica.Cache), stop)
            : []);

    private static OutboxBacklog[] Read(EngineSnapshot state, HistoryReader history, CancellationToken stop)
    {
        List<OutboxBacklog> found = [];
        KeyRange rest = All;
        for (int seeks = 0; seeks < MaxSeeks && Keys(state, rest, stop).Take(1).ToArray() is [var first]; seeks++)
        {
            ReadOnlySpan<byte> name = first.Key.Span[All.From.Length..];
            int length = name.IndexOf((byte)'/');
            string log = length < 0 ? "" : Encoding.UTF8.GetString(name[..length]);
            KeyRange rows = KeyRange.Prefix(first.Key[..(All.From.Length + (length < 0 ? name.Length : length + 1))]);
            rest = rest with { From = length < 0 ? (byte[])[.. first.Key.Span, 0] : rows.To };

            // No relay reads other keys, such as the marks.
            if (log is "" || Uri.EscapeDataString(Uri.UnescapeDataString(log)) != log)
            {
                continue;
            }

            (long events, long oldest) = Unsent(state, rows, log, stop).Take(MaxEvents).Aggregate(
                (Count: 0L, Oldest: long.MaxValue),
                (sum, row) => (sum.Count + 1, Math.Min(sum.Oldest, row.ModRevision)));
            if (events > 0)
            {
                long since = history.FindLast(mark => mark.Revision <= oldest).Timestamp.UnixMilliseconds;
                found.Add(new(log, events, oldest, since > 0 ? since : state.Timestamp.UnixMilliseconds));
            }
        }

        return found.Count <= MaxLogs ? [.. found] : [.. found.OrderBy(each => each.Revision).Take(MaxLogs)];
    }

    // Rows from the first mark to the last only wait for a standby. A held one among them counts once it is the oldest.
    private static IEnumerable<KeyValueItem> Unsent(
        EngineSnapshot state, KeyRange rows, string log, CancellationToken stop)
    {
        RangeQuery marks = new(SentMark.RangeOf(Uri.UnescapeDataString(log)));
        return FirstMark(marks) is { } first && FirstMark(marks with { Reverse = true }) is { } last
            && first.From.Span.StartsWith(rows.From.Span) && first.From.Span.SequenceCompareTo(last.End) <= 0
                ? Keys(state, rows with { To = first.From }, stop)
                    .Concat(Keys(state, rows with { From = last.End }, stop))
                : Keys(state, rows, stop);

        SentMark? FirstMark(RangeQuery query) =>
            ItemCursor.List(state, query, past: null, stop).Select(SentMark.TryDecode).FirstOrDefault();
    }

    private static IEnumerable<KeyValueItem> Keys(EngineSnapshot state, KeyRange range, CancellationToken stop) =>
        ItemCursor.List(state, new(range) { KeysOnly = true }, past: null, stop);
}
