using Microsoft.Extensions.Logging;

namespace Replication.Patterns.Collections;

/// <summary>Deletes the rows of one partition that were sent, once the log's standby has their events. Not thread-safe.
/// </summary>
/// <remarks>A delete is copied with the store. Were it to arrive before the events, a failover would keep the writes
/// and lose their events.</remarks>
internal sealed partial class SentEvents(OutboxQueue queue, IReplicatedLog log, ILogger logger, TimeProvider time)
{
    private static readonly TimeSpan MaxAge = TimeSpan.FromDays(1);

    // A primary learns its standby's position every second.
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private long? _checkedAt;
    private bool _hasWarned;

    /// <summary>Gets when <see cref="ReleaseAsync"/> has work again; null if no row waits for the standby.</summary>
    public TimeSpan? DueIn => !queue.Marks.MayExist ? null
        : _checkedAt is long at && Interval - TimeProvider.System.GetElapsedTime(at) is { Ticks: > 0 } left ? left
        : TimeSpan.Zero;

    /// <summary>Deletes the rows of a batch that was appended, or marks them if the log has a standby.</summary>
    /// <param name="rows">The rows.</param>
    /// <param name="before">The log before the append.</param>
    /// <param name="append">The result of the append.</param>
    /// <param name="stop">Ends the wait.</param>
    public async Task AddAsync(KeyValueItem[] rows, LogInfo before, LogAppendResult append, CancellationToken stop)
    {
        // A standby that is added after the second look finds the events in its first copy.
        bool hasStandby = before.StandbyPosition is not null
            || (await log.GetInfoAsync(ReadConsistency.Linearizable, stop).ConfigureAwait(false)).StandbyPosition
                is not null;
        if (hasStandby && Array.TrueForAll(rows, queue.Marks.CanCover))
        {
            SentMark mark = new(
                queue.StartOfMark(rows[0]), rows[^1].Key, append.HistoryId, append.Position + rows.Length - 1,
                time.GetUtcNow());
            await queue.Marks.WriteAsync(mark, stop).ConfigureAwait(false);
        }
        else
        {
            await OutboxRows.DeleteAsync(queue.Store, rows, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Deletes the oldest marks and their rows, as far as the standby has them or they are a day old.
    /// </summary>
    public async Task ReleaseAsync(CancellationToken stop)
    {
        KeyValuePage page = await queue.Marks.ReadAsync(null, stop).ConfigureAwait(false);
        _checkedAt = TimeProvider.System.GetTimestamp();
        if (page.Items.Count == 0)
        {
            (queue.Marks.MayExist, _hasWarned) = (false, false);
            return;
        }

        // The log is read second, so that it has the events of every mark unless it has lost them.
        LogInfo info = await log.GetInfoAsync(ReadConsistency.Linearizable, stop).ConfigureAwait(false);
        queue.Observe(info);
        List<KeyValueItem> done = [];
        List<SentMark> runs = [];
        foreach (KeyValueItem item in page.Items)
        {
            SentMark? mark = await queue.Marks.CheckAsync(item, stop).ConfigureAwait(false);
            if (mark is null || mark.Position > info.LastPosition)
            {
                done.Add(item);
                queue.Restart();
            }
            else if (mark.Position <= (info.StandbyPosition ?? long.MaxValue) || TryGiveUp(mark))
            {
                done.Add(item);
                AddToRuns(runs, mark);
            }
        }

        foreach (SentMark run in runs)
        {
            if (!await TryDeleteRowsAsync(run, page.Position.HistoryId, stop).ConfigureAwait(false))
            {
                return;
            }
        }

        await OutboxRows.DeleteAsync(queue.Store, [.. done], stop).ConfigureAwait(false);
        if (done.Count > 0 && page.HasMore)
        {
            _checkedAt = null;
        }
        else if (done.Count > 0)
        {
            // An imported row can lie before the queue's place.
            queue.Rewind();
        }
    }

    private static void AddToRuns(List<SentMark> runs, SentMark mark)
    {
        if (runs is [.., var last] && mark.From.Span.SequenceEqual(last.End))
        {
            runs[^1] = mark with { From = last.From };
        }
        else
        {
            runs.Add(mark);
        }
    }

    [LoggerMessage(3792, LogLevel.Warning,
        "The standby has not copied log '{Log}' for a day, so store '{Store}' no longer keeps the events that it sent "
        + "then. A failover could lose them. Check 'standby status'.")]
    private static partial void GaveUp(ILogger logger, string log, string store);

    private bool TryGiveUp(SentMark mark)
    {
        bool isOld = time.GetUtcNow() - mark.SentAt >= MaxAge;
        if (isOld && !_hasWarned)
        {
            _hasWarned = true;
            GaveUp(logger, log.Name, queue.Store.Name);
        }

        return isOld;
    }

    // Returns false if the store's history has changed, so that the range may have other rows.
    private async Task<bool> TryDeleteRowsAsync(SentMark run, long historyId, CancellationToken stop)
    {
        for (RangeQuery? query = new(new KeyRange(run.From, run.End)) { KeysOnly = true }; query is not null;)
        {
            KeyValuePage page =
                await queue.Store.ReadRangeAsync(query, ReadConsistency.Linearizable, stop).ConfigureAwait(false);
            if (page.Position.HistoryId != historyId)
            {
                return false;
            }

            // A later row in the range was imported, and is still to be sent.
            KeyValueItem[] sent = [.. page.Items.Where(row => row.ModRevision <= run.Revision)];
            await OutboxRows.DeleteAsync(queue.Store, sent, stop).ConfigureAwait(false);
            query = page.HasMore ? query.ContinueAfter(page.Items[^1].Key) : null;
        }

        return true;
    }
}
