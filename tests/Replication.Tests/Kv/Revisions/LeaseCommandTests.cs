using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Tests.StateMachines;
using static Replication.Kv.Machine.StoreCommandKind;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

public sealed class LeaseCommandTests : IDisposable
{
    private const long Due = 4_000_000_000_000;

    private static readonly DateTimeOffset Deadline = DateTimeOffset.FromUnixTimeMilliseconds(Due);

    private readonly TestReplica _replica = new();
    private long _now;

    private StoreHead Head => (StoreHead)((IRevisionEngine)_replica.Engine).PublishedMetadata!;

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Overwrites_of_leased_keys_need_no_quota()
    {
        Start(Upgrade);
        Apply(Grant, 5000);
        Apply(Put("own", "", Hour), Put("shared", "", leaseId: 1), Put("plain", "1"));
        TxnOperation[] free =
        [
            Put("own", "", Hour), Put("shared", "", leaseId: 1), PutUntil("own", "", Deadline), Persist("own"),
            ExpireAfter("own", Hour), ExpireAfter("new", Hour), Increment("plain", 1, Hour),
        ];
        TxnOperation[] growing =
            [Put("new", ""), Put("plain", "", leaseId: 1), ExpireAt("plain", Deadline), Increment("new", 1, Hour)];

        Assert.All(free, write => Assert.False(_replica.Machine.AddsKeys(PayloadOf(write))));
        Assert.All(growing, write => Assert.True(_replica.Machine.AddsKeys(PayloadOf(free[0], write))));
        Assert.True(_replica.Machine.AddsKeys(StoreCommand.Of(Grant, 5000).ToPayload()));
        Assert.Equal((false, true, true), (Ships("own"), Ships("plain"), Ships("new")));
        TxnOperation template = Put(new string('k', 20), "", leaseId: 1);
        Apply(template);
        Assert.True(_replica.Machine.AddsKeys(PayloadOf(template.StampedAt(1))));

        bool Ships(string key) => _replica.Machine.AddsKeys(new LinkCommand(LinkStep.Apply, 0)
        {
            Payload = ShippedChange.Encode([new() { Key = TestReplica.Bytes(key), Lease = 9, LeaseTerm = -1000 }]),
        }.ToPayload());
    }

    [Fact]
    public void An_expiry_takes_effect_only_once_log_time_has_reached_the_deadline()
    {
        Start(Upgrade);
        Apply(PutUntil("a", "1", Deadline));
        long index = _replica.AppliedId.Index.Value;
        _now += Due - 2 - ((IRevisionEngine)_replica.Engine).PublishedTimestamp.UnixMilliseconds;

        Apply(Expire, 1, index);
        Assert.Equal(1, Head.Leases);
        Apply(Expire, 1, index);
        Assert.Equal(0, Head.Leases);
    }

    [Fact]
    public void A_tick_counts_once_and_never_exceeds_the_announced_step()
    {
        Start(Upgrade);
        Apply(AdvanceLeaseClock, 0, 10, 300);
        Apply(AdvanceLeaseClock, 0, 10, 5000);
        _replica.Checkpoint();
        _replica.Restart();
        Apply(AdvanceLeaseClock, 10, 4000, 200);
        Apply(AdvanceLeaseClock, 310);

        Assert.Equal(510, Head.LeaseClock);
    }

    [Fact]
    public void Before_the_upgrade_new_commands_change_nothing()
    {
        Start(Begin);
        Apply(Put("a", "", Hour));
        Apply(Persist("a"));
        Apply(PutUntil("b", "", Deadline));
        Apply(AdvanceLeaseClock, 0, 10, 300);
        Apply(AdvanceLeaseClock, 0);

        Assert.Equal((2, 5000), (Head.Revision, Head.LeaseClock));
        Assert.Equal(
            new KeyRevisions(3_600_000, 3_605_000, 2, 1),
            ((IRevisionEngine)_replica.Engine).Row(SystemTable.Leases, 1)!.Value.Revisions);
    }

    [Fact]
    public void Lease_frames_round_trip_and_damage_gives_a_format_error()
    {
        Random random = new(3);
        for (int round = 0; round < 500; round++)
        {
            long ttl = random.NextInt64(1, LeaseRow.MaxTtl);
            LeaseBalance[] balances = [new(random.NextInt64(), -ttl, random.NextInt64(ttl), round % 2 == 0)];
            using MemoryStream data = new();
            LeaseFrames.Write(data, balances);
            Assert.Equal(balances, Read(data));

            data.GetBuffer()[random.Next((int)data.Length)] = (byte)random.Next(256);
            Assert.True(Record.Exception(() => Read(data)) is null or InvalidDataException or EndOfStreamException);
        }

        static LeaseBalance[] Read(MemoryStream data)
        {
            data.Position = 0;
            return LeaseFrames.Read(data);
        }
    }

    private static byte[] PayloadOf(params TxnOperation[] operations) =>
        TransactionCodec.ToCommand(Txn(operations), new()).ToPayload();

    private void Start(StoreCommandKind kind) => Apply(kind, 77, 1, 64, 20_000, 80_000, 40_000, 20);

    private void Apply(params TxnOperation[] operations) => _replica.Apply(++_now, PayloadOf(operations));

    private void Apply(StoreCommandKind kind, params long[] numbers) =>
        _replica.Apply(++_now, StoreCommand.Of(kind, numbers).ToPayload());
}
