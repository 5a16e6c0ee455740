using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Replication.AspNetCore.Tests;

/// <summary>Records the calls on a real store, and delays or loses some of them.</summary>
internal sealed class InterceptedStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
{
    public ConcurrentQueue<ReadConsistency> Reads { get; } = [];

    public ConcurrentQueue<ChangeQuery> Watches { get; } = [];

    public ConcurrentQueue<TimeSpan> Holds { get; } = [];

    public int CommitResponsesToLose { get; set; }

    public Task WatchGate { get; init; } = Task.CompletedTask;

    public Task HoldGate { get; init; } = Task.CompletedTask;

    public Func<CancellationToken, Task> AfterKeepAlive { get; init; } = _ => Task.CompletedTask;

    public override ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        Reads.Enqueue(consistency);
        return base.GetAsync(key, consistency, cancellationToken);
    }

    public override async ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
    {
        TransactionResult result = await base.TryCommitAsync(transaction, options, cancellationToken);
        return CommitResponsesToLose-- > 0 ? new() { Outcome = WriteOutcome.Indeterminate } : result;
    }

    public override async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Watches.Enqueue(query);
        await WatchGate.WaitAsync(cancellationToken);
        await foreach (ChangeBatch batch in base.WatchAsync(query, cancellationToken))
        {
            yield return batch;
        }
    }

    public override async ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken)
    {
        await (request is StoreRequest.HoldHistory ? HoldGate : Task.CompletedTask);
        T result = await base.ExecuteAsync(request, cancellationToken);
        if (request is StoreRequest.HoldHistory hold)
        {
            Holds.Enqueue(hold.Duration);
        }

        await (request is StoreRequest.KeepAlive ? AfterKeepAlive(cancellationToken) : Task.CompletedTask);
        return result;
    }
}
