using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Patterns.Transfer;

namespace Replication.Patterns.Undo;

/// <summary>Undoes the selected changes of one partition, newest first, in conditional transactions.</summary>
/// <remarks>It learns the fate of its own writes from the change feed, as a repeated run does. So it stores no
/// progress, and a write with an unknown outcome can be sent again.</remarks>
internal sealed class UndoWriter(
    IKeyValueStore store, UndoFeed feed, UndoSelection selection, UndoLedger ledger, UndoReport report, bool isDryRun,
    CancellationToken stop)
{
    // These fit the default limits of a transaction, with a condition for each key.
    private const int MaxSteps = 511;
    private const int MaxBytes = 1536 << 10;

    private readonly string _mark = UndoKeys.MarkOf(store.Name);
    private readonly Dictionary<long, bool> _leases = [];

    public async Task RunAsync(IEnumerable<UndoUnit> newestFirst)
    {
        List<UndoUnit> batch = [];
        HashSet<ReadOnlyMemory<byte>> keys = new(KeyBytesComparer.Instance);
        (long bytes, bool hasUnits) = (0, false);
        foreach (UndoUnit unit in newestFirst)
        {
            // An older change of a key can only be judged once the newer one is undone.
            long size = unit.Steps.Sum(step => step.Bytes);
            if (keys.Count + unit.Steps.Length > MaxSteps || bytes + size > MaxBytes
                || Array.Exists(unit.Steps, step => keys.Contains(step.Key)))
            {
                await UndoAsync(batch).ConfigureAwait(false);
                (batch, bytes) = ([], 0);
                keys.Clear();
            }

            batch.Add(unit);
            keys.UnionWith(unit.Steps.Select(step => step.Key));
            (bytes, hasUnits) = (bytes + size, true);
        }

        await UndoAsync(batch).ConfigureAwait(false);
        if (hasUnits && !isDryRun)
        {
            await CommitAsync(new KeyValueTransaction().Then(TxnOperation.Delete(_mark))).ConfigureAwait(false);
        }
    }

    private async Task UndoAsync(List<UndoUnit> batch)
    {
        if (batch is [])
        {
            return;
        }

        _leases.Clear();
        await FollowAsync((await feed.ReadNowAsync().ConfigureAwait(false)).Revision).ConfigureAwait(false);
        await WriteAsync(batch.ConvertAll(unit => Settle(unit, IsUndone, UndoOutcome.AlreadyUndone)))
            .ConfigureAwait(false);
    }

    private async Task WriteAsync(List<UndoUnit> units)
    {
        while (await KeepPossibleAsync(units).ConfigureAwait(false) is [_, ..] possible)
        {
            UndoStep[] steps = [.. possible.SelectMany(unit => unit.Steps)];
            if (steps.Length > MaxSteps || (steps.Length > 1 && steps.Sum(step => step.Bytes) > MaxBytes))
            {
                await DivideAsync(possible, isTooLarge: true).ConfigureAwait(false);
                return;
            }

            try
            {
                await ApplyAsync(steps).ConfigureAwait(false);
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.LeaseNotFound && _leases.Count > 0)
            {
                _leases.Clear();
            }
            catch (Exception error) when (StoreImport.IsAboutSize(error) || StoreImport.IsRefusedByIndex(error))
            {
                await DivideAsync(possible, StoreImport.IsAboutSize(error)).ConfigureAwait(false);
                return;
            }

            // After a failed condition, the feed has shown which keys have changed.
            units = possible.ConvertAll(unit => Settle(unit, IsUndone, UndoOutcome.Undone));
        }
    }

    private async Task DivideAsync(List<UndoUnit> units, bool isTooLarge)
    {
        if (units is not [var unit])
        {
            await WriteAsync(units[..(units.Count / 2)]).ConfigureAwait(false);
            await WriteAsync(units[(units.Count / 2)..]).ConfigureAwait(false);
        }
        else if (isTooLarge && unit.Steps.Length > 1)
        {
            // All its keys were just found unchanged.
            report.InSteps++;
            await WriteAsync(
                [.. unit.Steps.Select((step, at) => new UndoUnit(unit.Revision, [step], unit.HasEvents && at == 0))])
                .ConfigureAwait(false);
        }
        else
        {
            Settle(unit, _ => true, UndoOutcome.Refused);
        }
    }

    private async Task<List<UndoUnit>> KeepPossibleAsync(List<UndoUnit> units)
    {
        List<UndoUnit> possible = [];
        foreach (UndoUnit each in units)
        {
            foreach (long lease in each.Steps.Select(step => step.Expiry.LeaseId))
            {
                if (lease != 0 && !_leases.ContainsKey(lease))
                {
                    _leases[lease] = await Import.RetryAsync(() => store.GetLeaseAsync(lease, stop).AsTask(), stop)
                        .ConfigureAwait(false) is not null;
                }
            }

            // A deleted key that would have expired by now is as it should be.
            long now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
            UndoUnit unit =
                Settle(each, step => step.Kind == ChangeKind.Deleted && HasEnded(step, now), UndoOutcome.Expired);
            UndoUnit rest = Settle(unit, step => ConditionOf(step) is null, UndoOutcome.Changed);
            rest = Settle(rest, step => HasEnded(step, now), UndoOutcome.Expired);
            if (rest.Steps.Length < unit.Steps.Length)
            {
                Settle(rest, _ => true, UndoOutcome.InSkippedTransaction);
            }
            else if (unit.Steps is not [])
            {
                possible.Add(unit);
            }
        }

        return possible;
    }

    private async Task ApplyAsync(UndoStep[] steps)
    {
        if (isDryRun)
        {
            foreach (UndoStep step in steps)
            {
                KeyValueItem item = new() { Key = step.Key, Value = step.Value };
                ledger.Follow(new() { IsDelete = step.Kind == ChangeKind.Created, Item = item }, isUndo: true);
            }

            return;
        }

        KeyValueTransaction transaction = new KeyValueTransaction()
            .If([.. steps.Select(step =>
                TxnCondition.ModRevision(step.Key, TxnComparison.Equal, ConditionOf(step)!.Value))])
            .Then([.. steps.Select(OperationOf), TxnOperation.Put(_mark, "1")]);
        long before = feed.Position.Revision;
        TransactionResult result = await CommitAsync(transaction).ConfigureAwait(false);
        if (result.Revision <= before)
        {
            throw new ReplicationException(
                $"The keys of store '{store.Name}' do not match its history. Repeat the undo.");
        }

        await FollowAsync(result.Revision).ConfigureAwait(false);
    }

    // The token makes the write fail if a failover has replaced the history that its conditions come from.
    private Task<TransactionResult> CommitAsync(KeyValueTransaction transaction)
    {
        CommitOptions options = new() { Session = SessionToken.PinnedAt(feed.Position) };
        return Import.RetryAsync(
            async () => (await store.TryCommitAsync(transaction, options, stop).ConfigureAwait(false))
                .EnsureCommitted(),
            stop);
    }

    private async Task FollowAsync(long revision)
    {
        await foreach (KeyValueChange[] changes in
            feed.ReadThroughAsync(revision, withPrevious: false).ConfigureAwait(false))
        {
            selection.Follow(changes);
        }
    }

    private TxnOperation OperationOf(UndoStep step)
    {
        long left = step.Expiry.Until - DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        return step switch
        {
            { Kind: ChangeKind.Created } => TxnOperation.Delete(step.Key),
            { Expiry.Until: 0 } => TxnOperation.Put(step.Key, step.Value),
            _ when HasLease(step) => TxnOperation.Put(step.Key, step.Value, leaseId: step.Expiry.LeaseId),
            { Expiry.IsDeadline: true } =>
                TxnOperation.PutUntil(step.Key, step.Value, DateTimeOffset.FromUnixTimeMilliseconds(step.Expiry.Until)),
            _ => TxnOperation.Put(
                step.Key, step.Value, TimeSpan.FromMilliseconds(Math.Clamp(left, LeaseRow.MinTtl, LeaseRow.MaxTtl))),
        };
    }

    private bool HasLease(UndoStep step) => _leases.GetValueOrDefault(step.Expiry.LeaseId);

    private bool HasEnded(UndoStep step, long now) =>
        step.Expiry.Until != 0 && step.Expiry.Until <= now && !HasLease(step);

    private bool IsUndone(UndoStep step) => ledger.IsUndone(step.Number);

    private long? ConditionOf(UndoStep step) => ledger.ConditionOf(step.Number, step.Key.Span);

    // Reports some steps of a unit, and returns it with the others.
    private UndoUnit Settle(UndoUnit unit, Func<UndoStep, bool> isSettled, UndoOutcome outcome)
    {
        ILookup<bool, UndoStep> steps = unit.Steps.ToLookup(isSettled);
        foreach (UndoStep step in steps[true])
        {
            report.Add(new(store.Name, unit.Revision, step.Key.ToArray(), step.Kind, outcome));
        }

        if (outcome == UndoOutcome.Undone && steps.Contains(true))
        {
            report.WithEvents += unit.HasEvents ? 1 : 0;
            report.Effects +=
                steps[true].Count(step => step.Kind == ChangeKind.Created && UndoKeys.IsInboxRecord(step.Key.Span));
        }

        return unit with { Steps = [.. steps[false]] };
    }
}
