namespace Replication.AspNetCore.Tests.Queues;

/// <summary>Counts the calls on a real store, and lets a test step into its commits.</summary>
internal sealed class ObservedStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
{
    private int _commits, _reads, _keysRead;

    public int Commits => _commits;

    /// <summary>Gets the number of all calls but watches.</summary>
    public int Calls => _commits + _reads;

    public int KeysRead => _keysRead;

    /// <summary>Gets or sets what runs in place of the next claim. It receives the real call.</summary>
    public Func<Func<Task<TransactionResult>>, Task<TransactionResult>>? OnClaim { get; set; }

    public override async ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _commits);
        if (transaction.ThenOperations is [{ Kind: TxnOperationKind.Get }, ..] && OnClaim is { } intercept)
        {
            OnClaim = null;
            return await intercept(SendAsync);
        }

        return await SendAsync();

        Task<TransactionResult> SendAsync() => base.TryCommitAsync(transaction, options, cancellationToken).AsTask();
    }

    public override ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _reads);
        return base.GetAsync(key, consistency, cancellationToken);
    }

    public override async ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _reads);
        KeyValuePage page = await base.ReadRangeAsync(query, consistency, cancellationToken);
        Interlocked.Add(ref _keysRead, page.Items.Count);
        return page;
    }

    public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _reads);
        return base.ExecuteAsync(request, cancellationToken);
    }
}
