using Replication.Groups.Scheduling;
using Replication.Storage.Wal;

namespace Replication.Groups.Persistence;

/// <summary>Writes the batches of all executors to the write-ahead log: appends every one that waits, then flushes
/// once.</summary>
/// <remarks>Stepped by its loop; completions are posted to the executors, in the order of the batches. While a flush
/// runs, the next batches gather in the inbox; on a slow disk others wait for it, and the next flush begins
/// meanwhile.</remarks>
/// <param name="log">The log.</param>
/// <param name="home">The writer's own inbox.</param>
/// <param name="syncers">Inboxes of those who run a <see cref="LogSync"/>: as many as flushes may overlap.</param>
internal sealed class WalWriter(WriteAheadLog log, IInbox home, IReadOnlyList<IInbox> syncers)
{
    private readonly Queue<LogSync> _underWay = new();
    private int _nextSyncer;
    private bool _mayOverlap;

    /// <summary>Creates a writer that waits for each flush itself.</summary>
    /// <param name="log">The log.</param>
    public WalWriter(WriteAheadLog log)
        : this(log, null!, [])
    {
    }

    /// <summary>Gets how many flushes are begun and not completed.</summary>
    public int FlushesUnderWay => _underWay.Count;

    /// <summary>Appends the batches that were in the inbox, and completes the flushes that are over.</summary>
    /// <param name="items">Batches, in order, and syncs that have come back.</param>
    public void Append(InboxItem? items)
    {
        while (items is not null)
        {
            InboxItem? next = items.Next;
            items.Next = null;
            if (items is PersistBatch batch)
            {
                _mayOverlap = batch.MayOverlap;
                log.Append(batch.Wal);
            }
            else
            {
                CameHome((LogSync)items);
            }

            items = next;
        }
    }

    /// <summary>Makes durable what was appended, or begins to; does nothing if nothing was, or if flushes under way
    /// have to come back first.</summary>
    public void Flush()
    {
        log.WritePayloads();
        if (!log.NeedsFlush)
        {
            return;
        }

        if (_mayOverlap && log.CanBeginFlush && _underWay.Count < syncers.Count)
        {
            BeginFlush();
        }
        else if (_underWay.Count == 0)
        {
            log.Flush();
        }
    }

    private void BeginFlush()
    {
        if (log.BeginFlush() is { } flush)
        {
            // Flushes are completed in order, so that the next in turn is idle.
            LogSync sync = new(flush, home);
            _underWay.Enqueue(sync);
            syncers[_nextSyncer].Post(sync);
            _nextSyncer = (_nextSyncer + 1) % syncers.Count;
        }
    }

    private void CameHome(LogSync sync)
    {
        sync.IsHome = true;
        if (sync.Error is { } error)
        {
            // Not only when its turn comes: an earlier one may hang.
            log.Fail(error);
        }

        // A record counts only if all before it are there.
        while (_underWay.TryPeek(out LogSync? oldest) && oldest.IsHome)
        {
            _underWay.Dequeue().Flush.Completed();
        }
    }
}
