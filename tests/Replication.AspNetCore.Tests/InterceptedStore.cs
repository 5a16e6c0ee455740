using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Primitives;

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

    public override async ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken)
    {
        await HoldGate;
        await base.HoldHistoryAsync(holdId, revision, duration, cancellationToken);
        Holds.Enqueue(duration);
    }

    public override async ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken)
    {
        LeaseInfo? lease = await base.KeepAliveAsync(leaseId, cancellationToken);
        await AfterKeepAlive(cancellationToken);
        return lease;
    }
}
