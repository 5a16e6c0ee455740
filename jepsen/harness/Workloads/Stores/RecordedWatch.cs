using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>One call of <c>WatchAsync</c>. Any resumption is the product's own.</summary>
internal sealed class RecordedWatch : IAsyncDisposable
{
    private static readonly TimeSpan BatchTimeout = TimeSpan.FromSeconds(5);
    private readonly CancellationTokenSource _stop = new();
    private readonly long _id;
    private readonly ChangeQuery _query;
    private readonly IAsyncEnumerator<ChangeBatch> _batches;
    private Task<bool>? _next;

    public RecordedWatch(long id, WorkloadClient client, ChangeQuery query) =>
        (_id, _query, _batches) = (id, query, client.Store.WatchAsync(query, _stop.Token).GetAsyncEnumerator());

    /// <summary>Gets the revision of the last batch; null before the first.</summary>
    public long? Revision { get; private set; }

    /// <summary>Records the next batch. Returns false on a timeout, or if the watch could not start.</summary>
    /// <exception cref="InvalidDataException">The watch ended after it had started.</exception>
    public async Task<bool> ReadAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        await client.ReadAsync("watch", _id, async () =>
        {
            try
            {
                _next ??= _batches.MoveNextAsync().AsTask();
                ChangeBatch batch = await _next.WaitAsync(BatchTimeout, cancellationToken)
                    ? _batches.Current
                    : throw new InvalidDataException($"Watch {_id} ended without an error.");
                (_next, Revision) = (null, batch.Revision);
                return new Answer(StoreValues.Result(batch), batch.Node.Value);
            }
            catch (ReplicationException e) when (Revision is not null)
            {
                throw new InvalidDataException($"Watch {_id} did not resume after revision {Revision}: {e.Message}", e);
            }
        }, StoreValues.Query(_query));
        return _next is null;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await (_next ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _batches.DisposeAsync();
        _stop.Dispose();
    }
}
