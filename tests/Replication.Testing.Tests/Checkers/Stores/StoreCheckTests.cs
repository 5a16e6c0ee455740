using Replication.Testing.Checkers;

namespace Replication.Testing.Tests.Checkers.Stores;

public sealed class StoreCheckTests
{
    // Revision 2 (timestamp 200) sets a and b. Revision 3 (timestamp 300, acknowledged at 21) sets a and deletes b.
    private const string A2 = "[2,a,1,_,200,0]";
    private const string B2 = "[2,b,1,_,200,0]";
    private const string A3 = "[3,a,2,1,300,0]";
    private const string B3 = "[3,b,_,1,300,0]";
    private const string Writes = "10 txn s [[a,1,0,0],[b,1,0,0]] 2|20 txn s [[a,2,0,0],[b,_,0,0]] 3|";
    private const string Base = $"{Writes}90 feed _ [a,z,2,true] [3,[{A2},{B2},{A3},{B3}]]|";
    private const string Old = "2,[[a,1,2],[b,1,2]]";
    private const string New = "3,[[a,2,3]]";

    [Theory]
    [InlineData(null, "[Linearizable,0,0,0]", $"{New},Linearizable,0,300")]
    [InlineData(null, "[LeaseLinearizable,0,0,0]", $"{New},Linearizable,0,300")]
    [InlineData("missed an earlier", "[Linearizable,0,0,0]", $"{Old},Linearizable,_,200")]
    [InlineData("missed an earlier", "[LeaseLinearizable,0,0,0]", $"{Old},LeaseLinearizable,_,200")]
    [InlineData("not requested", "[Linearizable,0,0,0]", $"{New},Eventual,_,300")]
    [InlineData(null, "[Linearizable,0,0,0],[Eventual,0,0,0]", $"{Old},Eventual,_,200")]
    [InlineData(null, "[BoundedStaleness,9,0,0]", $"{Old},BoundedStaleness,9,200")]
    [InlineData(null, "[BoundedStaleness,1,0,0],[BoundedStaleness,9,0,0]", $"{Old},BoundedStaleness,9,200")]
    [InlineData("acknowledged 9 ns earlier", "[BoundedStaleness,50,0,0]", $"{Old},BoundedStaleness,8,200")]
    [InlineData("requested bound", "[BoundedStaleness,8,0,0]", $"{Old},BoundedStaleness,9,200")]
    [InlineData("requested bound", "[BoundedStaleness,8,0,0]", $"{Old},BoundedStaleness,_,200")]
    [InlineData(null, "[Snapshot,0,2,0]", $"{Old},Snapshot,_,200")]
    [InlineData("requested revision", "[Snapshot,0,2,0]", $"{New},Snapshot,_,300")]
    [InlineData("differs from the state", "[Snapshot,0,2,0]", "2,[[a,2,3]],Snapshot,_,200")]
    [InlineData(null, "[Snapshot,0,0,299]", $"{Old},Snapshot,_,299")]
    [InlineData(null, "[Snapshot,0,0,300]", $"{New},Snapshot,_,300")]
    [InlineData("omits", "[Snapshot,0,0,300]", $"{Old},Snapshot,_,200")]
    [InlineData("includes", "[Snapshot,0,0,299]", $"{New},Snapshot,_,300")]
    [InlineData(null, "[Snapshot,9,0,0]", $"{Old},Snapshot,9,250")]
    [InlineData("omits", "[Snapshot,9,0,0]", $"{Old},Snapshot,9,300")]
    [InlineData("differs from the state", "[ConsistentPrefix,0,0,0]", "3,[[a,2,3],[b,1,2]],ConsistentPrefix,_,0")]
    [InlineData("differs from the state", "[Eventual,0,0,0]", "3,[[a,7,3]],Eventual,_,0")]
    [InlineData("?No read returned", "[Eventual,0,0,0]", "1,[],Eventual,_,0")]
    [InlineData("?feed ends", "[Eventual,0,0,0]", "4,[],Eventual,_,0")]
    [InlineData("?Expected a list", "[Eventual,0,0,0]", New)]
    public void Read_levels(string? reason, string request, string result) =>
        StoreScript.Expect(reason, "store-reads", $"{Base}30 read _ [a,z,[{request}]] [{result}]");

    [Theory]
    [InlineData(null, "30 read s NEW|40 read t OLD")]
    [InlineData(null, "15-30 read s OLD")]
    [InlineData("read-your-writes", "30 read s OLD")]
    [InlineData("monotonic reads", "30 read t NEW|40 read t OLD")]
    [InlineData("monotonic writes", "30 txn s [[c,1,0,0]] 1")]
    [InlineData("writes-follow-reads", "30 read t NEW|40 txn t [[c,1,0,0]] 3")]
    [InlineData("before its transaction began", "15 read t NEW")]
    public void Session_guarantees(string? reason, string script) => StoreScript.Expect(reason, "store-reads", Base
        + script.Replace("OLD", $"[a,z,[[Session,0,0,0]]] [{Old},Session,_,0]", StringComparison.Ordinal)
            .Replace("NEW", $"[a,z,[[Session,0,0,0]]] [{New},Session,_,0]", StringComparison.Ordinal));

