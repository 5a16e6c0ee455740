using Replication.Kv;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Transactions;

public sealed class TransactionCodecTests
{
    [Fact]
    public void Every_part_counts_towards_the_limits()
    {
        KeyValueTransaction transaction = Txn(Put("key", "value"))
            .If(TxnCondition.Value("k", TxnComparison.Equal, "vv"))
            .Else(DeleteRange(KeyRange.Prefix("ab"u8.ToArray())));
        const int Bytes = (4 * 32) + 8 + 3 + 4;
        KeyValueLimits exact = new() { BatchOperationsMax = 3, BatchBytesMax = Bytes, ValueBytesMax = 5 };

        Assert.Equal(Bytes, TransactionChecks.Check(transaction, exact));
        AssertInvalid(transaction, new() { BatchOperationsMax = 2 });
        AssertInvalid(transaction, new() { BatchBytesMax = Bytes - 1 });
        AssertInvalid(transaction, new() { ValueBytesMax = 4 });
    }

    [Fact]
    public void Meaningless_transactions_are_invalid()
    {
        AssertValid(new() { AllowsEmpty = true });
        AssertInvalid(Txn());
        AssertInvalid(Txn(Put("k", "", Hour, leaseId: 1)));
        AssertInvalid(Txn(PutUntil("k", "", DateTimeOffset.UnixEpoch)));
        AssertInvalid(Txn().If(TxnCondition.Lease("k", (TxnComparison)4, 0)));
        AssertInvalid(Txn().If(new TxnCondition((TxnTarget)5, "k", TxnComparison.Equal, 0, "")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Leases_and_stamps_must_stay_in_their_partition(int count)
    {
        int index = count - 1;
        KeyValueLimits limits = new KeyValueLimits().For(new("store", index, count));
        byte[] key = KeyOwnership.AnyKey(new byte[20], limits.Partition);
        Action<KeyValueTransaction, KeyValueLimits> assertCrossing = count == 1 ? AssertValid : AssertInvalid;

        AssertValid(Txn(Put(key, "", leaseId: 3), Put(key, ""), Increment(key)), limits);
        assertCrossing(Txn(Put(key, "", leaseId: 2)), limits);
        assertCrossing(Txn(Put(key, "").StampedAt(1)), limits);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(0)]
    [InlineData(4)]
    public void A_stamp_must_fit_its_key(int offset)
    {
        Assert.Throws<ArgumentException>(() => Put(new byte[20], "").StampedAt(offset));
        Assert.Equal(0, KeyStamp.OffsetOf(new(TxnOperationKind.Put, new byte[20]) { Delta = offset }));
    }

    [Fact]
    public void A_command_tells_whether_it_has_ranges_or_needs_the_upgrade()
    {
        StoreCommand range = TransactionCodec.ToCommand(Txn(Get("k")).Else(GetRange(AllKeys)), new());
        StoreCommand expiry = TransactionCodec.ToCommand(Txn(Get("k")).Else(Persist("k")), new());

        Assert.Equal((true, false), (range.HasRanges, range.SetsExpiry));
        Assert.Equal((false, true), (expiry.HasRanges, expiry.SetsExpiry));
    }

    [Fact]
    public void The_longest_time_to_live_is_not_read_as_a_deadline()
    {
        TimeSpan year = TimeSpan.FromDays(365);

        TxnOperation put = TransactionCodec.TryRead(Encode(Put("k", "", year)))!.ThenOperations[0];

        Assert.Equal(year, put.Ttl);
        Assert.Null(put.ExpiresAt);
    }

    [Fact]
    public void Trailing_bytes_and_keys_of_impossible_sizes_are_malformed()
    {
        byte[] valid = Encode(Get("k"));
        int keyAt = Array.IndexOf(valid, (byte)'k');
        byte[] trailing = [.. valid, 0];
        byte[] emptyKey = [.. valid[..(keyAt - 1)], 0, .. valid[(keyAt + 1)..]];

        Assert.Null(TransactionCodec.TryRead(trailing));
        Assert.Null(TransactionCodec.TryRead(emptyKey));
        Assert.NotNull(TransactionCodec.TryRead(Encode(Get(new byte[KeyValueFormat.KeyBytesMax]))));
        Assert.Null(TransactionCodec.TryRead(Encode(Get(new byte[KeyValueFormat.KeyBytesMax + 1]))));
    }

    private static byte[] Encode(TxnOperation operation) =>
        TransactionCodec.ToCommand(Txn(operation), new() { KeyBytesMax = int.MaxValue }).Body.ToArray();

    private static void AssertValid(KeyValueTransaction transaction, KeyValueLimits? limits = null) =>
        Assert.NotNull(TransactionCodec.TryRead(TransactionCodec.ToCommand(transaction, limits ?? new()).Body));

    private static void AssertInvalid(KeyValueTransaction transaction, KeyValueLimits? limits = null) =>
        Assert.ThrowsAny<ArgumentException>(() => TransactionChecks.Check(transaction, limits ?? new()));
}
