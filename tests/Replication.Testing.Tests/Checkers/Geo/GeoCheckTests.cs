using Replication.Testing.Checkers;

namespace Replication.Testing.Tests.Checkers.Geo;

public sealed class GeoCheckTests
{
    // Lines are "name argument result", 10 ns apart. History 8 branches from 7 after 'a', and 'b' is lost.
    private const string Failover = """
        write ['a',true] [7,2]
        write ['b',false] [7,3]
        read null [7,2,[['a',2]],false]
        rpo null [7,2,19]
        write ['c',false] [8,3]
        note null 0
        report null [3,4,[['b',3],['d',4]],true]
        final 'east' [8,3,[['a',2],['c',3]],false]
        final 'west' [8,3,[['a',2],['c',3]],false]
        """;

    private const string Note = "note null 0";

    [Theory]
    [InlineData(Note, Note)]
    [InlineData("4]],true]", "4]],false]")]
    [InlineData(Note, "write ['e',true] Info")]
    [InlineData(Note, "read null [7,3,[['a',2],['b',3]],false]")]
    [InlineData(Note, "rpo null [7,2,null]")]
    public void A_correct_history_is_valid(string text, string replacement) =>
        Assert.Equal(Validity.Valid, Check(text, replacement).Validity);

    [Theory]
    [InlineData("geo-prefix: the state at revision 3 lacks 'b'", "read null [7,2", "read null [7,3")]
    [InlineData("geo-prefix: the state at revision 1 has 'a'", "read null [7,2", "read null [7,1")]
    [InlineData("geo-prefix: two reads differ", Note, "read null [9,3,[['c',3]],false]")]
    [InlineData("geo-prefix: a read has 'x'", Note, "read null [7,2,[['x',2]],false]")]
    [InlineData("geo-prefix: a read has 'c'", "false] [8,3]", "false] Fail")]
    [InlineData("geo-prefix: a read has 'c'", "false] [8,3]", "false] [8,4]")]
    [InlineData("geo-rpo", "[7,2,19]", "[7,2,18]")]
    [InlineData("geo-acked", "['b',false]", "['b',true]")]
    [InlineData("geo-divergence: 'b'", "['b',3],", "")]
    [InlineData("geo-divergence: 'b'", "[3,4,", "[4,4,")]
    [InlineData("geo-divergence: 'e'", Note, "write ['e',false] Info\nread null [7,4,[['a',2],['b',3],['e',4]],false]")]
    [InlineData("geo-divergence: a report lists 'a'", "['d',4]", "['a',2]")]
    [InlineData("geo-convergence", "'west' [8,3,[['a',2],['c',3]]", "'west' [8,2,[['a',2]]")]
    public void A_broken_guarantee_is_named(string reason, string text, string replacement) =>
        Assert.StartsWith($"valid: false\n{reason}", Check(text, replacement).ToString(), StringComparison.Ordinal);

    [Theory]
    [InlineData("geo-single-primary", "write ['d',false] [7,4]")]
    [InlineData("geo-single-primary", "read null [7,3,[['a',2],['b',3]],true]")]
    [InlineData("geo-rpo", "rpo null [6,2,0]")]
    public void Only_a_forced_failover_excuses_two_primaries(string reason, string line)
    {
        Assert.StartsWith(reason, Check(Note, line).Reason, StringComparison.Ordinal);
        Assert.Equal(Validity.Valid, Check(Note, line, "forced-failover").Validity);
    }

    [Theory]
    [InlineData("'west'", "'east'")]
    [InlineData("['a',true]", "['a',false]")]
    [InlineData("[7,2,19]", "[7,2,null]")]
    [InlineData("read null", "note null")]
    [InlineData("[7,2,19]", "7")]
    [InlineData(Note, "write ['a',true] Info")]
    public void A_vacuous_or_malformed_history_is_unknown(string text, string replacement) =>
        Assert.Equal(Validity.Unknown, Check(text, replacement).Validity);

    private static Verdict Check(string text, string replacement, string? consistency = null)
    {
        Assert.Contains(text, Failover, StringComparison.Ordinal);
        string script = Failover.Replace(text, replacement, StringComparison.Ordinal).Replace('\'', '"');
        History history = History.FromEvents(script.Split('\n').SelectMany(EventsOf));
        return new HistoryChecks().Check(history, "geo", new HistoryCheckOptions { Consistency = consistency });
    }

    private static HistoryEvent[] EventsOf(string line, int number)
    {
        string[] words = line.Split(' ');
        bool isOk = !char.IsUpper(words[2][0]);
        HistoryEvent invocation = new()
        {
            Index = 10 * number,
            Time = 10 * number,
            Type = HistoryEventType.Invoke,
            Process = number,
            F = words[0],
            Key = words[0] == "final" ? HistoryValue.Parse(words[1]) : default,
            Value = HistoryValue.Parse(words[1]),
        };
        HistoryEvent completion = invocation with
        {
            Index = invocation.Index + 1,
            Time = invocation.Time + 1,
            Type = isOk ? HistoryEventType.Ok : Enum.Parse<HistoryEventType>(words[2]),
            Value = isOk ? HistoryValue.Parse(words[2]) : default,
        };
        return [invocation, completion];
    }
}
