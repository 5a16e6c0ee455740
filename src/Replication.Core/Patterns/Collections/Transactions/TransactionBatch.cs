using Replication.Api.Optimistic;

namespace Replication.Patterns.Collections;

/// <summary>Runs many functions as parts of one run of a transaction, with the result of running them in order. It
/// ends before the first part that fails. For one run.</summary>
/// <remarks>A part pauses at each read, so the reads of all parts travel together. They resume in order, so a part with
/// one read runs once, after all before it. A part that pauses again, or awaits something else, is overtaken. If it
/// then writes what a later part has read, that part runs again when its turn comes.</remarks>
/// <param name="whole">The transaction that gets the writes.</param>
/// <param name="count">The number of parts.</param>
/// <param name="function">Runs the part with an index.</param>
/// <param name="enough">Ends it early, as soon as one part is done.</param>
internal sealed class TransactionBatch(
    JsonTransaction whole, int count,
    Func<int, JsonTransaction, CancellationToken, ValueTask<JsonTransactionDecision>> function,
    CancellationToken enough)
{
    private readonly TransactionPart?[] _parts = new TransactionPart?[count];
    private readonly BatchWrites _writes = new();
    private readonly List<int> _committed = [];
    private volatile TaskCompletionSource _changed = new();

    /// <summary>Gets how many of the first parts have committed or aborted.</summary>
    public int Done { get; private set; }

    /// <summary>Gets the error of the part after those; null if it has none.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Gets the indexes of the parts whose writes the transaction has.</summary>
    public IReadOnlyList<int> Committed => _committed;

    /// <summary>Gets about how much the parts have read and written.</summary>
    public TransactionSize Size => _writes.Size;

    private bool IsEnded => Done == count || Failure is not null || (Done > 0 && enough.IsCancellationRequested);

    /// <summary>Runs the parts, and waits until none is running. It throws only if a read fails.</summary>
    public async Task RunAsync(CancellationToken token)
    {
        using var discard = CancellationTokenSource.CreateLinkedTokenSource(token);
        try
        {
            while (!IsEnded)
            {
                _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
                await AdvanceAllAsync(discard.Token).ConfigureAwait(false);
                if (!IsEnded)
                {
                    await _changed.Task.WaitAsync(Done > 0 ? enough : CancellationToken.None)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        }
        finally
        {
            await discard.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.WhenAll(_parts.Skip(Done).OfType<TransactionPart>().Select(part => part.DiscardAsync()))
                .ConfigureAwait(false);
        }

        for (int index = 0; index < Done; index++)
        {
            if (await AdoptAsync(index).ConfigureAwait(false) is { } refusal)
            {
                (Done, Failure) = (index, refusal);
            }
        }
    }

    // It never waits for a part, because that may be waiting for something that a paused part holds.
    private async Task AdvanceAllAsync(CancellationToken token)
    {
        // A read that starts in this pass is left to the next. Waiting for it would make the reads go one by one.
        Task?[] awaited = Array.ConvertAll(_parts, part => part?.Awaited);
        for (int index = Done; index < count && !IsEnded; index = Math.Max(index + 1, Done))
        {
            if (_parts[index] is not { } part)
            {
                if (index > 0 && enough.IsCancellationRequested)
                {
                    return;
                }

                Start(index, token);
            }
            else if (awaited[index] is { } reads && reads == part.Awaited)
            {
                await reads.ConfigureAwait(false);
                part.Resume();
            }

            AdvanceFirst(token);
        }
    }

    // Takes the parts whose turn has come as far as they get without waiting.
    private void AdvanceFirst(CancellationToken token)
    {
        while (!IsEnded && _parts[Done] is { } part)
        {
            if (!part.IsFinished)
            {
                if (part.Awaited is not { IsCompletedSuccessfully: true })
                {
                    return;
                }

                part.Resume();
            }
            else if (part.IsOutdated)
            {
                Start(Done, token);
            }
            else if (part.Failure is { } failure)
            {
                Failure = failure;
            }
            else
            {
                _writes.Add(part.Items, part.Events);
                Done++;
            }
        }
    }

    private void Start(int index, CancellationToken token)
    {
        TransactionPart part = _parts[index] = new(whole, _writes, () => _changed.TrySetResult());
        part.Start(transaction => function(index, transaction, token));
    }

    // A write without a read is checked only now, so that the parts after it did not have to wait for its item.
    private async ValueTask<Exception?> AdoptAsync(int index)
    {
        TransactionPart part = _parts[index]!;
        foreach (TransactionItem item in part.Items.Where(each => each.NeedsRead))
        {
            ItemRead stored = await whole.Snapshot.ReadAsync(item.Name, item.Key).ConfigureAwait(false);
            if (_writes.Check(item, stored.Item) is { } refusal)
            {
                return refusal;
            }
        }

        if (part.IsCommitted)
        {
            whole.Adopt(part.Items, part.Events);
            _committed.Add(index);
        }

        return null;
    }
}
