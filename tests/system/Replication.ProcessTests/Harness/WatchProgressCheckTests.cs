using Harness.Models;
using Replication.Testing.Checkers;

namespace Replication.ProcessTests.Harness;

public sealed class WatchProgressCheckTests
{
    [Theory]
    [InlineData("[0],[1],[0,2,20],[-1,2],[1,3,30],[0,4,40],[-1,4]", Validity.Valid, "3 events and 2 progress")]
    [InlineData("[0],[1],[0,2,20],[0,3]", Validity.Valid, "1 periodic")]
    [InlineData("[0],[0,2,20],[-1,3],[1],[1,3,30]", Validity.Valid, "in order")]
    [InlineData("[0],[0,2,20]", Validity.Unknown, "0 progress")]
    [InlineData("[0],[1],[0,2,20],[-1,3],[1,3,30]", Validity.Invalid, "watch 1 got progress 3 before event 3")]
    [InlineData("[0],[0,2,20],[0,4]", Validity.Invalid, "progress 4 before event 4")]
    [InlineData("[1],[1,3,30],[-1,5],[1,5,50]", Validity.Invalid, "progress 5 before event 5")]
    [InlineData("[0],[0,2,20],[0,4,40],[-1,3]", Validity.Invalid, "set back from 4 to 3")]
    [InlineData("[1],[-1,1]", Validity.Invalid, "set back from 2 to 1")]
    [InlineData("[0],[0,4,40]", Validity.Invalid, "skipped event 2")]
    [InlineData("[0],[0,2,20],[0,2,20]", Validity.Invalid, "not due")]
    [InlineData("[0,2,20],[0]", Validity.Invalid, "before it was created")]
    [InlineData("[1],[1,3,30],[1,6,60]", Validity.Invalid, "never sent")]
    [InlineData("[1],[1,3,30],[1,6,30]", Validity.Invalid, "applied twice")]
    [InlineData("[1],[1,3,30],[1,4,50]", Validity.Invalid, "shares its revision")]
    public void A_stream_is_checked_against_all_known_writes(string received, Validity expected, string reason)
    {
        History history = new HistoryOf()
            .Invoke(0, "write", "a", 20).Ok(0, "write", "a", 20, position: 2)
            .Invoke(0, "write", "b", 30).Ok(0, "write", "b", 30, position: 3)
            .Invoke(0, "write", "a", 40).Ok(0, "write", "a", 40, position: 4)
            .Invoke(0, "write", "b", 50).Info(0, "write", "b")
            .Invoke(1, "watch", "", HistoryValue.Parse("""[["a",2],["b",3]]"""))
            .Ok(1, "watch", "", HistoryValue.Parse($"[{received}]"))
            .ToHistory();

        Verdict verdict = WatchProgressCheck.Check(history);

        Assert.Contains(reason, verdict.Reason, StringComparison.Ordinal);
        Assert.Equal(expected, verdict.Validity);
    }
}
