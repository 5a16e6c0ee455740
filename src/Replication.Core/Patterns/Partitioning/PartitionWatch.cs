using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Replication.Invoking;

namespace Replication.Patterns.Partitioning;

/// <summary>Watches a range in every partition that can have its keys.</summary>
internal sealed class PartitionWatch(PartitionedStore store, ChangeQuery query)
{
    private readonly int[] _partitions = store.PartitionsOf(query.Range);

    /// <summary>Gets whether a running watch waits for a partition that is down, instead of failing.</summary>
    public bool WaitsOutOutages { get; init; }

    public async Task<PartitionedPosition> ReadEndAsync(CancellationToken cancellationToken)
    {
        ChangeBatch[] ends =
            await PartitionCalls.EachAsync(_partitions, ReadEndAsync, cancellationToken).ConfigureAwait(false);
        return _partitions.Zip(ends).Aggregate(
            PartitionedPosition.OfStore(store.Name, store.Partitions.Count),
            (position, end) => position.With(end.First, end.Second.Position));
    }

    public async IAsyncEnumerable<PartitionedChangeBatch> RunAsync(
        PartitionedPosition? after, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Every partition has a position before the first change, so one that has had none yet resumes without a gap.
        PartitionedPosition start = after ?? await ReadEndAsync(cancellationToken).ConfigureAwait(false);
        if (after is not null)
        {
            await CheckAsync(after, cancellationToken).ConfigureAwait(false);
        }

        yield return new(_partitions[0], [], start);

        PartitionedPosition position = start;
        var batches = PartitionCalls.InterleaveAsync<(int, ChangeBatch)>(
            _partitions, (index, output, stop) => FollowAsync(index, start.PositionOf(index), output, stop),
            cancellationToken);
        await foreach ((int index, ChangeBatch batch) in batches.ConfigureAwait(false))
        {
            bool hasMoved = batch.Revision != position.PositionOf(index).Revision;
            position = position.With(index, batch.Position);
            if (batch.Changes.Count > 0 || hasMoved || query.ProgressInterval is not null)
            {
                yield return new(index, batch.Changes, position) { Source = batch };
            }
        }
    }

    /// <summary>Makes sure that every partition still has the history after a position.</summary>
    public async Task CheckAsync(PartitionedPosition position, CancellationToken cancellationToken)
    {
        position.RequireOwner(store.Name, store.Partitions.Count, isLog: false);
        if (Array.Exists(_partitions, index => position.PositionOf(index).HistoryId == 0))
        {
            throw new ArgumentException(
                $"The position does not cover every partition of this range in store '{store.Name}'. Give the position "
                + "of a watch of the same range.");
        }

        await PartitionCalls.EachAsync(
            _partitions,
            (index, stop) => store.Partitions[index]
                .ReadChangesAsync(query.ContinueAfter(position.PositionOf(index)) with { MaxBytes = 1 }, stop),
            cancellationToken).ConfigureAwait(false);
    }

    private ValueTask<ChangeBatch> ReadEndAsync(int index, CancellationToken stop) =>
        store.Partitions[index].ReadChangesAsync(new(query.Range), stop);

    private async Task FollowAsync(
        int index, StorePosition start, ChannelWriter<(int, ChangeBatch)> output, CancellationToken stop)
    {
        WatchPosition position = new(query.ContinueAfter(start) with { RequireLeader = true });
        for (Backoff backoff = new(); ; await backoff.DelayAsync(stop).ConfigureAwait(false))
        {
            try
            {
                await foreach (ChangeBatch batch in
                    store.Partitions[index].WatchAsync(position.Query, stop).ConfigureAwait(false))
                {
                    // Without an interval, the caller gets the progress that moves its combined position.
                    bool isWanted = position.Advance(batch);
                    if (isWanted || query.ProgressInterval is null)
                    {
                        await output.WriteAsync((index, batch), stop).ConfigureAwait(false);
                    }
                }
            }
            catch (QuorumUnavailableException) when (WaitsOutOutages)
            {
                await Backoff.RetryAsync(() => ReadEndAsync(index, stop).AsTask(), default, stop).ConfigureAwait(false);
            }
            catch (QuorumUnavailableException)
            {
                await PartitionCalls.ProbeAsync(() => ReadEndAsync(index, stop).AsTask(), stop).ConfigureAwait(false);
            }
        }
    }
}
