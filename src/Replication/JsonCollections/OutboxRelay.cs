using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Kv;
using Replication.Log;
using Replication.Partitioning;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.JsonCollections;

/// <summary>Moves events from the partitions of a store to a log.</summary>
/// <remarks>Every batch starts at the oldest stored event, is appended atomically, and is deleted only afterwards. So
/// events first appear in commit order, however many relays run. A relay also notes the end of the log before it reads
/// a batch, and appends only there, so one that was paused cannot repeat old events after its successor's.</remarks>
internal sealed partial class OutboxRelay(IReplicatedLog log, ILogger? logger) : IDisposable
{
    private const int MaxBatchEvents = 1000;
    private const int AttemptsAtEnd = 3;

    // Shorter than the pause that costs a hosted relay its lock.
    private static readonly TimeSpan BatchLifetime = TimeSpan.FromSeconds(5);
    private static readonly RetrySchedule Pauses = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(10));

    private readonly KeyRange _range = OutboxRows.RangeOf(log.Name);

    // Partitions append in turn, or they would fail each other's conditions.
    private readonly SemaphoreSlim _turn = new(1);

    public void Dispose() => _turn.Dispose();

    /// <summary>Relays until canceled. The failures of one partition do not stop the others.</summary>
    public Task RunAsync(PartitionedStore store, CancellationToken stop) =>
        Task.WhenAll(store.Partitions.Select(partition => RunAsync(partition, stop)));

    private async Task RunAsync(IKeyValueStore store, CancellationToken stop)
    {
        while (true)
        {
            await RepeatAsync(store.Name, StepAsync, stop).ConfigureAwait(false);
        }

        async Task StepAsync()
        {
            await WaitForEventsAsync(store, stop).ConfigureAwait(false);
            await MoveBatchAsync(store, stop).ConfigureAwait(false);
        }
    }

    public async Task MoveBatchAsync(IKeyValueStore store, CancellationToken stop)
    {
        KeyValueItem[]? rows = null;
        await _turn.WaitAsync(stop).ConfigureAwait(false);
        try
        {
            for (int attempt = 0; rows is null && attempt < AttemptsAtEnd; attempt++)
            {
                LogInfo end = await log.GetInfoAsync(ReadConsistency.Linearizable, stop).ConfigureAwait(false);
                LogAppendCondition atEnd =
                    new() { ExpectedPosition = end.LastPosition + 1, ExpectedHistoryId = end.HistoryId };
                rows = await TryAppendAsync(store, atEnd, default, stop).ConfigureAwait(false);
            }

            rows ??= await AppendAmongOthersAsync(store, stop).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }

        if (rows is { Length: > 0 })
        {
            // Starting over would append the batch again, for as long as the store refuses writes.
            await RepeatAsync(store.Name, () => DeleteAsync(store, rows, stop), stop).ConfigureAwait(false);
        }
    }

    private static async Task DeleteAsync(IKeyValueStore store, KeyValueItem[] rows, CancellationToken stop)
    {
        try
        {
            var deletes = new KeyValueTransaction().Then(Array.ConvertAll(rows, row => TxnOperation.Delete(row.Key)));
            (await store.CommitAsync(deletes, default, stop).ConfigureAwait(false)).EnsureCommitted();
        }
        catch (ArgumentException) when (rows.Length > 1)
        {
            // The store's limits on a batch are below the defaults.
            await DeleteAsync(store, rows[..(rows.Length / 2)], stop).ConfigureAwait(false);
            await DeleteAsync(store, rows[(rows.Length / 2)..], stop).ConfigureAwait(false);
        }
    }

    [LoggerMessage(3790, LogLevel.Warning,
        "The outbox relay from store '{Store}' to log '{Log}' failed and keeps trying. No event is lost: {Reason}")]
    private static partial void Interrupted(ILogger logger, string store, string log, string reason);

    /// <summary>Repeats a step until it succeeds, and logs its failures.</summary>
    public async Task RepeatAsync(string store, Func<Task> step, CancellationToken stop)
    {
        for (long failures = 0; ; failures++)
        {
            try
            {
                stop.ThrowIfCancellationRequested();
                await step().ConfigureAwait(false);
                return;
            }
            catch (Exception error) when (error is not ObjectDisposedException)
            {
                stop.ThrowIfCancellationRequested();
                Interrupted(logger ?? NullLogger.Instance, store, log.Name, error.Message);
            }

            await Task.Delay(Pauses.DelayOf(failures), stop).ConfigureAwait(false);
        }
    }

    private async Task WaitForEventsAsync(IKeyValueStore store, CancellationToken stop)
    {
        KeyValuePage first = await store
            .ReadRangeAsync(new(_range) { Limit = 1, KeysOnly = true }, ReadConsistency.Linearizable, stop)
            .ConfigureAwait(false);
        if (first.Items.Count == 0)
        {
            ChangeQuery query = new(_range) { RequireLeader = true };
            await store.WatchAsync(query.ContinueAfter(first.Position), stop)
                .AnyAsync(batch => batch.Changes.Count > 0, stop).ConfigureAwait(false);
        }
    }

    // Other writers can move the end forever. A session that expires then keeps a paused relay's batch out instead.
    private async Task<KeyValueItem[]?> AppendAmongOthersAsync(IKeyValueStore store, CancellationToken stop)
    {
        ClientSession session = await log.OpenSessionAsync(BatchLifetime, stop).ConfigureAwait(false);
        return await TryAppendAsync(store, default, session.Next(), stop).ConfigureAwait(false);
    }

    /// <summary>Appends the oldest events, and returns their rows; null if the condition failed.</summary>
    private async Task<KeyValueItem[]?> TryAppendAsync(
        IKeyValueStore store, LogAppendCondition condition, RequestId request, CancellationToken stop)
    {
        KeyValuePage page = await store
            .ReadRangeAsync(new(_range) { Limit = MaxBatchEvents }, ReadConsistency.Linearizable, stop)
            .ConfigureAwait(false);
        List<LogMessage> records = [];
        long bytes = 0;
        foreach (KeyValueItem row in page.Items)
        {
            // A row is larger than its record.
            bytes += row.Value.Length;
            if (records.Count > 0 && bytes > LogLimits.MaxBatchBytes)
            {
                break;
            }

            records.Add(OutboxRows.Decode(row));
        }

        if (records.Count == 0)
        {
            return [];
        }

        LogAppendResult result = await log.AppendBatchAsync(records, condition, request, stop).ConfigureAwait(false);
        if (result.Outcome == WriteOutcome.ConditionFailed)
        {
            return null;
        }

        if (result.Outcome == WriteOutcome.Indeterminate)
        {
            // While a standby or voter that the durability needs is down, each attempt would store the batch again.
            await RepeatAsync(store.Name, WriteNothingAsync, stop).ConfigureAwait(false);
        }

        result.EnsureCommitted();
        return [.. page.Items.Take(records.Count)];

        async Task WriteNothingAsync() =>
            (await log.TrimAsync(before: 1, default, stop).ConfigureAwait(false)).EnsureCommitted();
    }
}
