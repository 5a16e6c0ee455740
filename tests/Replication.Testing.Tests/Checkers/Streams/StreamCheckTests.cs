using Replication.Testing.Checkers;

namespace Replication.Testing.Tests.Checkers.Streams;

public sealed class StreamCheckTests
{
    private const string Note = "note null null 0";

    // Each line has the operation, key, argument and result. History 8 replaces 7 after position 3, losing record 4.
    private const string Failover = $"""
        append 'p' [1,2,true] [7,1]
        append 'p' [3,1,false] Info
        append 'p' [4,1,false] [7,4]
        claim 'c' 'a' [7,1,[0,0]]
        claim 'c' 'b' null
        deliver 'c' 'a' [7,1,1]
        deliver 'c' 'a' [7,2,2]
        commit 'c' [7,1,[7,2]] true
        claim 'c' 'b' [7,2,[7,2]]
        commit 'c' [7,1,[7,2]] false
        deliver 'c' 'b' [7,3,3]
        deliver 'c' 'b' [7,4,4]
        append 'p' [5,2,false] Info
        append 'q' [9,1,true] Fail
        claim 'c' 'a' [8,1,[7,3]]
        commit 'c' [7,2,[7,4]] true
        deliver 'c' 'a' [8,4,5]
        deliver 'c' 'a' [8,5,6]
        deliver 'c' 'a' [8,6,0]
        end null null [7,2]
        {Note}
        final 'east' null [8,6]
        final 'west' null [8,6]
        """;

    [Theory]
    [InlineData(Note)]
    [InlineData("append 'p' [10,1,true] Info")]
    [InlineData("claim 'c' 'b' [8,2,[7,1]]\ndeliver 'c' 'b' [7,2,2]")]
    public void A_lossy_failover_an_unresolved_append_and_a_redelivery_are_valid(string lines) =>
        Assert.Equal(Validity.Valid, Check(Note, lines).Validity);

    [Theory]
    [InlineData("stream-record: position 2", "[7,2,2]", "[7,2,3]")]
    [InlineData("stream-record: record 9", "[8,6,0]", "[8,6,9]")]
    [InlineData("stream-record: record -1", "[8,6,0]", "[8,6,-1]")]
    [InlineData("stream-duplicate: record 6", "[8,6,0]", "[8,6,6]")]
    [InlineData("stream-duplicate: record 4", "[8,6,0]", "[8,6,4]")]
    [InlineData("stream-order", Note, "append 'q' [10,1,false] [7,6]\nappend 'q' [11,1,false] [7,5]")]
    [InlineData("stream-atomic: a node's log", "null [7,2]", "null [7,1]")]
    [InlineData("stream-atomic: the batch at position 5", "[5,2,false]", "[5,3,false]")]
    [InlineData("stream-atomic: the batch at position 5", "[8,4,5]", "[8,4,0]")]
    [InlineData("stream-loss", "[4,1,false]", "[4,1,true]")]
    [InlineData("stream-fence", "[7,2]] false", "[7,2]] true")]
    [InlineData("stream-fence", Note, "claim 'c' 'b' [8,2,[7,3]]\ncommit 'c' [7,2,[7,4]] true")]
    [InlineData("stream-resume", Note, "claim 'c' 'b' [7,3,[7,3]]")]
    [InlineData("stream-skip: a delivery", "deliver 'c' 'a' [7,1,1]", Note)]
    [InlineData("stream-skip: consumer \"c\" never got position 2", "deliver 'c' 'a' [7,2,2]", Note)]
    [InlineData("stream-skip: consumer \"c\" never got position 7", "null [8,6]", "null [8,7]")]
    [InlineData("stream-skip: consumer \"d\"", Note, "claim 'd' 'a' [8,2,[8,6]]")]
    [InlineData("stream-skip: consumer \"c\" never got position 3 of history 8", Note, "append 'q' [10,1,true] [8,3]")]
    [InlineData("stream-convergence", "'west' null [8,6]", "'west' null [7,4]")]
    public void Each_rule_can_fail(string reason, string text, string replacement)
    {
        Verdict verdict = Check(text, replacement);

        Assert.StartsWith(reason, verdict.Reason, StringComparison.Ordinal);
        Assert.Equal(Validity.Invalid, verdict.Validity);
    }

    [Fact]
    public void Call_order_holds_across_a_failover()
    {
        const string Last = "append 'p' [5,2,false] Info";
        Verdict verdict = Check($"{Last}\n{Failover.Replace(Last, Note, StringComparison.Ordinal)}");

        Assert.StartsWith("stream-order", verdict.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("final", "note")]
    [InlineData("commit", "note")]
    [InlineData("claim", "note")]
    [InlineData("[7,1,1]", "7")]
    [InlineData("[9,1,true]", "[1,1,true]")]
    [InlineData("[9,1,true]", "[9,1000000000000,true]")]
    public void A_vacuous_or_malformed_history_is_unknown(string text, string replacement) =>
        Assert.Equal(Validity.Unknown, Check(text, replacement).Validity);

    private static Verdict Check(string text, string replacement)
    {
        Assert.Contains(text, Failover, StringComparison.Ordinal);
        return Check(Failover.Replace(text, replacement, StringComparison.Ordinal));
    }

    private static Verdict Check(string script) => new HistoryChecks().Check(
        History.FromEvents(script.Replace('\'', '"').Split('\n', StringSplitOptions.TrimEntries).SelectMany(EventsOf)),
        "streams");

    private static HistoryEvent[] EventsOf(string line, int number)
    {
        string[] words = line.Split(' ');
        bool isOk = !char.IsUpper(words[3][0]);
        HistoryEvent invocation = new()
        {
            Index = 2 * number,
            Type = HistoryEventType.Invoke,
            Process = number,
            F = words[0],
            Key = HistoryValue.Parse(words[1]),
            Value = HistoryValue.Parse(words[2]),
        };
        HistoryEvent completion = invocation with
        {
            Index = invocation.Index + 1,
            Type = isOk ? HistoryEventType.Ok : Enum.Parse<HistoryEventType>(words[3]),
            Value = isOk ? HistoryValue.Parse(words[3]) : default,
        };
        return [invocation, completion];
    }
}
