using System.Text;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Transfer;

/// <summary>Decides in order which revisions of one report are written to a store. Not thread-safe.</summary>
/// <remarks>It stores no progress. A revision counts as imported if the next change of all its keys is one revision of
/// the target with the same content, made after the export and after the import of the revisions before it. Revision
/// numbers beyond the cut identify nothing, because both branches may use them.</remarks>
internal sealed class ReportReplay(
    IKeyValueStore store, StagedReport report, StoreReportImport import, TargetHistory history,
    IndexedPrefixes indexed, HashSet<long> lockLeases, ReadOnlyMemory<byte> anyKey)
{
    private readonly ReplayWriter _writer = new(store, history);
    private IEnumerator<List<LostChange>>? _revisions;
    private long _decided;
    private bool _isAdvancing;

    // The target's revision that holds the last one that an earlier run imported.
    private long _lastFound = history.BeforeExport;

    public IKeyValueStore Store => store;

    private long Last => Math.Max(_lastFound, _writer.LastRevision);

    public async Task RunAsync(CancellationToken stop)
    {
        await AdvanceAsync(long.MaxValue, stop).ConfigureAwait(false);

        // The writes of an earlier run may have reached only a majority.
        WriteDurability level = import.Options.DryRun ? default : store.Traits.Durability;
        await InHistoryAsync(() => Import.RetryAsync(
            () => DurabilityBarrier.WaitAsync(store, level, anyKey, history.Position, stop).AsTask(), stop))
            .ConfigureAwait(false);
        await _writer.CloseAsync(stop).ConfigureAwait(false);
    }

    /// <summary>Keeps or releases the history by which a repeated import finds what this one has written.</summary>
    public Task HoldHistoryAsync(bool isNeeded, CancellationToken stop) => history.HoldAsync(isNeeded, stop);

    /// <summary>Decides the revisions up to a given one. A call from within those decisions does nothing.</summary>
    public Task AdvanceAsync(long revision, CancellationToken stop) => InHistoryAsync(async () =>
    {
        if (_isAdvancing || _decided >= revision)
        {
            return;
        }

        // Another report of the file may have written since.
        _isAdvancing = true;
        await history.CatchUpAsync(anyKey, stop).ConfigureAwait(false);
        _revisions ??= report.ReadRevisions(isLog: false, stop).GetEnumerator();
        while (_decided < revision && _revisions.MoveNext())
        {
            await import.RenewHoldsAsync(stop).ConfigureAwait(false);
            await ImportAsync(_revisions.Current, stop).ConfigureAwait(false);
            _decided = _revisions.Current[0].Revision;
        }

        _isAdvancing = false;
    });

    private static ReplayStep[] PendingOf(ReplayStep[] steps) =>
        Array.FindAll(steps, step => step.State == StepState.Pending);

    private static ReplayStep[] ItemsOf(ReplayStep[] steps) =>
        Array.FindAll(steps, step => step.Kind == ChangeKind.Item);

    /// <summary>Tells whether a client has made the same transaction again in the target.</summary>
    /// <remarks>Equal values alone prove nothing, because two increments of a counter also lead to them. A new key
    /// that is written together with other items identifies the request.</remarks>
    private static bool IsRetried(ReplayStep[] steps, DateTimeOffset now) =>
        steps is not [{ MarksEffect: true }, ..]
        && ItemsOf(steps) is [{ Target.Next: { } retry }, _, ..] items
        && Array.TrueForAll(items, step => step.Target.Next?.Revision == retry.Revision && step.IsInTarget(now))
        && Array.Exists(items, step => step is { Target.Exists: false, Change.IsDelete: false });

    private static Refusal? CheckBlocked(ReplayStep[] steps) =>
        Array.Find(steps, step => step.Target.IsBlocked) is { } blocked
            ? new(SkipReason.FollowsSkipped, blocked.Change.Key)
            : null;

    /// <summary>Lets an effect through only while the target still has its messages. Its commit deletes them on that
    /// condition, so either the import makes the effect or a handler does.</summary>
    private static Refusal? CheckCompletions(ReplayStep[] steps, DateTimeOffset now)
    {
        ReplayStep[] completions = Array.FindAll(steps, step => step.Kind == ChangeKind.Completion);
        if (Array.TrueForAll(completions, step => step.Target is { Exists: true, IsBlocked: false, Next: null }))
        {
            return null;
        }

        // Where a handler or an earlier run has reached the same value, the later lost writes of the item still apply.
        HashSet<long> repeats = [.. completions.Select(step => step.Target.Next?.Revision).OfType<long>()];
        ReplayStep[] same = Array.FindAll(
            steps, step => step.Target.Next is { } next && repeats.Contains(next.Revision) && step.IsInTarget(now));
        bool isWhole = same is not [] && completions.All(same.Contains)
            && steps.Except(same).All(step => !step.HasEffect(now));
        Array.ForEach(same, step => step.Accept(isWhole ? StepState.Found : StepState.Dropped));
        return isWhole ? null : new(SkipReason.LeftToConsumer);
    }

    private async Task InHistoryAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (KeyValueStoreException error) when (error.Error is StoreError.SessionLost or StoreError.TokenForeign)
        {
            throw Import.HistoryChanged(store.Name);
        }
    }

    private async Task ImportAsync(List<LostChange> revision, CancellationToken stop)
    {
        ReplayStep[] steps = [.. revision.Select(StepOf).OfType<ReplayStep>()];
        steps = [.. MarkCompletions(revision, steps).OrderBy(step => step.Rank)];
        ReplayStep[] events = Array.FindAll(steps, step => step.Kind == ChangeKind.Event);
        foreach (ReplayStep step in events.Where(each => import.Events.Find(each.Change) is { IsPublished: true }))
        {
            step.State = StepState.Dropped;
        }

        bool onlyPublished = steps.Length > 0 && PendingOf(steps) is [];
        Refusal? refusal = onlyPublished
            ? new(SkipReason.OutboxEvents)
            : await ReplayAsync(steps, stop).ConfigureAwait(false);
        foreach (ReplayStep step in events.Where(each => each.Target.Exists || each.Target.Next is not null))
        {
            import.Events.Find(step.Change)?.IsImported = true;
        }

        import.Count(report, revision, steps, refusal);
    }

    // A revision that only ends messages is no effect. Each of them is deleted if the target has not changed it.
    private IEnumerable<ReplayStep> MarkCompletions(List<LostChange> revision, ReplayStep[] steps)
    {
        HashSet<QueueKey> completed = ImportedMessages.CompletedIn(revision.Select(change => change.Key));
        bool isEffect = report.Summary?.IsComplete == true
            && !Array.TrueForAll(steps, step => step is { Message: not null, Change.IsDelete: true } && IsEnded(step));
        return steps.Select(step =>
            isEffect && IsEnded(step) ? new(step.Change, step.Target, ChangeKind.Completion) : step);

        bool IsEnded(ReplayStep step) => step.Message is { } message && completed.Contains(message);
    }

    private ReplayStep? StepOf(LostChange change)
    {
        ChangeKind kind = ReportKeys.KindOf(change);

        // A key on a lock's lease ended with the lock. In an incomplete report, a rewrite can stand for earlier writes.
        bool isOptional = kind == ChangeKind.Item && (lockLeases.Contains(change.LeaseId)
            || (report.Summary?.IsComplete == true && ReportKeys.IsRewrite(change.Record.Value.Span)));

        // A message's lost failures are not counted, unless they are all that a report has of it.
        bool isRetry = kind == ChangeKind.Message && ImportedMessages.IsRetry(change.Key.Span, change.Record.Value)
            && (report.Summary?.IsComplete == true || history[change.Key].Exists);
        return kind == ChangeKind.Ignored || isRetry
            ? null
            : new(change, history[change.Key], isOptional ? ChangeKind.Optional : kind);
    }

    private async Task<Refusal?> ReplayAsync(ReplayStep[] steps, CancellationToken stop)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        while (true)
        {
            DropOptional(PendingOf(steps), now);
            Refusal? refusal = await CheckEffectAsync(steps, now, stop).ConfigureAwait(false)
                ?? CheckCompletions(PendingOf(steps), now) ?? CheckBlocked(PendingOf(steps));
            if (refusal is not null)
            {
                return refusal;
            }

            bool isBegun = await FindEarlierRunAsync(steps, now, stop).ConfigureAwait(false);
            ReplayStep[] pending = PendingOf(steps);
            if (!isBegun && IsRetried(pending, now))
            {
                // The retry has its own events, and later lost writes of the items still apply.
                Array.ForEach(pending, step => step.State = StepState.Dropped);
                Array.ForEach(ItemsOf(pending), step => step.Accept(StepState.Dropped));
                return null;
            }

            if (!Array.Exists(pending, step => step.HasEffect(now)))
            {
                Array.ForEach(pending, step => step.State = StepState.Dropped);
                return null;
            }

            refusal = isBegun ? null
                : CheckUnchanged(pending) ?? await CheckLeasesAsync(steps, stop).ConfigureAwait(false)
                    ?? CheckIndexes(pending, now);
            if (refusal is not null || import.Options.DryRun)
            {
                return refusal ?? await SimulateAsync(pending, now, stop).ConfigureAwait(false);
            }

            // After a failed condition the history shows who came first: a writer, the consumer or another run.
            refusal = await _writer.WriteAsync(pending, isBegun, now, stop).ConfigureAwait(false);
            if (refusal is not { Reason: SkipReason.Changed, Key.IsEmpty: false }
                || isBegun || PendingOf(steps).Length < pending.Length)
            {
                return refusal;
            }
        }
    }

    private void DropOptional(ReplayStep[] steps, DateTimeOffset now)
    {
        foreach (ReplayStep step in steps)
        {
            step.PassRewrites(now);
            if (step.Kind == ChangeKind.Optional && step.IsInTarget(now))
            {
                step.Accept(StepState.Dropped);
            }
            else if (step.Kind == ChangeKind.Optional && (step.Target.IsBlocked || IsChanged(step) || step.LacksLease))
            {
                step.State = StepState.Dropped;
            }
        }
    }

    /// <summary>Leaves a commit of effects to its consumer if that has made one of them again, or if one of its events
    /// does not come back.</summary>
    private async Task<Refusal?> CheckEffectAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop)
    {
        ReplayStep[] records = Array.FindAll(steps, step => step.Kind == ChangeKind.InboxRecord);
        if (records is [] || records[0].IsInTarget(now))
        {
            return null;
        }

        HashSet<long> repeats = [.. records.Select(record => record.Target.Next?.Revision).OfType<long>()];
        if (repeats.Count > 0)
        {
            // Where the consumer has reached the same value, the later lost writes of the item still apply.
            foreach (ReplayStep step in PendingOf(steps))
            {
                if (step.Target.Next is { } next && repeats.Contains(next.Revision) && step.IsInTarget(now))
                {
                    step.Accept(StepState.Dropped);
                }
            }

            return new(SkipReason.LeftToConsumer);
        }

        foreach (ReplayStep record in records)
        {
            LostEvent? cause = import.Events.FindCause(record.Change.Key.Span);
            if (cause is { IsPublished: false })
            {
                // The event may be in another partition or store.
                await cause.Replay.AdvanceAsync(cause.Revision, stop).ConfigureAwait(false);
            }

            if (record.Target.Exists || cause is { IsPublished: false, IsImported: false }
                || import.Events.IsExcluded(record.Change.Key.Span))
            {
                return new(SkipReason.LeftToConsumer);
            }
        }

        return null;
    }

    /// <summary>Settles the steps that the target already has, and tells whether a run has begun the revision.
    /// </summary>
    private async Task<bool> FindEarlierRunAsync(ReplayStep[] all, DateTimeOffset now, CancellationToken stop)
    {
        ReplayStep[] pending = PendingOf(all);
        ReplayStep[] steps = Array.FindAll(pending, step => step.HasEffect(now));
        if (!Array.Exists(all, step => step.Puts(now)))
        {
            // Deletes agree with each other, whoever made them. A later lost put does not undo someone else's.
            foreach (ReplayStep step in steps.Where(each => each.IsInTarget(now)))
            {
                if (step.Target.Next?.Revision > Last)
                {
                    step.Accept(StepState.Found);
                }
                else if (step.Target.Next?.IsDelete == true)
                {
                    step.State = StepState.Dropped;
                }
            }

            return false;
        }

        if (steps is not [{ Target.Next: { } first }, ..] || first.Revision <= Last || first.RevisionSize > all.Length
            || !steps[0].IsInTarget(now))
        {
            return false;
        }

        bool isWhole = Array.TrueForAll(
            steps, step => step.Target.Next?.Revision == first.Revision && step.IsInTarget(now));
        if (!isWhole && await _writer.FitsAsync(pending, now, stop).ConfigureAwait(false))
        {
            return false;
        }

        foreach (ReplayStep step in steps.Where(each => each.Target.Next?.Revision >= first.Revision))
        {
            if (step.IsInTarget(now))
            {
                step.Accept(StepState.Found);
            }
        }

        // A delete may be an expiry at any time, so it does not show how far an earlier run came.
        _lastFound = Array.Exists(steps, step => step.Target.Exists) ? first.Revision : _lastFound;
        return true;
    }

    private Refusal? CheckUnchanged(ReplayStep[] steps) => Array.Find(steps, IsChanged) is { } changed
        ? new(SkipReason.Changed, changed.Change.Key)
        : report.Summary?.IsComplete == true ? null : CheckItemsOfEvents(steps);

    private bool IsChanged(ReplayStep step) => step.Target.Next is not null
        || (import.Planned.TryGetValue(ReportKeys.IdOf(step.Change.Key.Span), out var writer) && writer != report);

    // In an incomplete report, an event can be apart from its item, of which only a later write is known.
    private Refusal? CheckItemsOfEvents(ReplayStep[] steps)
    {
        foreach (ReplayStep step in steps)
        {
            byte[] key = Encoding.UTF8.GetBytes(ReportKeys.EventHeaderOf(step.Change, OutboxEvent.KeyHeader) ?? "");
            if (history.Find(key) is { Next: not null })
            {
                return new(SkipReason.Changed, key);
            }
        }

        return null;
    }

    private async Task<Refusal?> CheckLeasesAsync(ReplayStep[] steps, CancellationToken stop)
    {
        // A lease that the old primary ended may have been renewed here ever since. Its end only deletes.
        bool mayBeLeaseEnd = Array.TrueForAll(steps, step => step.Change.IsDelete);
        foreach (ReplayStep step in PendingOf(steps).Where(each => each.Kind == ChangeKind.Item))
        {
            long lease = mayBeLeaseEnd ? step.Target.LeaseId : 0;
            bool mayBeRenewed = lease != 0
                && await Import.RetryAsync(() => store.GetLeaseAsync(lease, stop).AsTask(), stop).ConfigureAwait(false)
                    is { ExpiresAt: null };
            if (mayBeRenewed || step.LacksLease)
            {
                return new(SkipReason.Leased, step.Change.Key);
            }
        }

        return null;
    }

    private Refusal? CheckIndexes(ReplayStep[] steps, DateTimeOffset now)
    {
        foreach (LostChange change in steps.Where(step => step.Puts(now)).Select(step => step.Change))
        {
            if (indexed.FindRefusal(change.Key.Span, change.Record.Value.Span) is (IndexDefinition index, _))
            {
                return new(SkipReason.RefusedByIndex, change.Key, index.Name);
            }
        }

        return null;
    }

    private async Task<Refusal?> SimulateAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop)
    {
        Refusal? refusal = await _writer.CheckSizeAsync(steps, now, stop).ConfigureAwait(false);
        foreach (ReplayStep step in refusal is null ? steps : [])
        {
            import.Planned.TryAdd(ReportKeys.IdOf(step.Change.Key.Span), report);
            step.MarkWritten(history.Position.Revision, now);
            _lastFound = history.Position.Revision;
        }

        return refusal;
    }
}
