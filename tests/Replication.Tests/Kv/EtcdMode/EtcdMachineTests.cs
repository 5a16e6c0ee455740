using Replication.Hosting;
using Replication.Kv.EtcdMode;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Tests.StateMachines;
using Replication.Tests.Storage.Engine;
using static Replication.Kv.Machine.StoreCommandKind;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.EtcdMode;

[Trait("Size", "Large")]
public sealed class EtcdMachineTests : IDisposable
{
    private static readonly long[] Limits = [1 << 20, 1 << 20, 1 << 20, 6];
    private static readonly EtcdKeys Everything = new(new byte[1], new byte[1]);

    private readonly TestReplica _replica = new();
    private long _now;

    private StoreHead Head => HeadOf(_replica);

    public void Dispose() => _replica.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Replicas_match_the_model_whatever_they_cache_and_announce_every_disk_read(int seed)
    {
        (int reads, int inline) = (0, 0);
        using TestReplica cold = new(
            files: new InterceptingFileSystem(new InMemoryFileSystem(), _ => { }) { Reading = () => reads++ },
            engines: new(TableSizes.Tiny with { InlineBytes = 0, TableBytes = 64 << 10 }));
        EtcdModel model = new(new Random(seed));
        Start();
        Apply(seed == 1 ? Upgrade : UpgradeToRecorded, 77, 1);
        Apply(GrantChosen, 1, 5000);
        Apply(GrantChosen, 2, 5000);
        _replica.SendTo(cold);
        cold.Install();
        for (int step = 1; step <= 1500; step++)
        {
            (EtcdOperation request, string expected) = model.Next(isLogged: true);
            byte[] payload = EtcdCodec.ToPayload(request);
            (int before, bool mayRead) = (reads, cold.Machine.ReadsDisk(payload));

            Assert.Equal(expected, EtcdModel.Describe(Apply(request)));
            Assert.Equal(expected, EtcdModel.Describe(EtcdResult.Read(cold.Apply(_now, payload).Body)));
            Assert.True(mayRead || reads == before, $"Step {step} read the disk: {request}");
            inline += mayRead ? 0 : 1;
            if (step % 50 == 0)
            {
                cold.Checkpoint();
                cold.Restart();
            }
        }

        Assert.Equal(Head.Encode(), HeadOf(cold).Encode());
        Assert.InRange(inline, 100, 1400);
        Assert.NotEqual(0, reads);
    }

    [Fact]
    public void Damaged_and_deeply_nested_commands_do_not_crash_a_replica()
    {
        Random random = new(3);
        EtcdModel model = new(random, maxBytes: 4);
        Start();
        for (int step = 0; step < 2000; step++)
        {
            byte[] payload = EtcdCodec.ToPayload(model.Draw(0));
            int at = random.Next(CommandEnvelope.Plain.Length + 2, payload.Length);
            payload[at] = (byte)random.Next(step % 2 == 0 ? 6 : 256);
            if (_replica.Machine.CanApply(payload))
            {
                _ = (_replica.Machine.AddsKeys(payload), _replica.Machine.ReadsDisk(payload));
                _replica.Apply(++_now, payload);
            }
        }

        Assert.InRange(Head.Revision, 100, 1500);
        Assert.Null(EtcdCodec.TryRead(Enumerable.Repeat<byte[]>([4, 0, 1], 100_000).SelectMany(b => b).ToArray()));
    }

    [Fact]
    public void The_new_commands_change_nothing_before_the_gate_and_the_mode()
    {
        Apply(Begin, [77, 1, 1024, .. Limits]);
        Assert.Equal(StoreError.UpgradePending, Apply(EnableEtcd).Error);
        Apply(Upgrade, 77, 1);
        byte[] before = Head.Encode();

        _replica.Apply(++_now, EtcdCodec.ToPayload(Put("a")));
        _replica.Apply(++_now, StoreCommand.Of(GrantChosen, 7, 5000).ToPayload());
        _replica.Apply(++_now, StoreCommand.Of(EtcdCompact, 1).ToPayload());

        Assert.Equal(before, Head.Encode());
        Assert.Equal(1, Apply(Grant, 5000).Number);
    }

