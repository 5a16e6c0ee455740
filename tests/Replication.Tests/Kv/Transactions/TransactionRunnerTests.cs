using Replication.Geo;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Storage.Engine.Snapshots;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Transactions;

public sealed class TransactionRunnerTests : IDisposable
{
    private const string Template = "q/.................";

    private readonly TransactionStore _store = new();

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(TxnComparison.Equal, "2")]
    [InlineData(TxnComparison.NotEqual, "13")]
    [InlineData(TxnComparison.Less, "3")]
    [InlineData(TxnComparison.Greater, "1")]
    public void A_condition_chooses_the_branch_and_an_absent_key_has_no_value(TxnComparison comparison, string holding)
    {
        _store.Run(Put("k", "2"));

        Assert.Equal(holding, string.Concat("123".Where(n => Holds(TxnCondition.Value("k", comparison, $"{n}")))));
        Assert.False(Holds(TxnCondition.Value("absent", comparison, "1")));
        Assert.True(Holds(TxnCondition.Absent("absent")));
    }

    [Fact]
    public void Reads_see_earlier_operations_of_their_transaction()
    {
        _store.Run(Put("b", "old"), Put("d", "old"), Put("f", "old"));

        TxnOperationResult forward = _store.Run(
            Put("g", "1"), Put("c", "2"), Put("a", "3"), Put("b", "4"), Delete("d"), GetRange(AllKeys));
        Assert.Equal(("a=3 b=4 c=2 f=old g=1", 5), (Show(forward.Items), forward.Count));
        Assert.Equal(_store.Head.Revision, forward.Items[0].ModRevision);

        TxnOperationResult reverse = _store.Run(
            Put("e", "5"), Put("h", "6"), GetRange(AllKeys with { Reverse = true, KeysOnly = true, Limit = 4 }));
        Assert.Equal(("h= g= f= e=", true), (Show(reverse.Items), reverse.HasMore));
        Assert.Equal("a=3", Show(_store.Run(Put("z", ""), GetRange(new(KeyRange.Key("a"u8.ToArray())))).Items));
        Assert.Empty(_store.Run(GetRange(AllKeys with { CountOnly = true })).Items);
    }

    [Fact]
    public void Deletes_count_only_keys_that_still_exist()
    {
        _store.Run(Put("a", ""), Put("b", ""), Put("c", ""), Put("d", ""), Put("e", ""));

        Assert.Equal(1, _store.Run(Delete("a")).Count);
        Assert.Equal(0, _store.Run(Delete("a")).Count);
        Assert.True(_store.Run(DeleteRange(KeyRange.All, 1)) is { Count: 1, HasMore: true });
        Assert.True(_store.Run(Delete("c"), Delete("e"), DeleteRange(KeyRange.All, 1)) is { Count: 1, HasMore: false });
    }

    [Theory]
    [InlineData(long.MaxValue, 1)]
    [InlineData(long.MinValue, -1)]
    public void An_increment_reaches_the_end_of_the_range_but_does_not_wrap(long end, long step)
    {
        Assert.Equal(end, _store.Run(Increment("n", end - step), Increment("n", step)).Number);
        _store.AssertRefused(StoreError.NotAnInteger, Increment("n", step));
    }

    [Theory]
    [InlineData("")]
    [InlineData("1x")]
    public void An_increment_of_text_fails_before_later_operations(string text) =>
        _store.AssertRefused(StoreError.NotAnInteger, Put("n", text), Increment("n"), Put("k", "", leaseId: 99));

    [Fact]
    public void An_increment_sets_a_time_to_live_only_on_a_new_key()
    {
        long lease = _store.Run(Increment("n", 1, Hour)).LeaseId;

        Assert.NotEqual(0, lease);
        Assert.Equal(lease, _store.Run(Increment("n", 1, Hour)).LeaseId);
        Assert.Equal(0, _store.Run(Put("n", "1"), Increment("n", 1, Hour)).LeaseId);
    }

    [Fact]
    public void The_lease_of_a_time_to_live_serves_only_its_own_key()
    {
        long lease = _store.Run(Put("own", "", Hour)).LeaseId;

        Assert.Equal(lease, _store.Run(Put("own", "new", leaseId: lease)).LeaseId);
        _store.AssertRefused(StoreError.LeaseNotFound, Put("other", "", leaseId: lease));
    }

    [Fact]
    public void Setting_an_expiry_keeps_the_value_and_removing_none_writes_nothing()
    {
        _store.Run(Put("k", "v"));

        Assert.True(_store.Run(Persist("k"), Get("k")).Items is [{ ChangeCount: 1, LeaseId: 0 }]);
        Assert.True(_store.Run(ExpireAfter("k", Hour), Get("k")).Items is [{ ChangeCount: 2, LeaseId: > 0 }]);
        Assert.True(_store.Run(Persist("k"), Get("k")).Items is [{ ChangeCount: 3, LeaseId: 0 }]);
        Assert.Equal("k=v", Show(_store.Run(Get("k")).Items));
    }

    [Fact]
    public void A_stamp_is_the_revision_unless_that_would_overwrite_a_key()
    {
        Assert.Equal(2, _store.Run(Put("q/~0000000000000003", "taken"), Put(Template, "a").StampedAt(2)).Number);
        Assert.Equal(0, _store.Run(Put(Template, "b").StampedAt(2)).Number);

        Assert.Equal(
            $"{Template}=b q/~0000000000000002=a q/~0000000000000003=taken", Show(_store.Run(GetRange(AllKeys)).Items));
    }

    [Fact]
    public void A_store_that_is_not_upgraded_ignores_stamps()
    {
        using TransactionStore old = new(isUpgraded: false);

        Assert.Equal($"{Template}=a", Show(old.Run(Put(Template, "a").StampedAt(2), GetRange(AllKeys)).Items));
    }

    [Fact]
    public void Merged_keys_take_no_lease_and_no_stamp()
    {
        Mesh mesh = new("m", [new("q/~", MergeType.Counter)], 24 * Hour, MemberOf(1), [MemberOf(2)]);
        _store.Apply(LinkStep.SetMesh, _store.Head.Geo with { Mesh = mesh });

        _store.AssertRefused(StoreError.NotMergeable, Increment("q/~", 1, Hour));
        Assert.Equal(0, _store.Run(Put(Template, "text").StampedAt(2)).Number);
    }

    [Fact]
    public void Only_deadlines_wait_for_the_upgrade_of_a_linked_cluster()
    {
        _store.Apply(LinkStep.SetState, _store.Head.Geo.With(new Link("old", 1, AddressOf(1), AddressOf(2), [])));

        _store.Run(Put("k", "", Hour));
        _store.AssertRefused(StoreError.UpgradePending, ExpireAt("k", DateTimeOffset.UnixEpoch.AddYears(100)));
    }

    [Fact]
    public void A_tentative_write_is_committed_only_if_its_then_branch_took_effect()
    {
        Assert.Equal(TentativeState.Committed, StateOf(Txn(Put("k", "text"))));
        Assert.Equal(TentativeState.ConditionFailed, StateOf(Txn(Delete("k")).If(TxnCondition.Absent("k"))));
        Assert.Equal(TentativeState.ConditionFailed, StateOf(Txn(Increment("k"))));

        TentativeState StateOf(KeyValueTransaction transaction)
        {
            LogId id = _store.Apply(TransactionCodec.ToCommand(transaction, new()) with { IsTentative = true }).Id;
            using EngineSnapshot state = _store.Engine.CaptureApplied();
            TentativeWrite write = new(_store.Head.HistoryId, id.Term.Value, id.Index.Value);
            return TentativeOutcomes.Find(state, id, write, storeId: 1).State;
        }
    }

    private static ClusterAddress AddressOf(int id) => new([new($"http://127.0.0.1:{id}")], new Guid($"{id:D32}"));

    private static MeshMember MemberOf(int id) => new(id, AddressOf(id));

    private bool Holds(TxnCondition condition)
    {
        TxnOperationResult read = _store.Run(Txn(Get("k")).If(condition).Else(Get("absent")), out bool succeeded);
        Assert.Equal(succeeded ? 1 : 0, read.Count);
        return succeeded;
    }
}
