namespace Replication.Patterns.Undo;

/// <summary>Sorts the revisions of one partition, oldest first, into changes to undo and changes that stay.</summary>
/// <remarks>A revision that only deleted, such as that of a range, is undone key by key. Any other is undone whole,
/// because its values may depend on each other, as in a transfer.</remarks>
/// <param name="options">What to undo.</param>
/// <param name="ledger">Receives every change.</param>
/// <param name="units">Receives those to undo.</param>
/// <param name="timeOf">Finds the time of a revision, if that is still known.</param>
internal sealed class UndoSelection(
    UndoOptions options, UndoLedger ledger, SpooledList<UndoUnit> units, Func<long, Task<HybridTimestamp?>> timeOf)
{
    private const int MaxKnownTimes = 10_000;

    private readonly Dictionary<long, long?> _times = [];

    // A relay's deletes look like a mistaken delete of only events, so that must be asked for.
    private readonly bool _namesEvents = options.Keys.IsWithin(KeyRange.Prefix($"{LibraryKeys.Outbox}/"));
    private readonly bool _namesQueues = options.Keys.IsWithin(KeyRange.Prefix($"{LibraryKeys.Queues}/"));

    public async Task AddAsync(KeyValueChange[] revision)
    {
        (long number, HybridTimestamp time) = (revision[0].Revision, revision[0].Timestamp);
        if (options.Range.EndsBefore(number, time))
        {
            Follow(revision);
        }
        else if (!options.Range.StartsAfter(number, time))
        {
            await SelectAsync(revision, isNamed: options.Range.First == options.Range.Last).ConfigureAwait(false);
        }
    }

    /// <summary>Notes a revision that stays.</summary>
    public void Follow(KeyValueChange[] revision)
    {
        bool isUndo = Array.Exists(revision, UndoKeys.IsMark);
        Array.ForEach(revision, change => ledger.Follow(change, isUndo));
    }

    /// <summary>Notes a revision in the range.</summary>
    /// <param name="revision">Its changes, with their previous values.</param>
    /// <param name="isNamed">Whether the user named exactly this revision, and so knows that it is no expiry.</param>
    public async Task SelectAsync(KeyValueChange[] revision, bool isNamed)
    {
        bool onlyDeletes = Array.TrueForAll(revision, change => change.IsDelete);
        bool isWhole = !onlyDeletes && !options.Split;
        bool isRelay = !_namesEvents && Array.TrueForAll(revision, UndoKeys.IsEvent);
        bool isQueueWork = !onlyDeletes || (!_namesQueues && Array.TrueForAll(revision, UndoKeys.IsOfQueue));
        bool mayBeExpiry = !isNamed && onlyDeletes && Array.TrueForAll(revision, each => each.Previous?.LeaseId != 0);
        bool isWanted = (onlyDeletes || !options.DeletesOnly) && Array.Exists(revision, IsLoss);
        bool hasEvents = Array.Exists(revision, change => !change.IsDelete && UndoKeys.IsEvent(change));
        List<UndoStep> steps = [];
        foreach (KeyValueChange change in revision)
        {
            if (!isWanted || !(isWhole ? UndoKeys.IsUndoable(change, isRelay, isQueueWork) : IsLoss(change)))
            {
                ledger.Follow(change, isUndo: false);
                continue;
            }

            OldExpiry expiry = await ExpiryOfAsync(change, mayBeExpiry).ConfigureAwait(false);
            steps.Add(new(
                ledger.Add(change), UndoUnit.KindOf(change), change.Item.Key, change.Previous?.Value ?? default,
                expiry));
        }

        foreach (UndoStep[] together in steps.Chunk(isWhole ? int.MaxValue : 1))
        {
            units.Add(new(revision[0].Revision, together, hasEvents));
            hasEvents = false;
        }

        bool IsLoss(KeyValueChange change) => change.Previous is not null
            && options.Keys.Contains(change.Item.Key.Span) && UndoKeys.IsUndoable(change, isRelay, isQueueWork);
    }

    // The history has the length of a time to live, but neither its start nor its keep-alives.
    private async Task<OldExpiry> ExpiryOfAsync(KeyValueChange change, bool mayBeExpiry)
    {
        KeyValueItem old = change.Previous.GetValueOrDefault();
        if (old.ExpiresAt is { } deadline)
        {
            return new(0, deadline.ToUnixTimeMilliseconds(), IsDeadline: true);
        }

        (long ttl, long changedAt) = (old.OwnTtlMilliseconds, change.Timestamp.UnixMilliseconds);
        if (ttl == 0)
        {
            return old.LeaseId == 0 ? default : OldExpiry.Ended with { LeaseId = old.LeaseId };
        }

        // It began no earlier than the key, so a delete before that end was no expiry.
        if (mayBeExpiry && !(await TimeOfAsync(old.CreateRevision).ConfigureAwait(false) + ttl > changedAt))
        {
            return OldExpiry.Ended;
        }

        // A key that outlived its last write's time to live had a keep-alive, at the latest just before the change.
        long? end = await TimeOfAsync(old.ModRevision).ConfigureAwait(false) + ttl;
        long lease = change.Item.LeaseId == old.LeaseId && change.Item.LeaseTerm == old.LeaseTerm ? old.LeaseId : 0;
        return new(lease, end > changedAt ? end.Value : changedAt + ttl, IsDeadline: false);
    }

    private async Task<long?> TimeOfAsync(long revision)
    {
        if (_times.Count == MaxKnownTimes)
        {
            _times.Clear();
        }

        if (!_times.TryGetValue(revision, out long? time))
        {
            _times[revision] = time = (await timeOf(revision).ConfigureAwait(false))?.UnixMilliseconds;
        }

        return time;
    }
}