    [Fact]
    public void The_counter_skips_small_and_chosen_lease_ids()
    {
        Start();
        long first = Apply(Grant, 5000).Number;
        Assert.Equal((1 << 30, 0), (first, Apply(GrantChosen, first, 5000).Number));
        Apply(GrantChosen, first + 1, 5000);
        Apply(GrantChosen, first + 3, 5000);

        Assert.Equal(first + 2, Apply(Grant, 5000).Number);
        KeyValueTransaction puts = Txn(TxnOperation.Put("a", "", Hour), TxnOperation.Put("b", "", Hour));
        _replica.Apply(++_now, TransactionCodec.ToCommand(puts, new()).ToPayload());

        Assert.Equal([first + 4, first + 5], Apply(new EtcdRange(Everything)).Items.Select(item => item.LeaseId));
        Assert.Equal(StoreError.TooManyLeases, Apply(GrantChosen, 9, 5000).Error);
        Assert.Equal(EtcdRefusal.LeaseNotFound, Apply(Put("c") with { Lease = first + 4 }).Refusal);
    }

    [Fact]
    public void History_does_not_age_and_compaction_waits_for_holds()
    {
        Start();
        Array.ForEach(["a", "b", "c", "d"], key => Apply(Put(key)));
        _now += 1_000_000;
        Apply(Retain, [1000, .. Limits]);
        Assert.Equal((5, 1), (Head.Revision, Head.OldestRevision));
        Apply(Hold, 9, 2, 500);

        long[] revisions = [-1, 0, 0, 1, 4, 4, 3, 6];
        Assert.Equal(
            "Compacted None Compacted None None Compacted Compacted FutureRevision",
            string.Join(' ', revisions.Select(revision => Apply(EtcdCompact, revision).Error)));
        Assert.Equal((2, 4), (Head.OldestRevision, Head.OldestEtcdRevision));
        Apply(Hold, 9, 3, 500);
        Assert.Equal(3, Head.OldestRevision);
        _now += 1000;
        Apply(Retain, [1000, .. Limits]);
        Assert.Equal((4, 3), (Head.OldestRevision, Head.Start.Revision));
    }

    [Fact]
    public void A_write_beyond_a_limit_fails_whole_and_only_puts_need_space()
    {
        Start();
        Array.ForEach(["a", "b", "c", "d"], key => Apply(Put(key) with { Value = new byte[900_000] }));
        EtcdOperation[] large = [new EtcdDelete(Everything), new EtcdRange(Everything)];

        Assert.All(large, part =>
            Assert.Equal(EtcdRefusal.TooLarge, Apply(new EtcdTransaction([], [Put("e"), part], [])).Refusal));
        Assert.Equal(5, Head.Revision);
        Assert.Equal((false, false), Costs(large[0]));
        Assert.Equal((true, false), Costs(Put("a")));
        Assert.Equal((true, true), Costs(new EtcdTransaction([], [], [Put("e")])));

        (bool, bool) Costs(EtcdOperation request) => (
            _replica.Machine.AddsData(EtcdCodec.ToPayload(request)),
            _replica.Machine.AddsKeys(EtcdCodec.ToPayload(request)));
    }

    [Fact]
    public void A_write_loads_a_bounded_amount_of_values_and_none_that_it_filters_out()
    {
        Start();
        EtcdPut large = Put("a") with { Value = new byte[1_000_000] };
        Apply(large);
        EtcdCondition differs = new(Everything, TxnTarget.Value, TxnComparison.NotEqual, 0);
        EtcdTransaction compare = new([differs], [], []);
        EtcdOperation[] loading =
        [
            compare, compare with { Conditions = [differs with { Keys = new(large.Key) }] },
            new EtcdRange(Everything) { SortBy = EtcdSortTarget.Value, KeysOnly = true },
        ];

        Assert.All(loading, part => Assert.Equal(EtcdRefusal.TooLarge, Repeat(part, 68)));
        Assert.Equal(2, Head.Revision);
        Assert.All(loading, part => Assert.Equal(EtcdRefusal.None, Repeat(part, 67)));
        Assert.Equal(EtcdRefusal.None, Repeat(new EtcdRange(Everything) { Modified = new(3, 0) }, 100));

        EtcdRefusal Repeat(EtcdOperation part, int count) =>
            Apply(new EtcdTransaction([], [Put("b"), .. Enumerable.Repeat(part, count)], [])).Refusal;
    }

