using System.Collections.Concurrent;
using Harness.Workloads;
using Replication;
using Replication.Testing.Checkers;
using static Harness.Workloads.Keys;

namespace Harness.Moves;

/// <summary>Keys of a partitioned store. A write's position is its revision in the key's partition.</summary>
internal sealed class PartitionedRegisters(string name) : IRegisters
{
    private readonly ConcurrentDictionary<WorkloadClient, PartitionedStore> _stores = [];

    public async Task<PartitionedStore> OpenAsync(WorkloadClient client, CancellationToken token) =>
        _stores.GetValueOrDefault(client)
        ?? _stores.GetOrAdd(client, await client.Connection.OpenPartitionedStoreAsync(name, token));

    public async Task<Answer> ReadAsync(WorkloadClient client, string key, CancellationToken cancellationToken)
    {
        PartitionedStore store = await OpenAsync(client, cancellationToken);
        KeyValueReadResult result = await store.GetAsync(key, ReadConsistency.Linearizable, cancellationToken);
        return Answer.Of(result, result.Found ? Number(result.Value) : HistoryValue.Null);
    }

    public async Task<Receipt> WriteAsync(
        WorkloadClient client, string key, long value, CancellationToken cancellationToken)
    {
        PartitionedStore store = await OpenAsync(client, cancellationToken);
        return ReceiptOf(await store.TryPutAsync(Bytes(key), Bytes(value), cancellationToken), value);
    }

    public async Task<Receipt> CompareAndSetAsync(
        WorkloadClient client, string key, HistoryValue expected, long value, CancellationToken cancellationToken)
    {
        PartitionedStore store = await OpenAsync(client, cancellationToken);
        ReadOnlyMemory<byte>? before = expected.IsNull ? default(ReadOnlyMemory<byte>?) : Bytes(expected.Number);
        return ReceiptOf(
            await store.TryCompareAndSetAsync(Bytes(key), before, Bytes(value), cancellationToken),
            HistoryValue.FromList(expected, value));
    }

    private static Receipt ReceiptOf(KeyValueWriteResult result, HistoryValue argument) => new(
        result.Outcome, result.Outcome == WriteOutcome.Committed ? argument : HistoryValue.FromBoolean(false),
        result.Position.Revision, result.Reason.ToString());
}
