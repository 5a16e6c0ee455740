namespace Replication.Patterns.Collections;

/// <summary>One run of one function of a <see cref="TransactionBatch"/>. Thread-safe.</summary>
internal sealed class TransactionPart
{
    private readonly Lock _gate = new();
    private readonly BatchWrites _writes;
    private readonly Action _onChanged;
    private readonly List<string> _read = [];
    private Task _run = Task.CompletedTask;
    private TaskCompletionSource? _pause;
    private Task? _awaited;
    private int _basis;
    private bool _isDiscarded;
    private volatile bool _isFinished;

    /// <param name="whole">The transaction of the batch.</param>
    /// <param name="writes">The writes of the parts that are done.</param>
    /// <param name="onChanged">Called when it pauses or finishes.</param>
    public TransactionPart(JsonTransaction whole, BatchWrites writes, Action onChanged) =>
        (Transaction, _writes, _onChanged) = (new(whole, this), writes, onChanged);

    private JsonTransaction Transaction { get; }

    /// <summary>Gets whether the function has returned or thrown. Only then are its results valid.</summary>
    public bool IsFinished => _isFinished;

    public bool IsCommitted { get; private set; }

    public Exception? Failure { get; private set; }

    public TransactionItem[] Items { get; private set; } = [];

    public (string Log, byte[] Row)[] Events { get; private set; } = [];

    /// <summary>Gets the reads for which it has paused; null if it is not paused.</summary>
    public Task? Awaited => Volatile.Read(ref _awaited);

    /// <summary>Gets whether an earlier part has written an item after this one read it.</summary>
    public bool IsOutdated
    {
        get
        {
            lock (_gate)
            {
                return _writes.AdvanceBasis(_basis, _read) < _writes.Count;
            }
        }
    }

    public void Start(Func<JsonTransaction, ValueTask<JsonTransactionDecision>> function) => _run = RunAsync(function);

    /// <summary>Waits until a read has ended and the batch lets this part continue.</summary>
    public Task PauseAsync(Task read)
    {
        Task resumed;
        lock (_gate)
        {
            if (_isDiscarded)
            {
                return Task.FromCanceled(new(canceled: true));
            }

            _awaited = _awaited is null ? read : Task.WhenAll(_awaited, read);
            resumed = (_pause ??= new()).Task;
        }

        _onChanged();
        return resumed;
    }

    /// <summary>Continues the function on this thread, so that it does not overlap with the next one.</summary>
    public void Resume() => TakePause()?.SetResult();

    /// <summary>Gets an item as the earlier parts have left it. An outdated part stays with the state that it has seen.
    /// </summary>
    public ItemState Read(string name, KeyValueItem? stored)
    {
        lock (_gate)
        {
            _basis = _writes.AdvanceBasis(_basis, _read);
            _read.Add(name);
            return _writes.Read(name, stored, _basis);
        }
    }

    /// <summary>Cancels its reads, and waits for the function.</summary>
    public Task DiscardAsync()
    {
        lock (_gate)
        {
            _isDiscarded = true;
        }

        TakePause()?.SetCanceled();
        return _run;
    }

    private TaskCompletionSource? TakePause()
    {
        lock (_gate)
        {
            TaskCompletionSource? pause = _pause;
            (_pause, _awaited) = (null, null);
            return pause;
        }
    }

    private async Task RunAsync(Func<JsonTransaction, ValueTask<JsonTransactionDecision>> function)
    {
        try
        {
            JsonTransactionDecision decision = await function(Transaction).ConfigureAwait(false);
            IsCommitted = decision?.Transaction == Transaction
                ? decision.Status == JsonWriteStatus.Succeeded
                : throw new InvalidOperationException(
                    "The handler must return Commit() or Abort() of the transaction that it was given.");
            (Items, Events) = IsCommitted ? Transaction.Close() : (Items, Events);
            foreach (TransactionItem item in Items.Where(each => each.NeedsRead))
            {
                // The batch needs the stored version of each written item at its end.
                _ = Transaction.Snapshot.ReadAsync(item.Name, item.Key);
            }
        }
        catch (Exception error)
        {
            Failure = error;
        }

        Transaction.Close();
        _isFinished = true;
        _onChanged();
    }
}
