using Replication.Kv.Transactions;
using Replication.Patterns.Collections;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Transfer;

/// <summary>Commits lost revisions, with a condition on each key. Not thread-safe.</summary>
/// <remarks>A revision can be far larger than a transaction, as that of a range delete is. It is then written in parts,
/// once all its keys are known to be unchanged. A key that changes after the first part keeps that change.</remarks>
internal sealed class ReplayWriter(IKeyValueStore store, TargetHistory history)
{
    // No store takes a larger transaction, and each condition and operation counts for 32 bytes.
    private const int MaxBytes = 3 << 20;
    private const int StepBytes = 64;

    // The store is not asked whether a smaller change fits.
    private const int SmallBytes = 4096;
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromHours(1);

    // A report does not say how long its inboxes remember an event, and a record must not expire before that.
    private readonly InboxLeases _recordLeases = new(InboxLeases.MaxRetention);
    private ClientSession? _session;
    private bool _isBegun;

    /// <summary>Gets the revision of its last write.</summary>
    public long LastRevision { get; private set; }

    /// <summary>Writes the steps of a revision, and sets their state. Returns null if it has written all.</summary>
    /// <param name="steps">The steps, in the order of their ranks.</param>
    /// <param name="isBegun">Whether an earlier run has written a part of the revision.</param>
    /// <param name="now">The time that decides which keys have expired.</param>
    /// <param name="stop">Cancels it.</param>
    public Task<Refusal?> WriteAsync(ReplayStep[] steps, bool isBegun, DateTimeOffset now, CancellationToken stop)
    {
        _isBegun = isBegun;
        return WritePartAsync(steps, now, stop);
    }

