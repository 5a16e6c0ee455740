using Replication.Groups.Resources;
using Replication.Grpc.Budgeting;

namespace Replication.Grpc.Api;

/// <summary>Sends batches of changes while their memory is reserved. A batch that does not fit is dropped, and read
/// again when there is room.</summary>
internal sealed class ChangeSender(
    IKeyValueStore store, MemoryReservation memory, Func<ChangeBatch, Task> send, CancellationToken token)
{
    /// <summary>Sends the next batch of a query, and returns its end.</summary>
    public async ValueTask<StorePosition> ReadAsync(ChangeQuery query)
    {
        using MemoryReservation held = memory;
        while (true)
        {
            ChangeBatch? batch = await store.ReadChangesAsync(query, token).ConfigureAwait(false);
            long cost = CostOf(batch);
            if (memory.TryFit(cost))
            {
                await send(batch).ConfigureAwait(false);
                return batch.Position;
            }

            (query, batch) = (Repeat(query, batch), null);
            await memory.WaitAsync(cost, timeLeft: null, token).ConfigureAwait(false);
        }
    }

    /// <summary>Sends batches until the store ends the watch.</summary>
    public async Task WatchAsync(ChangeQuery query)
    {
        using MemoryReservation held = memory;
        bool isResumed = false;
        while (await FollowAsync(query, isResumed).ConfigureAwait(false) is var (dropped, cost))
        {
            await memory.WaitAsync(cost, timeLeft: null, token).ConfigureAwait(false);
            (query, isResumed) = (query.ContinueAfter(await ReadAsync(dropped).ConfigureAwait(false)), true);
        }
    }

    // The last position that a quiet watch has sent may be compacted by now.
    private static ChangeQuery Repeat(ChangeQuery query, ChangeBatch batch) => query with
    {
        FromRevision = batch.Changes[0].Revision,
        HistoryId = batch.Position.HistoryId,
        AfterTimestamp = default,
    };

    // An open watch keeps its last batch alive, so it is closed with the one that does not fit.
    private async Task<(ChangeQuery Dropped, long Cost)?> FollowAsync(ChangeQuery query, bool skipsStart)
    {
        await foreach (ChangeBatch batch in store.WatchAsync(query, token).ConfigureAwait(false))
        {
            long cost = CostOf(batch);
            if (!memory.TryResize(cost))
            {
                return (Repeat(query, batch), cost);
            }

            if (!skipsStart || batch.Changes.Count > 0)
            {
                await send(batch).ConfigureAwait(false);
            }

            skipsStart = false;
            memory.Dispose();
        }

        return null;
    }

    // A watch cannot skip a revision, so the largest ones are sent alone.
    private long CostOf(ChangeBatch batch) => Math.Min(ResponseCosts.Of(batch), memory.Budget.LimitBytes);
}
