using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Groups.Shell;
using Replication.Kv.Watching;

namespace Replication.Etcd.Watching;

/// <summary>Sends the events of one stream within the node's memory budget. One call at a time.</summary>
/// <remarks>Events are read only after their memory is reserved.</remarks>
internal sealed class EventSender(
    EtcdStore store, WatchTurns turns, Func<WatchResponse, Task> writeAsync, EtcdCall call)
{
    private readonly Queue<WatchResponse> _responses = [];

    /// <summary>Sends the next batch of a watch, and returns the revision through which it has read.</summary>
    /// <returns>Also the reason if the batch can never be sent. The watch must end then.</returns>
    public async ValueTask<(long Revision, string? Refusal)> SendAsync(ServedWatch watch)
    {
        long cost = call.CostOf(watch.Source.Peek(out long revision));
        if (cost > store.Memory.LimitBytes && watch.WantsAll)
        {
            return Refuse(revision, cost);
        }

        using MemoryReservation memory = new(store.Memory);
        long reserved = Math.Min(cost, store.Memory.LimitBytes);
        if (!memory.TryResize(reserved))
        {
            await turns.WaitAsync(memory, reserved, call.Token).ConfigureAwait(false);
        }

        await StepLoop.LeaveAsync();
        watch.Authorize(call);
        WatchBatch batch = watch.Source.Take();

        // A filter may drop enough for the rest to fit.
        if (cost > reserved && call.CostOf(watch.SizeOf(batch.Events)) > reserved)
        {
            return Refuse(revision, cost);
        }

        revision = batch.Position.Revision;
        watch.AddResponses(_responses, batch.Events, store.Header(revision));
        while (_responses.Count > 0)
        {
            (watch.IsQuiet, watch.IsProgressDue) = (false, false);
            await writeAsync(_responses.Dequeue()).ConfigureAwait(false);
        }

        return (revision, null);
    }

    private (long Revision, string Refusal) Refuse(long revision, long cost)
    {
        store.Logger.EtcdEventsTooLarge(revision, cost, store.Memory.LimitBytes);
        return (revision, $"the events of revision {revision} exceed the node's memory. Read the keys again.");
    }
}