    /// <summary>Finds a step that is too large even for a transaction of its own.</summary>
    public async Task<Refusal?> CheckSizeAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop) =>
        steps.MaxBy(step => step.Bytes) is { Bytes: > SmallBytes } largest
        && !await FitsAsync([largest], now, stop).ConfigureAwait(false)
            ? new(SkipReason.TooLarge, largest.Change.Key)
            : null;

    /// <summary>Tells whether steps fit in one transaction. Only the nodes know their limits. They check them even if
    /// a condition cannot hold.</summary>
    public async Task<bool> FitsAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop)
    {
        if (IsOversized(steps))
        {
            return false;
        }

        try
        {
            await SendAsync(TransactionOf(steps, now, recordLease: 0, canHold: false), default, stop)
                .ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (IsAboutSize(error, steps))
        {
            return false;
        }
    }

    public async Task CloseAsync(CancellationToken stop)
    {
        if (_session is not null)
        {
            await store.CloseSessionAsync(_session, stop).ConfigureAwait(false);
        }
    }

    private static bool IsOversized(ReplayStep[] steps) =>
        steps.Length > 1 && steps.Sum(step => step.Bytes + step.Change.Key.Length + StepBytes) > MaxBytes;

    // Splitting also finds the step behind any other refusal of an argument.
    private static bool IsAboutSize(Exception error, ReplayStep[] steps) =>
        (steps.Length > 1 && error is ArgumentException) || StoreImport.IsAboutSize(error);

    private static Refusal? FindChanged(ReplayStep[] steps) =>
        Array.Find(steps, step => step.Target.Next is not null) is { } changed
            ? new(SkipReason.Changed, changed.Change.Key)
            : null;

    private static KeyValueTransaction TransactionOf(
        ReplayStep[] steps, DateTimeOffset now, long recordLease, bool canHold)
    {
        KeyValueTransaction transaction = new();
        foreach (ReplayStep step in steps)
        {
            (LostChange change, ReadOnlyMemory<byte> value) = (step.Change, step.Change.Record.Value);
            if (step.Kind != ChangeKind.Event || (!canHold && transaction.Conditions.Count == 0))
            {
                long expected = canHold ? step.Target.ModRevision : long.MaxValue;
                transaction.If(TxnCondition.ModRevision(change.Key, TxnComparison.Equal, expected));
            }

            // A put that has expired still replaced the earlier value. An event gets its new revision, so that it
            // follows those that are waiting.
            TxnOperation write = step switch
            {
                { Kind: ChangeKind.InboxRecord } =>
                    TxnOperation.Put(change.Key, InboxMark.Imported, leaseId: recordLease),
                { Kind: ChangeKind.Event } => TxnOperation.Put(ImportHold.ImportedKeyOf(change.Key.Span), value)
                    .StampedAt(ReportKeys.StampOf(change.Key.Span)),
                _ when !step.Puts(now) => TxnOperation.Delete(change.Key),
                { KeepsLease: true } => TxnOperation.Put(change.Key, value, leaseId: change.LeaseId),
                { Change.ExpiresAt: { } deadline } => TxnOperation.PutUntil(change.Key, value, deadline),
                _ => TxnOperation.Put(change.Key, value),
            };
            transaction.Then(step.Message is { } message
                ? ImportedMessages.WithMarkers(message, write, step.Replaced, step.MarksEffect)
                : [write]);
        }

        return transaction;
    }

    private async Task<Refusal?> WritePartAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop)
    {
        if (_isBegun)
        {
            Array.ForEach(steps, step => step.PassRewrites(now));
            if (FindChanged(steps) is { } overtaken)
            {
                ReplayStep[] rest = Array.FindAll(steps, step => step.Target.Next is null);
                _ = rest is [] ? null : await WritePartAsync(rest, now, stop).ConfigureAwait(false);
                return overtaken;
            }
        }

        try
        {
            if (!IsOversized(steps))
            {
                return await TryCommitAsync(steps, now, stop).ConfigureAwait(false) ? null
                    : FindChanged(steps) is not { } changed ? new(SkipReason.Changed)
                    : _isBegun ? await WritePartAsync(steps, now, stop).ConfigureAwait(false)
                    : changed;
            }
        }
        catch (Exception error) when (IsAboutSize(error, steps))
        {
            if (steps is [var only])
            {
                return new(SkipReason.TooLarge, only.Change.Key);
            }
        }
        catch (KeyValueStoreException error) when (StoreImport.IsRefusedByIndex(error))
        {
            if (!_isBegun || steps.Length == 1)
            {
                return new(SkipReason.RefusedByIndex, IndexName: error.IndexName);
            }
        }

        return await WriteHalvesAsync(steps, now, stop).ConfigureAwait(false);
    }

    private async Task<Refusal?> WriteHalvesAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop)
    {
        if (!_isBegun)
        {
            // The conditions of the first part do not cover the others.
            await history.CatchUpAsync(steps[0].Change.Key, stop).ConfigureAwait(false);
            if ((FindChanged(steps) ?? await CheckSizeAsync(steps, now, stop).ConfigureAwait(false)) is { } refusal)
            {
                return refusal;
            }
        }

        Refusal? first = await WritePartAsync(steps[..(steps.Length / 2)], now, stop).ConfigureAwait(false);
        Refusal? second =
            _isBegun ? await WritePartAsync(steps[(steps.Length / 2)..], now, stop).ConfigureAwait(false) : null;
        return first ?? second;
    }

    // The token makes the write fail if a failover has lost the revisions that its conditions name.
    private async Task<bool> TryCommitAsync(ReplayStep[] steps, DateTimeOffset now, CancellationToken stop)
    {
        int records = steps.Count(step => step.Kind == ChangeKind.InboxRecord);
        long lease = records == 0 ? 0 : await Import
            .RetryAsync(() => _recordLeases.TakeAsync(store, records, stop).AsTask(), stop).ConfigureAwait(false);
        _session ??= await Import.RetryAsync(() => store.OpenSessionAsync(SessionTimeout, stop).AsTask(), stop)
            .ConfigureAwait(false);
        await Task.WhenAll(steps.Where(step => step is { Message: not null, Target.Exists: true }).Select(ReadAsync))
            .ConfigureAwait(false);
        CommitOptions options = new() { Request = _session.Next(), Session = SessionToken.PinnedAt(history.Position) };
        TransactionResult result;
        try
        {
            result = await SendAsync(TransactionOf(steps, now, lease, canHold: true), options, stop)
                .ConfigureAwait(false);
        }
        finally
        {
            _session.Complete(options.Request);
        }

        bool hasChanges = Array.Exists(steps, step => step.HasEffect(now));
        if (result.Succeeded)
        {
            Array.ForEach(steps, step => step.MarkWritten(result.Revision, now));
            (_isBegun, LastRevision) = (true, result.Revision);
        }

        await history.AdvanceAsync(result, isOwn: result.Succeeded && hasChanges, stop).ConfigureAwait(false);
        return result.Succeeded;

        // Only the message has the time in the key of its marker.
        async Task ReadAsync(ReplayStep step) => step.Replaced = (await Import
            .RetryAsync(() => store.GetAsync(step.Change.Key, ReadConsistency.Linearizable, stop).AsTask(), stop)
            .ConfigureAwait(false)).Value;
    }

    private Task<TransactionResult> SendAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken stop) => Import.RetryAsync(
        async () => (await store.TryCommitAsync(transaction, options, stop).ConfigureAwait(false)).EnsureCommitted(),
        stop);
}
