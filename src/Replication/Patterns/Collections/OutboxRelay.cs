using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Kv;
using Replication.Log;
using Replication.Partitioning;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Patterns.Collections;

/// <summary>Moves events from the partitions of a store to a log.</summary>
/// <remarks>Every batch starts at the oldest stored event, is appended atomically, and is deleted only afterwards. So
/// events first appear in commit order, however many relays run. A relay also notes the end of the log before it reads
/// a batch, and appends only there, so one that was paused cannot repeat old events after its successor's.
/// Only <see cref="HeldEvents"/> are overtaken, by the events of other items.</remarks>
internal sealed partial class OutboxRelay(IReplicatedLog log, ILogger? logger) : IDisposable
{
    private const int MaxBatchEvents = 1000;
    private const int AttemptsAtEnd = 3;

    // Shorter than the pause that costs a hosted relay its lock.
    private static readonly TimeSpan BatchLifetime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan HoldTime = TimeSpan.FromMinutes(1);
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
        HeldEvents held = new(_range);
        while (true)
        {
            await RepeatAsync(store.Name, StepAsync, stop).ConfigureAwait(false);
        }

        async Task StepAsync()
        {
            // The log's limit may have been raised, or a row deleted.
            held = held.Age >= HoldTime ? new(_range) : held;
            await WaitForEventsAsync(store, held, stop).ConfigureAwait(false);
            await MoveBatchAsync(store, held, stop).ConfigureAwait(false);
        }
    }

    public async Task MoveBatchAsync(IKeyValueStore store, HeldEvents held, CancellationToken stop)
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
                rows = await TryAppendAsync(store, held, atEnd, default, stop).ConfigureAwait(false);
            }

            rows ??= await AppendAmongOthersAsync(store, held, stop).ConfigureAwait(false);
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

    [LoggerMessage(3791, LogLevel.Error,
        "The outbox relay from store '{Store}' to log '{Log}' cannot publish key '{Key}'. It keeps the key, holds back "
        + "later events of the same item, and tries again every minute. Remove the cause, or delete the key: {Reason}")]
    private static partial void Held(ILogger logger, string store, string log, string key, string reason);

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

    private static async Task WaitForEventsAsync(IKeyValueStore store, HeldEvents held, CancellationToken stop)
    {
        KeyValuePage first = await store
            .ReadRangeAsync(new(held.Rest) { Limit = 1, KeysOnly = true }, ReadConsistency.Linearizable, stop)
            .ConfigureAwait(false);
        if (first.Items.Count > 0)
        {
            return;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        end.CancelAfter(held.Age is null ? Timeout.InfiniteTimeSpan : HoldTime);
        try
        {
            ChangeQuery query = new(held.Rest) { RequireLeader = true };
            await store.WatchAsync(query.ContinueAfter(first.Position), end.Token)
                .AnyAsync(batch => batch.Changes.Count > 0, end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested && !stop.IsCancellationRequested)
        {
            // The held events are due for another attempt.
        }
    }

    // Other writers can move the end forever. A session that expires then keeps a paused relay's batch out instead.
    private async Task<KeyValueItem[]?> AppendAmongOthersAsync(
        IKeyValueStore store, HeldEvents held, CancellationToken stop)
    {
        ClientSession session = await log.OpenSessionAsync(BatchLifetime, stop).ConfigureAwait(false);
        return await TryAppendAsync(store, held, default, session.Next(), stop).ConfigureAwait(false);
    }

    // A batch ends before an event to hold. That is passed over only once it is the oldest.
    private List<(KeyValueItem Row, LogMessage Record)> TakeBatch(string store, KeyValuePage page, HeldEvents held)
    {
        List<(KeyValueItem, LogMessage)> batch = [];
        long bytes = 0;
        foreach (KeyValueItem row in page.Items)
        {
            LogMessage? record = OutboxRows.TryDecode(row);
            string? problem = record is not { Value.Length: int size } ? "It is not an event."
                : size >= held.RefusedBytes ? $"The log refuses its {size} bytes; see ValueBytesMax."
                : null;
            bool isHeld = problem is not null || held.IsBehindHeldEvent(record!.Value);

            // A row is larger than its record.
            if (batch.Count > 0 && (isHeld || bytes + row.Value.Length > LogLimits.MaxBatchBytes))
            {
                break;
            }

            if (problem is not null)
            {
                Held(logger ?? NullLogger.Instance, store, log.Name, Encoding.UTF8.GetString(row.Key.Span), problem);
            }

            if (isHeld)
            {
                held.Hold(row, record);
                continue;
            }

            bytes += row.Value.Length;
            batch.Add((row, record!.Value));
        }

        return batch;
    }

    // Only the nodes know their size limit. They check it even for an append whose condition cannot hold.
    private async Task<bool> RefusesAsync(int bytes, CancellationToken stop)
    {
        try
        {
            LogAppendCondition never = new() { ExpectedPosition = long.MaxValue };
            await log.AppendBatchAsync([new(new byte[bytes])], never, default, stop).ConfigureAwait(false);
            return false;
        }
        catch (ArgumentException)
        {
            return true;
        }
    }

    /// <summary>Appends the oldest events, and returns their rows; null if the condition failed.</summary>
    private async Task<KeyValueItem[]?> TryAppendAsync(
        IKeyValueStore store, HeldEvents held, LogAppendCondition condition, RequestId request, CancellationToken stop)
    {
        KeyValuePage page = await store
            .ReadRangeAsync(new(held.Rest) { Limit = MaxBatchEvents }, ReadConsistency.Linearizable, stop)
            .ConfigureAwait(false);
        List<(KeyValueItem Row, LogMessage Record)> batch = TakeBatch(store.Name, page, held);
        if (batch.Count == 0)
        {
            return [];
        }

        LogAppendResult result;
        try
        {
            result = await log.AppendBatchAsync(batch.ConvertAll(each => each.Record), condition, request, stop)
                .ConfigureAwait(false);
        }
        catch (ArgumentException)
        {
            // A missing log or link gives the same error, but for any size.
            int largest = batch.Max(each => each.Record.Value.Length);
            if (!await RefusesAsync(largest, stop).ConfigureAwait(false)
                || await RefusesAsync(1, stop).ConfigureAwait(false))
            {
                throw;
            }

            held.RefusedBytes = largest;
            return [];
        }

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
        return [.. batch.Select(each => each.Row)];

        async Task WriteNothingAsync() =>
            (await log.TrimAsync(before: 1, default, stop).ConfigureAwait(false)).EnsureCommitted();
    }
}
