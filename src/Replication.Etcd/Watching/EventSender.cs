using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Kv;
using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;

namespace Replication.Etcd.Watching;

/// <summary>Sends the events of one stream within the node's memory budget. One call at a time.</summary>
/// <remarks>A watch that waits for memory keeps its position and no events, and then reads them again.</remarks>
internal sealed class EventSender(
    EtcdStore store, WatchTurns turns, Func<WatchResponse, Task> writeAsync, EtcdCall call)
{
    private const int LargeBacklogBytes = 1 << 20;

    // Events are slices of history, which they keep alive. Small ones are copied, and larger ones pay for the rest.
    private const int MaxCopiedBytes = 64 << 10;
    private const int MaxRetainedBytes = 4 << 20;

    private readonly Queue<WatchResponse> _responses = [];

    /// <summary>Sends the next batch of a watch, and returns the revision through which it has read.</summary>
    /// <returns>Also the reason if the batch can never be sent. The watch must end then.</returns>
    public async ValueTask<(long Revision, string? Refusal)> SendAsync(ServedWatch watch, StoreHead head)
    {
        using MemoryReservation memory = new(store.Memory);
        (long revision, long wanted) = await PrepareInTurnAsync(watch, head, memory).ConfigureAwait(false);
        while (wanted > 0)
        {
            if (wanted > store.Memory.LimitBytes)
            {
                store.Logger.EtcdEventsTooLarge(revision, wanted, store.Memory.LimitBytes);
                return (revision, $"the events of revision {revision} exceed the node's memory. Read the keys again.");
            }

            await turns.WaitAsync(memory, wanted, call.Token).ConfigureAwait(false);
            (revision, wanted) = await PrepareInTurnAsync(watch, head, memory).ConfigureAwait(false);
        }

        while (_responses.Count > 0)
        {
            (watch.IsQuiet, watch.IsProgressDue) = (false, false);
            await writeAsync(_responses.Dequeue()).ConfigureAwait(false);
        }

        return (revision, null);
    }

    private async ValueTask<(long Revision, long WantedBytes)> PrepareInTurnAsync(
        ServedWatch watch, StoreHead head, MemoryReservation memory)
    {
        if (watch.Cursor.Seek(head) <= LargeBacklogBytes || memory.Bytes > LargeBacklogBytes)
        {
            return Prepare(watch, head, memory);
        }

        await turns.LargeReads.WaitAsync(call.Token).ConfigureAwait(false);
        try
        {
            return Prepare(watch, head, memory);
        }
        finally
        {
            turns.LargeReads.Release();
        }
    }

    // Queues the responses, or leaves the watch where it was and tells how much memory they need.
    private (long Revision, long WantedBytes) Prepare(ServedWatch watch, StoreHead head, MemoryReservation memory)
    {
        (IReadOnlyList<KeyValueChange> changes, long revision) = watch.Cursor.Read(head);
        ResultSize size = default;
        for (int i = 0; i < changes.Count; i++)
        {
            KeyValueChange change = changes[i];
            size += watch.Wants(change) ? SizeOf(change.Item) + SizeOf(change.Previous) : default;
        }

        bool copies = size.Bytes <= MaxCopiedBytes;
        long retained = copies ? 0 : Math.Clamp(watch.Cursor.LastReadBytes - size.Bytes, 0, MaxRetainedBytes);
        long cost = call.CostOf(size) + retained;
        if (!memory.TryResize(cost))
        {
            watch.Cursor.UndoRead();
            return (revision, cost);
        }

        if (size.Items > 0)
        {
            watch.AddResponses(_responses, changes, store.Header(revision), copies);
        }

        return (revision, 0);

        static ResultSize SizeOf(KeyValueItem? item) =>
            item is { } present ? new(TransactionRunner.SizeOf(present), 1) : default;
    }
}
