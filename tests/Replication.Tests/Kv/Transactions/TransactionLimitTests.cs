using Replication.Kv.History;
using Replication.Kv.Machine;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Transactions;

/// <summary>Replicas of different releases must refuse the same transactions, so each limit is exact.</summary>
public sealed class TransactionLimitTests
{
    private const StoreError TooLarge = StoreError.TransactionTooLarge;

    [Fact]
    public void History_counts_the_last_write_of_each_key()
    {
        using TransactionStore store = new(entryBytes: ChangeRecord.SizeOf(1, 100, null));

        store.AssertRefused(TooLarge, Put("a", new byte[101]));
        store.Run(Put("a", new byte[100]), Put("a", new byte[100]));
    }

    [Fact]
    public void A_range_delete_stops_at_the_history_limit_only_if_it_has_a_limit_and_made_progress()
    {
        using TransactionStore sample = new();
        sample.Run(Put("a", ""));
        int deleteBytes = ChangeRecord.SizeOf(1, 0, sample.Engine.Find(default, "a"u8));
        using TransactionStore store = new(entryBytes: 2 * deleteBytes);
        store.Run(Put("a", ""), Put("b", ""));
        store.Run(Put("c", ""));

        store.AssertRefused(TooLarge, DeleteRange(KeyRange.All));
        store.AssertRefused(TooLarge, Delete("a"), Delete("b"), DeleteRange(KeyRange.All, 10));
        Assert.Equal((2, true), PageOf(store.Run(DeleteRange(KeyRange.All, 10))));
    }

    [Fact]
    public void A_full_result_ends_a_page_but_never_gives_an_empty_one()
    {
        using TransactionStore store = new();
        byte[] third = new byte[(KeyValueFormat.ResultBytesMax / 3) - KeyValuePage.ItemOverheadBytes - 1];
        store.Run(Put("a", third), Put("b", ""));

        Assert.Equal((1, true), PageOf(store.Run(Get("a"), Get("a"), GetRange(AllKeys))));
        store.AssertRefused(TooLarge, Get("a"), Get("a"), Get("a"), Get("b"));
        store.AssertRefused(TooLarge, Get("a"), Get("a"), Get("a"), GetRange(AllKeys));
        store.Run(Put("b", third));
        Assert.Equal((2, false), PageOf(store.Run(Get("a"), GetRange(AllKeys))));
    }

    [Fact]
    public void Range_operations_share_the_limit_of_visited_keys()
    {
        const int Keys = 500;
        using TransactionStore store = new();
        store.Run([.. Enumerable.Range(0, Keys).Select(key => Put($"{key}", ""))]);
        TxnOperation[] counts =
            [.. Enumerable.Repeat(GetRange(AllKeys with { CountOnly = true }), KeyValueFormat.MaxRangeKeys / Keys)];
        TxnOperation one = GetRange(new(KeyRange.Key("0"u8.ToArray())));

        Assert.Equal(Keys, store.Run(counts).Count);
        store.AssertRefused(TooLarge, [.. counts, one]);
        Assert.Equal((Keys - 1, true), PageOf(store.Run([.. counts[1..], one, DeleteRange(KeyRange.All, Keys)])));
    }

    [Fact]
    public void Only_additional_leases_count_towards_the_limit()
    {
        using TransactionStore store = new(leases: 2);
        store.Run(Put("shared", "", leaseId: store.Grant()), Put("own", "", Hour));

        store.Run(Put("own", "", Hour), Put("plain", ""));
        store.AssertRefused(StoreError.TooManyLeases, Put("new", "", Hour));
        store.AssertRefused(StoreError.TooManyLeases, Put("shared", "", Hour));

        StoreLimits lowered = store.Head.Limits with { Leases = 1 };
        store.Apply(StoreCommand.Of(StoreCommandKind.Retain, [1000, .. lowered.ToNumbers()]));
        Assert.Equal(lowered, store.Head.Limits);
        store.Run(Put("own", "", Hour));
    }

    private static (long Count, bool HasMore) PageOf(TxnOperationResult result) => (result.Count, result.HasMore);
}
