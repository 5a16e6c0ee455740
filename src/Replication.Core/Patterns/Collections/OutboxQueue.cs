namespace Replication.Patterns.Collections;

/// <summary>The rows of one partition that its relay still has to send: those that are neither held nor covered by a
/// mark. It keeps only its place in memory, however many rows wait for a standby. Not thread-safe.</summary>
internal sealed class OutboxQueue(IKeyValueStore store, IReplicatedLog log)
{
    private static readonly TimeSpan HoldTime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ImportInterval = TimeSpan.FromSeconds(1);

    // Every row up to the end of this mark is sent or held, as long as the mark exists.
    private SentMark? _passed;

    public IKeyValueStore Store => store;

    public SentMarks Marks { get; } = new(store, log);

    public HeldEvents Held { get; private set; } = new(OutboxRows.RangeOf(log.Name));

    private KeyRange Rest => HasPassedHeld ? Held.Rest with { From = _passed!.End } : Held.Rest;

    private bool HasPassedHeld => _passed?.End.AsSpan().SequenceCompareTo(Held.Rest.From.Span) >= 0;

    /// <summary>Notes the log's state. A new history may lack events that were sent.</summary>
    public void Observe(LogInfo info)
    {
        if (Marks.Observe(info))
        {
            Restart();
        }
    }

    /// <summary>Makes the next read start at the oldest row.</summary>
    public void Restart() => (Held, _passed) = (new(OutboxRows.RangeOf(log.Name)), null);

    /// <summary>Makes the next read start at the oldest row that is not held.</summary>
    public void Rewind() => _passed = null;

    /// <summary>Gets where the mark of a batch starts. Marks that touch each other are passed without a read.</summary>
    public ReadOnlyMemory<byte> StartOfMark(KeyValueItem first) => HasPassedHeld ? _passed!.End : first.Key;

    /// <summary>Waits until there may be rows to send. Returns false if the time is up first.</summary>
    public async Task<bool> WaitAsync(TimeSpan? timeout, CancellationToken stop)
    {
        if (Held.Age >= HoldTime || (Held.ImportKey is { } hold && !await HasAsync(hold, stop).ConfigureAwait(false)))
        {
            // The log's limit may have been raised, a row deleted, or an import finished.
            Restart();
        }

        KeyValuePage first = await ReadAsync(limit: 1, keysOnly: true, stop).ConfigureAwait(false);
        if (first.Items.Count > 0)
        {
            return true;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        end.CancelAfter(timeout
            ?? (Held.ImportKey is not null ? ImportInterval : Held.Age is null ? Timeout.InfiniteTimeSpan : HoldTime));
        try
        {
            ChangeQuery query = new(Held.Rest) { RequireLeader = true };
            await store.WatchAsync(query.ContinueAfter(first.Position), end.Token)
                .AnyAsync(batch => batch.Changes.Count > 0, end.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested && !stop.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Reads the oldest rows, up to the next mark.</summary>
    public async Task<KeyValuePage> ReadAsync(int limit, bool keysOnly, CancellationToken stop)
    {
        _passed = Marks.MayExist ? _passed : null;
        while (true)
        {
            (SentMark? next, long? history) = Marks.MayExist ? await PassAsync(stop).ConfigureAwait(false) : default;
            RangeQuery query =
                new(next is null ? Rest : Rest with { To = next.From }) { Limit = limit, KeysOnly = keysOnly };
            KeyValuePage page =
                await store.ReadRangeAsync(query, ReadConsistency.Linearizable, stop).ConfigureAwait(false);
            if (history is not null && history != page.Position.HistoryId)
            {
                Rewind();
            }
            else if (page.Items.Count > 0 || next is null)
            {
                return page;
            }
            else
            {
                _passed = next;
            }
        }
    }

    /// <summary>Looks whether an import holds rows of a page. It takes its hold before it writes them.</summary>
    public async Task FindImportAsync(KeyValuePage page, CancellationToken stop)
    {
        if (Held.ImportKey is null
            && page.Items.Where(row => ImportHold.Covers(row.Key.Span)).Select(row => ImportHold.KeyOf(row.Key.Span))
                .FirstOrDefault() is { } hold
            && await HasAsync(hold, stop).ConfigureAwait(false))
        {
            Held.ImportKey = hold;
        }
    }

    private async Task<bool> HasAsync(byte[] key, CancellationToken stop) =>
        (await store.GetAsync(key, ReadConsistency.Linearizable, stop).ConfigureAwait(false)).Found;

    // Passes the marks that follow without a gap, and deletes those that no longer hold.
    // Returns the first mark after a gap, and the history of the store.
    private async Task<(SentMark?, long?)> PassAsync(CancellationToken stop)
    {
        while (true)
        {
            SentMark? from = _passed;
            KeyValuePage page = await Marks.ReadAsync(from, stop).ConfigureAwait(false);
            if (from is not null && !(page.Items is [var first, ..] && first.Key.Span.SequenceEqual(from.Key)))
            {
                Rewind();
                continue;
            }

            List<KeyValueItem> stale = [];
            SentMark? next = null;
            for (int at = from is null ? 0 : 1; at < page.Items.Count && next is null; at++)
            {
                if (await Marks.CheckAsync(page.Items[at], stop).ConfigureAwait(false) is not { } mark)
                {
                    stale.Add(page.Items[at]);
                }
                else if (mark.From.Span.SequenceCompareTo(Rest.From.Span) <= 0)
                {
                    _passed = mark;
                }
                else
                {
                    next = mark;
                }
            }

            await OutboxRows.DeleteAsync(store, [.. stale], stop).ConfigureAwait(false);
            if (next is not null || !page.HasMore)
            {
                return (next, page.Position.HistoryId);
            }
        }
    }
}
