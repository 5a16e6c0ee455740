using System.Collections.Concurrent;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>Contends for locks, and makes fenced writes as the holder and as the previous holder.</summary>
internal sealed class LockClients
{
    private const int Locks = 3;
    private const int MeanHoldsPerCrash = 15;
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AcquireTimeout = TimeSpan.FromSeconds(6);
    private readonly ConcurrentDictionary<HistoryValue, LockHandle> _previous = [];

    public async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        HistoryValue name = HistoryValue.FromText($"lock{client.Random.Next(0, Locks)}");

        // A holder that crashes closes its own connection without a release, so its lock must expire.
        using ReplicationClient? crashing =
            client.Random.Next(0, MeanHoldsPerCrash) == 0 ? client.Targets.Connect(Ttl, Ttl / 2) : null;
        IKeyValueStore store = crashing?.KeyValueStore(client.Store.Name) ?? client.Store;
        LockHandle? held = null;
        await client.WriteAsync("acquire", name, StoreValues.Duration(Ttl), async () =>
        {
            held = await store.TryAcquireLockAsync(name.Text, AcquireTimeout, Ttl, cancellationToken)
                ?? throw new TimeoutException("The lock was not free in time.");
            return Receipt.Committed(held.FencingToken.Revision);
        });
        if (held is null)
        {
            return;
        }

        if (_previous.TryGetValue(name, out LockHandle? previous))
        {
            await WriteAsync(client, name, previous, cancellationToken);
        }

        _previous[name] = held;
        await Task.Delay(client.Random.Next(0, 100), cancellationToken);
        await WriteAsync(client, name, held, cancellationToken);
        if (crashing is null)
        {
            await client.WriteAsync("release", name, held.FencingToken.Revision, async () => await held.ReleaseAsync()
                ? Receipt.Committed(default)
                : throw new TimeoutException("The release was not confirmed."));
        }
    }

    private static Task WriteAsync(
        WorkloadClient client, HistoryValue name, LockHandle handle, CancellationToken cancellationToken) =>
        client.WriteAsync("fenced", name, handle.FencingToken.Revision, async () =>
        {
            TransactionResult result = await client.Store.TryCommitAsync(
                new KeyValueTransaction().If(handle.Guard).Then(TxnOperation.Put($"fenced/{name.Text}", handle.Key)),
                default, cancellationToken);
            bool isHeld = result.Outcome == WriteOutcome.Committed && result.Succeeded;
            return new Receipt(
                result.Outcome, HistoryValue.FromBoolean(isHeld), result.Revision, result.Reason.ToString());
        });
}
