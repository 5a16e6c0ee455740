using Replication.Patterns.Collections;

namespace Replication.Patterns.Transfer;

/// <summary>An outbox event in a store's report.</summary>
internal sealed record LostEvent(ReportReplay Replay, long Revision)
{
    /// <summary>Gets or sets whether its log has it. A failover cuts a store and its log at separate points, so an
    /// event can survive its write.</summary>
    public bool IsPublished { get; set; }

    /// <summary>Gets or sets whether this run or an earlier one has put it into the outbox.</summary>
    public bool IsImported { get; set; }
}

/// <summary>The outbox events in the reports of an import, under the hashes by which inboxes record them.</summary>
internal sealed class LostEvents
{
    // A store and a log have separate clocks.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromHours(1);

    private readonly Dictionary<string, LostEvent> _events = [];
    private readonly HashSet<string> _excluded = [];

    public EventHolds Holds { get; } = new();

    /// <summary>Passes the id of each event that a log has received since about a time.</summary>
    public static Task SearchAsync(
        IReplicatedLog log, long unixMilliseconds, Action<string> found, CancellationToken stop) => Import.RetryAsync(
        async () =>
        {
            var start = LogStart.AtUnixMilliseconds(unixMilliseconds - (long)ClockSkew.TotalMilliseconds);
            LogCursor cursor = await log.SeekAsync(start, ReadConsistency.Linearizable, stop).ConfigureAwait(false);
            await foreach (LogRecord record in
                log.ReadAfterAsync(cursor, ReadConsistency.Linearizable, stop).ConfigureAwait(false))
            {
                if (record.Headers.TryGetValue(OutboxEvent.IdHeader, out string? id))
                {
                    found(id);
                }
            }

            return cursor;
        },
        stop);

    public void Add(string id, LostEvent lost) => _events.TryAdd(InboxKeys.HashOfEvent(id), lost);

    public LostEvent? Find(string id) => _events.GetValueOrDefault(InboxKeys.HashOfEvent(id));

    public LostEvent? Find(in LostChange row) =>
        ReportKeys.EventHeaderOf(row, OutboxEvent.IdHeader) is { } id ? Find(id) : null;

    /// <summary>Notes the events of a report that is not part of this import, so that their effects stay out too.
    /// </summary>
    public void Exclude(ReportImport other) => _excluded.UnionWith(
        other.AllChanges.Select(change => ReportKeys.EventHeaderOf(change, OutboxEvent.IdHeader)).OfType<string>()
            .Select(InboxKeys.HashOfEvent));

    /// <summary>Tells whether a key is the inbox record of an event that only an excluded report has.</summary>
    public bool IsExcluded(ReadOnlySpan<byte> key) =>
        InboxKeys.HashIn(key) is { } hash && _excluded.Contains(hash) && !_events.ContainsKey(hash);

    /// <summary>Finds the event of an inbox record; null if no report of this import has it in an outbox.</summary>
    public LostEvent? FindCause(ReadOnlySpan<byte> record) => _events.GetValueOrDefault(InboxKeys.HashIn(record)!);
}