    [Fact]
    public void A_transaction_with_many_parts_is_applied_by_the_worker()
    {
        Start();
        EtcdTransaction few = new([], [.. Enumerable.Repeat(new EtcdDelete(new(new byte[1])), 30)], []);
        EtcdTransaction many = new([], [], [.. Enumerable.Repeat(few, 30)]);

        Assert.False(_replica.Machine.ReadsDisk(EtcdCodec.ToPayload(few)));
        Assert.True(_replica.Machine.ReadsDisk(EtcdCodec.ToPayload(many)));
    }

    [Fact]
    public void An_empty_revision_follows_one_that_is_too_large_to_keep()
    {
        Start();
        Apply(GrantChosen, 7, 5000);
        Array.ForEach(["a", "b"], key => Apply(Put(key) with { Value = new byte[600_000], Lease = 7 }));

        CommandResult revoked = _replica.Apply(++_now, StoreCommand.Of(Revoke, 7).ToPayload());

        Assert.Equal((4, 5, 5), (StoreResult.PositionOf(revoked, 0).Revision, Head.Revision, Head.OldestChange));
        Apply(Retain, [1000, .. Limits]);
        Assert.Equal((5, 5), (Head.Revision, Head.OldestChange));

        // The limit of the whole history can also discard the newest revision.
        Apply(Put("c") with { Value = new byte[600_000] });
        Apply(Retain, [1000, 64 << 10, .. Limits[1..]]);
        Assert.Equal((7, 7), (Head.Revision, Head.OldestChange));
    }

    [Fact]
    public void Commands_results_and_the_head_keep_their_bytes()
    {
        Start();
        EtcdRange range = new(Everything)
        {
            Revision = -1,
            Limit = 9,
            SortBy = EtcdSortTarget.ModRevision,
            Order = EtcdSortOrder.Descending,
            KeysOnly = true,
            Modified = new(1, 20),
            Created = new(2, 30),
        };
        EtcdTransaction transaction = new(
            [new(Everything, TxnTarget.Lease, TxnComparison.Less, 8, new byte[] { 5 })],
            [Put("a") with { KeepsLease = true, ReturnsPrevious = true }, new EtcdTransaction([], [range], [])],
            [new EtcdDelete(Everything) { ReturnsPrevious = true }, Put("b") with { KeepsValue = true }]);
        byte[][] commands =
        [
            StoreCommand.Of(EnableEtcd).ToPayload(), StoreCommand.Of(GrantChosen, 7, 5000).ToPayload(),
            EtcdCodec.ToPayload(Put("a") with { Lease = 7 }), EtcdCodec.ToPayload(transaction),
            StoreCommand.Of(EtcdCompact, 2).ToPayload(),
        ];
        byte[][] results = Array.ConvertAll(commands, command => _replica.Apply(++_now, command).Body.ToArray());
        StoreHead head = new() { ChunkBytes = 16, IsUpgraded = true, IsEtcd = true, CompactedRevision = 2 };
        byte[][] all = [.. commands, .. results, head.Encode(), Head.SettingsAt(3)!];

        GoldenFile.AssertEqual("Kv/EtcdMode", "etcd-mode.golden.txt", all.Select(bytes => Convert.ToHexString(bytes)));
        Assert.True(StoreHead.Decode(head.Encode()) is { IsEtcd: true, CompactedRevision: 2 });
    }

    private static StoreHead HeadOf(TestReplica replica) =>
        (StoreHead)((IRevisionEngine)replica.Engine).PublishedMetadata!;

    private static EtcdPut Put(string key) => new(TestReplica.Bytes(key), TestReplica.Bytes("v"));

    private void Start()
    {
        Apply(Upgrade, [77, 1, 1024, .. Limits]);
        Apply(EnableEtcd);
    }

    private EtcdResult Apply(EtcdOperation request) =>
        EtcdResult.Read(_replica.Apply(++_now, EtcdCodec.ToPayload(request)).Body);

    private (StoreError Error, long Number) Apply(StoreCommandKind kind, params long[] numbers) =>
        StoreResult.Read(_replica.Apply(++_now, StoreCommand.Of(kind, numbers).ToPayload()));
}
