using System.Text;
using Replication.Kv;
using Replication.Kv.Transactions;
using Replication.Sessions;

namespace Replication.Transfer;

/// <summary>Writes the revisions of one report to a store in order, each as one conditional transaction.</summary>
/// <remarks>It stores no progress. A revision counts as imported if the next change of all its keys is one revision of
/// the target with the same content, made after the export and after the import of the revisions before it. Revision
/// numbers beyond the cut identify nothing, because both branches use them.</remarks>
internal sealed class ReportReplay(
    IKeyValueStore store, StagedReport report, StoreReportImport import, TargetHistory history,
    HashSet<string> publishedEvents, IndexedPrefixes indexed)
{
    // A dry run asks the store only about transactions above these sizes.
    private const int SmallOperations = 16;
    private const int SmallBytes = 4096;
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromHours(1);

    private ClientSession? _session;

    // The target's revision that holds the last imported one.
    private long _last = history.BeforeExport;

    public async Task RunAsync(ReadOnlyMemory<byte> anyKey, CancellationToken stop)
    {
        if (!import.Options.DryRun)
        {
            await history.HoldAsync(isNeeded: true, stop).ConfigureAwait(false);
        }

        try
        {
            // An earlier report of the file may have written since the check.
            await history.CatchUpAsync(anyKey, stop).ConfigureAwait(false);
            foreach (List<LostChange> revision in report.ReadRevisions(isLog: false, stop))
            {
                await ImportAsync(revision, stop).ConfigureAwait(false);
            }

            // The writes of an earlier run may have reached only a majority.
            WriteDurability level = import.Options.DryRun ? default : DurabilityBarrier.LevelOf(store);
            await Import.RetryAsync(
                () => DurabilityBarrier.WaitAsync(store, level, anyKey, history.Position, stop).AsTask(), stop)
                .ConfigureAwait(false);
        }
        catch (KeyValueStoreException error) when (error.Error is StoreError.SessionLost or StoreError.TokenForeign)
        {
            throw Import.HistoryChanged(store.Name);
        }

        if (!import.Options.DryRun)
        {
            await history.HoldAsync(isNeeded: false, stop).ConfigureAwait(false);
        }

        if (_session is not null)
        {
            await store.CloseSessionAsync(_session, stop).ConfigureAwait(false);
        }
    }

    private async Task ImportAsync(List<LostChange> revision, CancellationToken stop)
    {
        List<LostChange> own = revision.FindAll(change => !ReportKeys.IsInternal(change.Key.Span, change.IsDelete));
        Step[] steps = [.. own.Where(change => !IsPublished(change)).Select(each => new Step(each, history[each.Key]))];
        Outcome outcome = steps.Length == 0
            ? new(own.Count == 0 ? SkipReason.Internal : SkipReason.OutboxEvents)
            : await ReplayAsync(steps, own.Count, stop).ConfigureAwait(false);
        if (outcome.Reason is { } reason)
        {
            SkippedRevision skipped = report.Skip(revision, reason, outcome.Key) with { IndexName = outcome.IndexName };
            Array.ForEach(steps, step => step.Target.IsBlocked |= skipped.IsUnresolved);
            import.Skip(skipped);
        }
        else if (outcome.IsRepeated)
        {
            import.CountRepeated(revision.Count);
        }
        else
        {
            import.CountImported(steps.Length);
            import.CountSkipped(revision.Count - steps.Length);
        }
    }

    private bool IsPublished(LostChange change) => publishedEvents.Count > 0
        && ReportKeys.EventHeaderOf(change, OutboxEvent.IdHeader) is { } id && publishedEvents.Contains(id);

    private async Task<Outcome> ReplayAsync(Step[] steps, int size, CancellationToken stop)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        Outcome? outcome = Settle(steps, size, now) ?? await CheckLeasesAsync(steps, stop).ConfigureAwait(false);
        if (outcome is not null)
        {
            return outcome.Value;
        }

        foreach (LostChange change in steps.Where(step => step.Puts(now)).Select(step => step.Change))
        {
            if (indexed.FindRefusal(change.Key.Span, change.Record.Value.Span) is (IndexDefinition index, _))
            {
                return new(SkipReason.RefusedByIndex, change.Key, IndexName: index.Name);
            }
        }

        try
        {
            if (import.Options.DryRun)
            {
                await SimulateAsync(steps, now, stop).ConfigureAwait(false);
                return default;
            }

            TransactionResult result =
                await CommitAsync(TransactionOf(steps, now, canHold: true), stop).ConfigureAwait(false);
            if (result.Succeeded)
            {
                Record(steps, result.Revision, now);
            }

            await history.AdvanceAsync(result, stop).ConfigureAwait(false);

            // After a failed condition, the history names the key, or shows that another run came first.
            return result.Succeeded ? default : Settle(steps, size, now) ?? new(SkipReason.Changed);
        }
        catch (Exception error) when (StoreImport.IsAboutSize(error))
        {
            return new(SkipReason.TooLarge);
        }
        catch (KeyValueStoreException error) when (StoreImport.IsRefusedByIndex(error))
        {
            return new(SkipReason.RefusedByIndex, IndexName: error.IndexName);
        }
    }

    /// <summary>Decides a revision by the target's history; null if it is still to be written.</summary>
    private Outcome? Settle(Step[] steps, int size, DateTimeOffset now)
    {
        if (Array.Find(steps, step => step.Target.IsBlocked) is { } blocked)
        {
            return new(SkipReason.FollowsSkipped, blocked.Change.Key);
        }

        Step[] effective = Array.FindAll(steps, step => step.IsInTarget(now) || step.Target.Exists || step.Puts(now));
        if (effective.Length == 0)
        {
            return new(SkipReason.NoEffect);
        }

        if (effective[0].Target.Next is { } first && first.Revision > _last && first.RevisionSize <= size
            && Array.TrueForAll(effective, step => step.Target.Next?.Revision == first.Revision)
            && Array.TrueForAll(effective, step => step.IsInTarget(now)))
        {
            Array.ForEach(effective, step => step.Target.Accept(step.Change));

            // A delete may be an expiry at any time, so it does not show how far an earlier run came.
            _last = Array.Exists(effective, step => step.Target.Exists) ? first.Revision : _last;
            return new(null, IsRepeated: true);
        }

        return Array.Find(steps, IsChanged) is { } changed ? new(SkipReason.Changed, changed.Change.Key)
            : report.Summary?.IsComplete == true ? null : CheckItemsOfEvents(steps);
    }

    private bool IsChanged(Step step) => step.Target.Next is not null
        || (import.Planned.TryGetValue(ReportKeys.IdOf(step.Change.Key.Span), out var writer) && writer != report);

    // In an incomplete report, an event can be apart from its item, of which only a later write is known.
    private Outcome? CheckItemsOfEvents(Step[] steps)
    {
        foreach (Step step in steps)
        {
            byte[] key = Encoding.UTF8.GetBytes(ReportKeys.EventHeaderOf(step.Change, OutboxEvent.KeyHeader) ?? "");
            if (history.Find(key) is { Next: not null })
            {
                return new(SkipReason.Changed, key);
            }
        }

        return null;
    }

    private async Task<Outcome?> CheckLeasesAsync(Step[] steps, CancellationToken stop)
    {
        foreach (Step step in steps)
        {
            // A lease that the old primary ended may have been renewed here ever since.
            long lease = step.Change.IsDelete ? step.Target.LeaseId : 0;
            bool mayBeRenewed = lease != 0
                && await Import.RetryAsync(() => store.GetLeaseAsync(lease, stop).AsTask(), stop).ConfigureAwait(false)
                    is { ExpiresAt: null };
            if (mayBeRenewed || step is { Change: { LeaseId: not 0, ExpiresAt: null }, KeepsLease: false })
            {
                return new(SkipReason.Leased, step.Change.Key);
            }
        }

        return null;
    }

    private static KeyValueTransaction TransactionOf(Step[] steps, DateTimeOffset now, bool canHold)
    {
        KeyValueTransaction transaction = new();
        foreach (Step step in steps)
        {
            (LostChange change, ReadOnlyMemory<byte> value) = (step.Change, step.Change.Record.Value);
            long expected = canHold ? step.Target.ModRevision : long.MaxValue;
            transaction.If(TxnCondition.ModRevision(change.Key, TxnComparison.Equal, expected));

            // A put that has expired still replaced the earlier value. An event gets its new revision, so that it
            // follows those that are waiting.
            transaction.Then(!step.Puts(now) ? TxnOperation.Delete(change.Key)
                : step.KeepsLease ? TxnOperation.Put(change.Key, value, leaseId: change.LeaseId)
                : change.ExpiresAt is { } deadline ? TxnOperation.PutUntil(change.Key, value, deadline)
                : ReportKeys.StampOf(change.Key.Span) is > 0 and int offset
                    ? TxnOperation.Put(change.Key, value).StampedAt(offset)
                    : TxnOperation.Put(change.Key, value));
        }

        return transaction;
    }

    private async Task SimulateAsync(Step[] steps, DateTimeOffset now, CancellationToken stop)
    {
        if (2 * steps.Length > SmallOperations
            || steps.Sum(step => (long)step.Change.Key.Length + step.Change.Record.Value.Length) > SmallBytes)
        {
            // Only the nodes know their size limits. They check them even if a condition cannot hold.
            KeyValueTransaction probe = TransactionOf(steps, now, canHold: false);
            await Import.RetryAsync(
                async () => (await store.TryCommitAsync(probe, default, stop).ConfigureAwait(false)).EnsureCommitted(),
                stop).ConfigureAwait(false);
        }

        Array.ForEach(steps, step => import.Planned.TryAdd(ReportKeys.IdOf(step.Change.Key.Span), report));
        Record(steps, history.Position.Revision, now);
    }

    private void Record(Step[] steps, long revision, DateTimeOffset now)
    {
        Array.ForEach(
            steps, step => step.Target.Set(step.Puts(now), revision, step.KeepsLease ? step.Change.LeaseId : 0));
        _last = revision;
    }

    // The token makes the write fail if a failover has reused the revisions that its conditions name.
    private async Task<TransactionResult> CommitAsync(KeyValueTransaction transaction, CancellationToken stop)
    {
        _session ??= await Import.RetryAsync(() => store.OpenSessionAsync(SessionTimeout, stop).AsTask(), stop)
            .ConfigureAwait(false);
        CommitOptions options = new() { Request = _session.Next(), Session = SessionToken.PinnedAt(history.Position) };
        try
        {
            return await Import.RetryAsync(
                async () => (await store.TryCommitAsync(transaction, options, stop).ConfigureAwait(false))
                    .EnsureCommitted(),
                stop).ConfigureAwait(false);
        }
        finally
        {
            _session.Complete(options.Request);
        }
    }

    /// <summary>How a revision ended. The default value means that this run has written it.</summary>
    private readonly record struct Outcome(
        SkipReason? Reason, ReadOnlyMemory<byte> Key = default, bool IsRepeated = false, string? IndexName = null);

    private sealed record Step(LostChange Change, TargetKey Target)
    {
        /// <summary>Gets whether the key's lease is from before the cut, so that the target has it too.</summary>
        public bool KeepsLease => Change.LeaseId != 0 && Change.LeaseId == Target.LeaseId && Target.Exists;

        public bool Puts(DateTimeOffset now) => !Change.IsDelete && (KeepsLease || !(Change.ExpiresAt <= now));

        public bool IsInTarget(DateTimeOffset now) => Target.Next?.Resembles(Change, now) == true;
    }
}