    [Theory]
    [InlineData(ReadLevel.Session)]
    [InlineData(ReadLevel.BoundedStaleness)]
    [InlineData(ReadLevel.Snapshot)]
    [InlineData(ReadLevel.ConsistentPrefix)]
    [InlineData(ReadLevel.Eventual)]
    public void A_stale_read_meets_a_weak_level_and_fails_the_control(ReadLevel level)
    {
        History Read(string state) => StoreScript.Parse(
            $"{Base}22 txn _ [[a,9,0,0]] info|30 read _ [a,z,[[{level},9,0,0]]] [{state},{level},9,200]");

        Assert.Equal(Validity.Valid, StoreCheck.Reads(Read(Old)).Validity);
        Assert.Equal(Validity.Invalid, StoreCheck.AsLinearizable(Read(Old), level).Validity);
        Assert.Equal(Validity.Valid, StoreCheck.AsLinearizable(Read(New), level).Validity);
        Assert.Equal(Validity.Unknown, StoreCheck.AsLinearizable(Read(Old), ReadLevel.Linearizable).Validity);
    }

    [Theory]
    [InlineData(null, "[[c,1,0,0],[d,_,0,0]] 4", "[4,c,1,_,400,0]")]
    [InlineData(null, "[[c,1,0,0]] info", "[4,c,1,_,400,0]")]
    [InlineData(null, "[[c,1,0,0]] info", "")]
    [InlineData("was lost", "[[c,1,0,0]] 4", "")]
    [InlineData("rejected", "[[c,1,0,0]] fail", "[4,c,1,_,400,0]")]
    [InlineData("No transaction wrote", "[[c,1,0,0]] info", "[4,c,2,_,400,0]")]
    [InlineData("nor a lease", "[[c,1,0,0]] info", "[4,a,_,2,400,0]")]
    [InlineData("second time", "[[c,1,0,0]] 4", "[4,c,1,_,400,0],[5,c,1,1,500,0]")]
    [InlineData("differs from its transaction", "[[c,1,0,0],[a,_,0,0]] 4", "[4,c,1,_,400,0]")]
    [InlineData("differs from its transaction", "[[c,1,0,50]] 4", "[4,c,1,_,400,0]")]
    [InlineData("another revision", "[[c,1,0,0]] 5", "[4,c,1,_,400,0]")]
    [InlineData("Timestamps fall", "[[c,1,0,0]] 4", "[4,c,1,_,299,0]")]
    [InlineData("previous value", "[[c,1,0,0]] 4", "[4,c,1,7,400,0]")]
    [InlineData("?unique", "[[a,1,0,0]] info", "")]
    public void The_feed_must_match_the_transactions(string? reason, string txn, string changes) => StoreScript.Expect(
        reason, "store-watches",
        $"{Base}30 txn _ {txn}|40 watch w [a,b,2,true] [2,[{A2}]]|95 feed _ [a,z,4,true] [5,[{changes}]]");

    [Theory]
    [InlineData("?no \"feed\"", Writes)]
    [InlineData("?covers revision 4", $"{Base}95 feed _ [a,z,5,true] [5,[]]")]
    [InlineData("a feed splits", $"{Base}95 feed _ [a,z,3,true] [3,[{A3}]]")]
    public void The_feed_must_be_complete_and_agree_with_itself(string reason, string script) =>
        StoreScript.Expect(reason, "store-reads", script);

    [Theory]
    [InlineData(null, "a,z,2,true", $"1,[] 2,[{A2},{B2}] 2,[] 3,[{A3},{B3}]")]
    [InlineData(null, "a,b,3,false", "3,[[3,a,2,_,300,0]]")]
    [InlineData("gap", "a,z,2,true", $"3,[{A3},{B3}]")]
    [InlineData("duplicate", "a,b,2,true", $"2,[{A2}] 3,[{A2},{A3}]")]
    [InlineData("out of order", "a,b,2,true", $"3,[{A3},{A2}]")]
    [InlineData("splits a transaction", "a,z,2,true", $"2,[{A2}] 2,[{B2}]")]
    [InlineData("previous value", "a,b,3,true", "3,[[3,a,2,_,300,0]]")]
    [InlineData("progress past", "a,b,2,true", $"2,[{A2}] 3,[]")]
    [InlineData("position back", "a,b,2,true", $"2,[{A2}] 1,[]")]
    [InlineData("unexpected", "a,b,2,true", $"2,[{A2},{B2}]")]
    [InlineData("unexpected", "a,b,2,true", $"2,[{A2},{A3}]")]
    [InlineData("started in the past", "a,b,0,true", $"2,[] 3,[{A3}]")]
    [InlineData("?No watch", "a,b,0,true", "3,[]")]
    public void Watches(string? reason, string query, string batches) => StoreScript.Expect(reason, "store-watches",
        Base + string.Join('|', batches.Split(' ').Select((batch, i) => $"{3 + i}0 watch w [{query}] [{batch}]")));
}
