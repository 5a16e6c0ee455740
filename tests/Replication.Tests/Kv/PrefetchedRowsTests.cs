using Replication.Geo.State;
using Replication.Groups.Prefetching;
using Replication.Hosting;
using Replication.Kv.EtcdMode;
using Replication.Kv.Machine;
using Replication.Kv.Prefetching;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;
using Replication.Storage.Tables;
using Replication.Tests.StateMachines;
using Replication.Tests.Storage.Engine;
using static Replication.Tests.StateMachines.TestReplica;

namespace Replication.Tests.Kv;

public sealed class PrefetchedRowsTests : IDisposable
{
    private const long Lease = 7;

    private readonly InterceptingFileSystem _files = new(new InMemoryFileSystem(), _ => { });
    private readonly TestReplica _replica;
    private readonly StoreRowSource _source;

    public PrefetchedRowsTests()
    {
        _replica = new(files: _files, engines: new(TableSizes.Tiny with { InlineBytes = 0, TableBytes = 64 << 10 }));
        _replica.Apply(1, Payload(StoreCommandKind.UpgradeToRecorded, 77, 1, 4096, 1 << 20, 0, 8 << 20, 6));
        _replica.Apply(1, Payload(StoreCommandKind.EnableEtcd));
        _replica.Apply(1, Payload(StoreCommandKind.GrantChosen, Lease, 5000));
        for (int key = 10; key < 100; key++)
        {
            EtcdPut put = new(Bytes($"{key}"), new byte[4 * key]) { Lease = key % 10 == 0 ? Lease : 0 };
            _replica.Apply(1, EtcdCodec.ToPayload(put));
        }

        _replica.Checkpoint();
        _replica.Restart();
        _source = new((LsmEngine)_replica.Engine);
    }

    public void Dispose() => _replica.Dispose();

    [Theory]
    [InlineData("batch")]
    [InlineData("merged")]
    [InlineData("transaction")]
    [InlineData("etcd")]
    [InlineData("keep-alive")]
    [InlineData("revoke")]
    public void A_prefetched_entry_is_applied_without_a_read(string kind)
    {
        byte[] payload = PayloadOf(kind);
        int reads = 0;

        Fetch(RowsOf(payload));
        _files.Reading = () => reads++;
        _replica.Apply(2, payload);

        Assert.Equal(0, reads);
        Assert.NotEqual(0, _source.DiskReads);
        Assert.NotEqual(0, _replica.Engine.UnwrittenBytes);
    }

    [Fact]
    public void A_link_names_the_keys_that_it_ships() =>
        Assert.Equal(["11", "90"], RowsOf(PayloadOf("link")).Select(row => Text(row.Key)));

    [Theory]
    [InlineData("merged")]
    [InlineData("etcd")]
    [InlineData("link")]
    public void Mutated_payloads_throw_nothing_and_change_nothing(string kind)
    {
        (Random random, string before) = (new(1), _replica.StateHash());
        for (int i = 0; i < 500; i++)
        {
            byte[] payload = PayloadOf(kind);
            payload[random.Next(payload.Length)] = (byte)random.Next(i % 2 == 0 ? 16 : 256);
            Fetch(RowsOf(i % 5 == 0 ? payload[..random.Next(payload.Length)] : payload));
        }

        Assert.Equal(before, _replica.StateHash());
    }

    [Fact]
    public void A_refused_read_or_a_closed_store_is_ignored()
    {
        _files.Reading = () => throw new StorageFailedException("Refused.", new UnauthorizedAccessException());
        Fetch(RowsOf(PayloadOf("batch")));
        _files.Reading = null;
        _replica.Apply(2, PayloadOf("batch"));
        Assert.Equal("new", _replica.Get("11"));

        _replica.Restart();
        Assert.Null(_source.Fetch(new(Bytes("75"))));
    }

    [Fact]
    public void Nothing_is_read_from_the_state_that_a_repair_has_abandoned()
    {
        TestEntry entry = Entry(_replica.AppliedId.Index.Value + 1, 2, Command(Put("11", "new")));
        _replica.Apply(entry);
        IBackgroundWork reload = _replica.Machine.CaptureInstall(KeyValueStateFiles.OwnCheckpoint);
        reload.Run();
        reload.Completed();

        Assert.False(FetchReads());
        _replica.Apply(entry);
        Assert.True(FetchReads());

        bool FetchReads()
        {
            long before = _source.DiskReads;
            Fetch([new(Bytes("75"))]);
            return _source.DiskReads > before;
        }
    }

    private static byte[] Payload(StoreCommandKind kind, params long[] numbers) =>
        StoreCommand.Of(kind, numbers).ToPayload();

    private byte[] PayloadOf(string kind) => kind switch
    {
        "batch" => Command(Put("11", "new"), Append("55", "+"), Get(KeyValueOperationKind.Delete, "90")),
        "merged" => _replica.Machine.Merger!.Merge([Command(Put("11", "new")), Command(Put("90", "new"))]),
        "transaction" => TransactionCodec.ToCommand(
            new KeyValueTransaction().If(TxnCondition.Exists("33"))
                .Then(TxnOperation.Put("11", "new", leaseId: Lease)).Then(TxnOperation.Delete("90")),
            new()).ToPayload(),
        "etcd" => EtcdCodec.ToPayload(new EtcdTransaction(
            [new(new(Bytes("33")), TxnTarget.Lease, TxnComparison.Greater, Lease)],
            [],
            [new EtcdPut(Bytes("11"), default), new EtcdRange(new(Bytes("55"))), new EtcdDelete(new(Bytes("90")))])),
        "link" => new LinkCommand(LinkStep.Apply, 0)
        {
            Payload = ShippedChange.Encode(
                [new(1, default, Bytes("11"), Bytes("new"), false), new(2, default, Bytes("90"), default, true)]),
        }.ToPayload(),
        _ => Payload(kind == "revoke" ? StoreCommandKind.Revoke : StoreCommandKind.KeepAlive, Lease),
    };

    private List<RowHint> RowsOf(byte[] payload)
    {
        List<RowHint> rows = [];
        _source.List(payload, rows);
        return rows;
    }

    private void Fetch(List<RowHint>? rows) => rows?.ForEach(row => Fetch(_source.Fetch(row)));
}
