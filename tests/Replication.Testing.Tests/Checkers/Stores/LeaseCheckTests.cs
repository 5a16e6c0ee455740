namespace Replication.Testing.Tests.Checkers.Stores;

public sealed class LeaseCheckTests
{
    // Lease 7 has the keys a and b. Without a renewal it must last until 110, and be gone after 351.
    private const string Base = "10 grant _ 100 7|20 txn _ [[a,1,7,0],[b,1,7,0]] 2|200 healed _ 50 _|";
    private const string Feed = "900 feed _ [a,z,2,false] [4,[[2,a,1,_,0,7],[2,b,1,_,0,7]";
    private const string Deleted = ",[3,a,_,_,0,0],[3,b,_,_,0,0]";
    private const string Read = "read _ [a,b,[[Linearizable,0,0,0]]]";
    private const string Present = $"{Read} [2,[[a,1,2]],Linearizable,_,0]";
    private const string Absent = $"{Read} [3,[],Linearizable,_,0]";

    [Theory]
    [InlineData(null, "109 lease 7 _ false", Deleted)]
    [InlineData("1 ns early", "108 lease 7 _ false", Deleted)]
    [InlineData("early", $"50 {Absent}", Deleted)]
    [InlineData("early", "50 keep-alive 7 _ true|140 keep-alive 7 _ false", Deleted)]
    [InlineData(null, "50 keep-alive 7 _ info|140 lease 7 _ false", Deleted)]
    [InlineData(null, "30 grant _ 100 8|40 revoke 8 _ info|50 lease 8 _ false", Deleted)]
    [InlineData("early", "40 revoke 7 _ fail|50 lease 7 _ false", Deleted)]
    [InlineData("early", "50 lease 7 _ false|60 revoke 7 _ false", Deleted)]
    [InlineData("alive after its end", "40 revoke 7 _ true|50 keep-alive 7 _ true", Deleted)]
    [InlineData("alive after its end", $"120 {Absent}|130 keep-alive 7 _ true", Deleted)]
    [InlineData("outlived", $"120 lease 7 _ false|130 {Present}", "")]
    [InlineData("outlived", $"120 lease 7 _ false|130 {Present}", Deleted)]
    [InlineData("keys after it", "", ",[3,a,_,_,0,0],[4,b,_,_,0,0]")]
    [InlineData("keys after it", "130 txn _ [[c,1,7,0]] 4", $"{Deleted},[4,c,1,_,0,7]")]
    [InlineData(null, "30 txn _ [[a,2,0,0]] 3", ",[3,a,2,_,0,0],[4,b,_,_,0,0]")]
    [InlineData(null, "351 lease 7 _ true", Deleted)]
    [InlineData(null, "300 keep-alive 7 _ true|400 lease 7 _ true", Deleted)]
    [InlineData("did not expire", "352 lease 7 _ true", Deleted)]
    [InlineData("did not expire", $"352 {Present}", "")]
    [InlineData("granted twice", "30 grant _ 100 7", Deleted)]
    [InlineData("?does not show the end", "", "")]
    [InlineData("?No lease expired", "40 revoke 7 _ true", Deleted)]
    public void Leases(string? reason, string script, string changes) =>
        StoreScript.Expect(reason, "store-leases", $"{Base}{script}|{Feed}{changes}]]");

    [Theory]
    [InlineData(null, $"120 {Absent}", "_")]
    [InlineData("early", $"50 {Absent}", "_")]
    [InlineData("did not expire", $"400 {Present}", "_")]
    [InlineData("?No lease expired", "50 txn _ [[a,2,0,0]] 3", "2")]
    public void Puts_with_a_ttl(string? reason, string script, string next) => StoreScript.Expect(
        reason, "store-leases",
        $"10 txn _ [[a,1,0,100]] 2|200 healed _ 50 _|{script}|"
        + $"900 feed _ [a,z,2,false] [3,[[2,a,1,_,0,7],[3,a,{next},_,0,0]]]");

    [Theory]
    [InlineData(null, "20 fenced l 5 true|30 release l 5 info|15-40 acquire l 100 6|50 fenced l 5 false")]
    [InlineData(null, "120 acquire l 100 6|115-130 fenced l 5 true")]
    [InlineData("token fell", "120 acquire l 100 4")]
    [InlineData("same fencing token", "120 acquire l 100 5")]
    [InlineData("before its release or expiry", "50 acquire l 100 6|60 release l 5 _")]
    [InlineData("former holder", "120 acquire l 100 6|130 fenced l 5 true")]
    [InlineData("?acquired twice", "20 acquire m 100 4")]
    public void Locks(string? reason, string script) =>
        StoreScript.Expect(reason, "store-locks", $"10 acquire l 100 5|{script}");
}
