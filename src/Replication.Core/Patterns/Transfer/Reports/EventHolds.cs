using System.Diagnostics;

namespace Replication.Patterns.Transfer;

/// <summary>Writes the keys that hold back the events and messages of one import. Not thread-safe.</summary>
internal sealed class EventHolds
{
    // Long enough to repeat an interrupted import. If the events leave first, consumers make their effects themselves.
    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan RenewAfter = TimeSpan.FromMinutes(2);

    private readonly Dictionary<(string Store, UInt128 Id), (IKeyValueStore Store, byte[] Key)> _holds = [];
    private long? _renewedAt;

    public void Add(IKeyValueStore store, byte[] key) =>
        _holds.TryAdd((store.Name, ReportKeys.IdOf(key)), (store, key));

    /// <summary>Takes the holds, or renews them when that is due.</summary>
    public Task RenewAsync(CancellationToken stop)
    {
        if (_renewedAt is long at && Stopwatch.GetElapsedTime(at) < RenewAfter)
        {
            return Task.CompletedTask;
        }

        _renewedAt = Stopwatch.GetTimestamp();
        return WriteAsync(key => TxnOperation.Put(key, "", Ttl), stop);
    }

    public Task ReleaseAsync(CancellationToken stop) => WriteAsync(key => TxnOperation.Delete(key), stop);

    private Task WriteAsync(Func<byte[], TxnOperation> operation, CancellationToken stop) =>
        Parallel.ForEachAsync(_holds.Values, stop, async (hold, token) =>
        {
            KeyValueTransaction write = new KeyValueTransaction().Then(operation(hold.Key));
            await Import.RetryAsync(
                async () => (await hold.Store.TryCommitAsync(write, default, token).ConfigureAwait(false))
                    .EnsureCommitted(),
                token).ConfigureAwait(false);
        });
}
