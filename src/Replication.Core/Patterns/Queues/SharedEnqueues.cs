using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Replication.Patterns.Queues;

/// <summary>Lets concurrent enqueues without an id share commits. They have no conditions, so none can fail another.
/// A caller waits only while other commits of the same handle are under way. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never gets a wait handle.")]
internal sealed class SharedEnqueues
{
    private const int MaxCommits = 2;
    private const int MaxMessages = 100;
    private const int MaxMessageBytes = 8 << 10;

    private static readonly ConditionalWeakTable<IKeyValueStore, SharedEnqueues> Handles = [];

    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _commits = new(MaxCommits);
    private Batch? _open;

    /// <summary>Commits the writes of one message.</summary>
    public static async Task CommitAsync(IKeyValueStore partition, TxnOperation[] writes, CancellationToken token)
    {
        // A session or a decorator may depend on the caller's context.
        if (partition.Traits is { Sessions: [], Decorators: [] } && writes[0].Value.Length <= MaxMessageBytes)
        {
            token.ThrowIfCancellationRequested();
            Batch batch = Handles.GetOrCreateValue(partition).Join(partition, writes);
            try
            {
                await (await batch.Sent.Task.ConfigureAwait(false)).WaitAsync(token).ConfigureAwait(false);
                return;
            }
            catch (ArgumentException) when (batch.Messages > 1)
            {
                // The store's limits are below the defaults. Nothing was written.
            }
        }

        await StoreClock.Of(partition).CommitAsync(partition, new KeyValueTransaction().Then(writes), token)
            .ConfigureAwait(false);
    }

    private Batch Join(IKeyValueStore partition, TxnOperation[] writes)
    {
        Batch batch;
        bool isFirst;
        lock (_gate)
        {
            batch = _open is { Messages: < MaxMessages } ? _open : _open = new();
            batch.Transaction.Then(writes);
            isFirst = ++batch.Messages == 1;
        }

        if (isFirst)
        {
            batch.Sent.SetResult(SendAsync(partition, batch));
        }

        return batch;
    }

    // No caller's token ends it, because the others still wait. The store's own timeout does.
    private async Task SendAsync(IKeyValueStore partition, Batch batch)
    {
        await _commits.WaitAsync().ConfigureAwait(false);
        try
        {
            lock (_gate)
            {
                _open = _open == batch ? null : _open;
            }

            await StoreClock.Of(partition).CommitAsync(partition, batch.Transaction, default).ConfigureAwait(false);
        }
        finally
        {
            _commits.Release();
        }
    }

    private sealed class Batch
    {
        public KeyValueTransaction Transaction { get; } = new();

        public int Messages { get; set; }

        /// <summary>Gets the commit, which the first caller starts outside the lock.</summary>
        public TaskCompletionSource<Task> Sent { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
