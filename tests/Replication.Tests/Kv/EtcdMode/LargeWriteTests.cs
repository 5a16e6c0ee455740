using System.Runtime.InteropServices;
using Replication.Kv.EtcdMode;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Kv.EtcdMode;

/// <summary>What etcd's writes may do in format 5.</summary>
[Trait("Size", "Large")]
public sealed class LargeWriteTests : IDisposable
{
    private static readonly EtcdKeys Prefix = new(TestReplica.Bytes("k"), TestReplica.Bytes("l"));
    private static readonly EtcdDelete Delete = new(Prefix);
    private static readonly EtcdRange Count = new(Prefix) { CountOnly = true };

    private readonly TestReplica _replica = new();

    public LargeWriteTests()
    {
        Apply(StoreCommandKind.Upgrade, 77, 1, 4096, 4 << 20, 0, 1 << 20, 6);
        Apply(StoreCommandKind.EnableEtcd);
    }

    private IRevisionEngine Engine => (IRevisionEngine)_replica.Engine;

    private StoreHead Head => (StoreHead)Engine.PublishedMetadata!;

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void A_transaction_checks_and_deletes_any_number_of_keys_or_fails_whole()
    {
        const int Keys = KeyValueFormat.MaxRangeKeys + 1;
        Fill(Keys, valueBytes: 0);
        long revision = Head.Revision;
        EtcdPut marker = new(TestReplica.Bytes("marker"), TestReplica.Bytes("done"));
        EtcdCondition unchanged = new(Prefix, TxnTarget.ModRevision, TxnComparison.Less, revision + 1);
        Assert.Equal(EtcdRefusal.TooLarge, Run(Delete).Refusal);
        Apply(StoreCommandKind.UpgradeToRecorded, 77, 1);

        Assert.Equal(EtcdRefusal.TooLarge, Run(Delete with { ReturnsPrevious = true }).Refusal);
        Assert.Equal(EtcdRefusal.TooLarge, Run(Count, Count, Delete).Refusal);
        Assert.Equal(EtcdRefusal.LeaseNotFound, Run(Delete, marker with { Lease = 9 }).Refusal);
        EtcdResult result = Run(new EtcdTransaction([unchanged], [Delete, Delete, Count, marker], [])).Results[0];

        Assert.Equal([Keys, 0, 0, 0], result.Results.Select(part => part.Count));
        Assert.Equal((revision + 1, revision + 2, revision + 2), (result.Revision, Head.Revision, Head.OldestChange));
        Assert.Equal((0, "done"), (Run(Count).Results[0].Count, _replica.Get("marker")));
    }

    [Fact]
    public void Only_new_values_count_against_the_size_of_a_revision()
    {
        Fill(keys: 8, valueBytes: 300_000);
        EtcdPut[] puts = [.. Enumerable.Range(0, 4).Select(key => new EtcdPut(KeyOf(key), default))];
        EtcdOperation[][] writes = [puts, [.. Enumerable.Range(4, 4).Select(key => new EtcdDelete(new(KeyOf(key))))]];
        Assert.All(writes, write => Assert.Equal(EtcdRefusal.TooLarge, Run(write).Refusal));
        Apply(StoreCommandKind.UpgradeToRecorded, 77, 1);

        Assert.Equal(EtcdRefusal.TooLarge, Run([.. puts.Select(put => put with { KeepsValue = true })]).Refusal);
        Assert.All(writes, write => Assert.Equal(EtcdRefusal.None, Run(write).Refusal));

        Assert.Equal([0, 0, 0, 0], Run(new EtcdRange(Prefix)).Results[0].Items.Select(item => item.Value.Length));
    }

    [Fact]
    public void A_running_transaction_holds_neither_deleted_ranges_nor_unread_values()
    {
        Fill(keys: 200, valueBytes: 10_000);
        _replica.Checkpoint();
        TransactionState state = new(Engine, Head);
        ListedKey[] keys = [.. state.Keys(Prefix.Range, reverse: false)];
        Assert.All(keys, key => Assert.InRange(Held(state.Get(key.Key, withValue: false)!.Value.Key), 1, 100));

        Array.ForEach(keys[..100], key => state.Set(state.Edit(key.Key)));
        state.BeginRangeDelete();
        Array.ForEach(keys[100..], key => state.DeleteNext(key));

        Assert.Equal(100, state.Changes.Length);
        Assert.InRange(state.Changes.ToArray().Sum(change => Held(change.Before!.Value.Key)), 1, 300_000);

        static int Held(ReadOnlyMemory<byte> bytes) =>
            MemoryMarshal.TryGetArray(bytes, out ArraySegment<byte> segment) ? segment.Array!.Length : 0;
    }

    private static ReadOnlyMemory<byte> KeyOf(int number) => TestReplica.Bytes($"k{number:D6}");

    private void Fill(int keys, int valueBytes)
    {
        byte[] value = new byte[valueBytes];
        foreach (int[] batch in Enumerable.Range(0, keys).Chunk(1000))
        {
            _replica.Apply(1, TestReplica.Command(Array.ConvertAll(
                batch, key => new KeyValueOperation(KeyValueOperationKind.Put, KeyOf(key)) { Value = value })));
        }
    }

    private EtcdResult Run(params EtcdOperation[] parts) =>
        EtcdResult.Read(_replica.Apply(1, EtcdCodec.ToPayload(new EtcdTransaction([], parts, []))).Body);

    private void Apply(StoreCommandKind kind, params long[] numbers) =>
        _replica.Apply(1, StoreCommand.Of(kind, numbers).ToPayload());
}
