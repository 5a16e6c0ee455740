using System.Runtime.InteropServices;
using Google.Protobuf;
using Replication.Access;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Wire;
using Replication.Kv.Shell;
using Replication.Kv.Watching;

namespace Replication.Grpc.Api;

/// <summary>Reads and sends batches for a <see cref="WatchLoop"/>, within the node's memory budget. Watches that see
/// the same batch share one event. Not thread-safe.</summary>
/// <remarks>Sharing reorders responses, so a watch may get only one between two flushes.</remarks>
internal sealed class WatchSender(BatchWriter<WatchEvent> events, ChangeEncoder encoder, MemoryReservation memory)
{
    private const int MaxSharedCost = 2 << 20;
    private const int MaxIdsPerEvent = 4096;

    private readonly Dictionary<View, Encoded> _encoded = [];
    private readonly List<WatchEvent> _pending = [];
    private long _cost;

    public bool IsFull => _cost > MaxSharedCost;

    /// <summary>Gets or sets the time of the loop's round.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>Sends the starting position. Returns what the watch must wait for before its next batch.</summary>
    public Task Start(LocalWatch watch) => Add(watch, Encode(watch, watch.Source!.Started));

    /// <summary>Sends the next changes, or progress if it is due. The watch must have credit.</summary>
    /// <returns>What the watch must wait for before its next batch.</returns>
    public Task SendNext(LocalWatch watch)
    {
        // A watch cannot skip a revision, so the largest ones take the whole budget.
        ResultSize size = watch.Source!.Peek();
        long cost = Math.Min(ResponseCosts.OfChanges(size.Bytes, size.Items), memory.Budget.LimitBytes);
        bool mayShare = !watch.HasReserved && cost <= MaxSharedCost;
        if (!mayShare || (_cost + cost > memory.Bytes && !memory.TryResize(_cost + cost)))
        {
            watch.HasReserved = !watch.Output.Memory.TryFit(cost);
            return watch.HasReserved
                ? watch.Output.Memory.WaitAsync(cost, timeLeft: null, watch.Output.Canceled)
                : SendAlone(watch, watch.Visible(Take(watch).ToChangeBatch()));
        }

        WatchBatch batch = Take(watch);
        View view = new(watch.Store, batch.Key, watch.Filter);
        if (!_encoded.TryGetValue(view, out Encoded? encoded))
        {
            _encoded[view] = encoded = Encode(watch, watch.Visible(batch.ToChangeBatch()));
            _cost += cost;
        }

        return encoded.HasChanges || watch.IsProgressDue ? Add(watch, encoded) : Task.CompletedTask;
    }

    /// <summary>Tells watches that they have received all their changes up to a position.</summary>
    public void Mark(IEnumerable<LocalWatch> watches, StorePosition position)
    {
        foreach (LocalWatch[] some in watches.Chunk(MaxIdsPerEvent))
        {
            ChangesResponse progress = new() { Header = new ResponseHeader().At(position) };
            _pending.Add(new() { Mark = progress.ToByteString(), Ids = { some.Select(watch => watch.Output.Id) } });
            Array.ForEach(some, watch => watch.Revision = position.Revision);
        }
    }

    public async ValueTask FlushAsync()
    {
        _encoded.Clear();
        if (_pending.Count > 0)
        {
            events.Add(CollectionsMarshal.AsSpan(_pending), isLone: true);
            _pending.Clear();
            await events.WhenWritten().ConfigureAwait(false);
        }

        _cost = 0;
        memory.Dispose();
    }

    // The check follows the read, so a change is never judged by a policy older than itself.
    private static WatchBatch Take(LocalWatch watch)
    {
        WatchBatch batch = watch.Source!.Take();
        watch.Authorize();
        return batch;
    }

    private static async Task SendEachAsync(WatchOutput output, IEnumerable<ByteString> responses)
    {
        using MemoryReservation held = output.Memory;
        foreach (ByteString response in responses)
        {
            await output.SendAsync(new() { Response = response }).ConfigureAwait(false);
        }
    }

    private Task SendAlone(LocalWatch watch, ChangeBatch batch)
    {
        if (batch.Changes.Count == 0 && !watch.IsProgressDue)
        {
            watch.Output.Memory.Dispose();
            return Task.CompletedTask;
        }

        (watch.Revision, watch.SentAt, watch.IsProgressDue) = (batch.Revision, Now, false);
        return SendEachAsync(watch.Output, encoder.Encode(watch.Request, batch, watch.Filter));
    }

    private Task Add(LocalWatch watch, Encoded encoded)
    {
        (watch.Revision, watch.SentAt, watch.IsProgressDue) = (encoded.Revision, Now, false);
        if (encoded.Responses is not [ByteString response])
        {
            return SendEachAsync(watch.Output, encoded.Responses);
        }

        WatchEvent? next = watch.Output.HasWindow ? encoded.Shared : null;
        if (next is null or { Ids.Count: MaxIdsPerEvent })
        {
            _pending.Add(next = new() { Response = response });
            encoded.Shared = watch.Output.HasWindow ? next : encoded.Shared;
        }

        watch.Output.Charge(next);
        return Task.CompletedTask;
    }

    private Encoded Encode(LocalWatch watch, ChangeBatch batch) =>
        new([.. encoder.Encode(watch.Request, batch, watch.Filter)], batch.Revision, batch.Changes.Count > 0);

    private readonly record struct View(KeyValueStore Store, WatchBatchKey Batch, StoreRights? Filter);

    private sealed record Encoded(ByteString[] Responses, long Revision, bool HasChanges)
    {
        public WatchEvent? Shared { get; set; }
    }
}
