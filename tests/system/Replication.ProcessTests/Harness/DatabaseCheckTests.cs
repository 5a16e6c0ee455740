using Harness.Federation;
using Harness.Federation.PostgreSql;
using Replication.Federation;
using Replication.Testing.Checkers;
using static Replication.Testing.Checkers.HistoryValue;

namespace Replication.ProcessTests.Harness;

/// <summary>Writes 1 and 2 were acknowledged 5 s and 3 s before the read, and write 3 begins after it.</summary>
public sealed class DatabaseCheckTests
{
    private static readonly ReadRequest Scan = new("hosts/0", "hosts/5", "linearizable", PartialResults.Fail);
    private static readonly ReadPart Fresh =
        new(Scan.From, Scan.To, CoverageStatus.Ok) { Level = ReadLevel.Linearizable };

    [Theory]
    [InlineData("linearizable", ReadLevel.Linearizable, 2, null)]
    [InlineData("linearizable", ReadLevel.Linearizable, 1, "level")]
    [InlineData("linearizable", ReadLevel.Linearizable, 3, "data")]
    [InlineData("linearizable", ReadLevel.ConsistentPrefix, 2, "level")]
    [InlineData("linearizable,prefix", ReadLevel.ConsistentPrefix, 0, null)]
    [InlineData("prefix", ReadLevel.Linearizable, 1, "level")]
    [InlineData("bounded:4s", ReadLevel.BoundedStaleness, 1, null)]
    [InlineData("bounded:2s", ReadLevel.BoundedStaleness, 1, "level")]
    public void A_range_meets_its_claimed_level_and_a_requested_one(
        string levels, ReadLevel claimed, long write, string? rule) =>
        Expect(rule, Of(Scan with { Levels = levels }, new(Rows(write), [Fresh with { Level = claimed }])));

    [Theory]
    [InlineData(3100, null)]
    [InlineData(2900, "staleness")]
    public void The_claimed_staleness_holds(int milliseconds, string? rule) => Expect(rule, Behind(milliseconds, 1));

    [Theory]
    [InlineData("hosts/2", null)]
    [InlineData("hosts/1", "level")]
    [InlineData("hosts/4", "data")]
    public void An_absent_key_must_have_been_deleted(string key, string? rule) => Expect(
        rule, Of(Scan with { From = key, To = key + '\0' }, new([], [Fresh with { From = key, To = key + '\0' }])));

    [Fact]
    public void A_range_is_one_whole_state() => Assert.All<ReadItem[]>(
        [[], Rows(2)[1..], [Rows(1)[0], .. Rows(2)[1..]], [.. Rows(2).Reverse()]],
        items => Expect("data", Of(Scan, new(items, [Fresh]))));

    [Fact]
    public void Coverage_matches_the_range_and_the_items()
    {
        ReadPart missing = Fresh with { Status = CoverageStatus.Missing };
        Expect("coverage", Of(Scan, new(Rows(2), [Fresh with { To = "hosts/4" }])));
        Expect("coverage", Of(Scan, new(Rows(2), [Fresh, Fresh])));
        Expect("coverage", Of(Scan with { From = "copies/0" }, new(Rows(2), [Fresh])));
        Expect("coverage", Of(Scan with { Partial = PartialResults.AllowAny }, new(Rows(2), [missing])));
        Expect("coverage", Of(Scan, new(Rows(2), [Fresh with { Status = CoverageStatus.Filtered }])));
        Expect("partial", Of(Scan with { Partial = PartialResults.AllowOptional }, new([], [missing])));
    }

    [Theory]
    [InlineData(20, null, null)]
    [InlineData(21, null, "recovery")]
    [InlineData(1, "hosts/0 is Missing", "recovery")]
    public void The_gateway_recovers_within_20_seconds(int seconds, string? unserved, string? rule) =>
        Expect(rule, Of(Scan, new(Rows(2), [Fresh]), seconds, unserved));

    [Fact]
    public void A_run_needs_a_served_read_and_a_standby_that_lags()
    {
        ReadResponse unserved = new([], [Fresh with { Status = CoverageStatus.TimedOut }]);
        History history = Of(Scan with { Partial = PartialResults.AllowAny }, unserved);
        Assert.Equal(Validity.Unknown, DatabaseCheck.Check(history).Validity);
        Assert.Equal(Validity.Unknown, DatabaseCheck.Coverage(Behind(3100, write: 2)).Validity);
        Assert.Equal(Validity.Valid, DatabaseCheck.Coverage(Behind(3100, write: 1)).Validity);
    }

    private static ReadItem[] Rows(long write) => [.. DatabaseMount.Of("hosts/").ItemsAt(write)];

    private static History Behind(int milliseconds, long write) => Of(Scan with { Levels = "prefix" }, new(
        Rows(write), [Fresh with { Level = ReadLevel.BoundedStaleness, Staleness = new(0, 0, 0, 0, milliseconds) }]));

    private static void Expect(string? rule, History history)
    {
        Verdict verdict = DatabaseCheck.Check(history);
        Assert.StartsWith(rule is null ? "Checked" : $"postgresql-{rule}:", verdict.Reason, StringComparison.Ordinal);
        Assert.Equal(rule is null ? Validity.Valid : Validity.Invalid, verdict.Validity);
    }

    private static History Of(ReadRequest request, ReadResponse response, int recovery = 1, string? unserved = null)
    {
        (string F, int Second, HistoryValue Value)[] events =
        [
            (DatabaseCheck.Write, 0, 1), (DatabaseCheck.Write, 1, 1),
            (DatabaseCheck.Write, 2, 2), (DatabaseCheck.Write, 3, 2),
            (DatabaseCheck.Read, 6, ReadRecords.Encode(request)), (DatabaseCheck.Read, 7, ReadRecords.Encode(response)),
            (DatabaseCheck.Write, 8, 3), (DatabaseCheck.Write, 9, 3),
            (DatabaseCheck.Recover, 10, default), (DatabaseCheck.Recover, 10 + recovery, FromText(unserved)),
        ];
        return History.FromEvents(events.Select((each, i) => new HistoryEvent
        {
            Index = i,
            Time = each.Second * 1_000_000_000L,
            Type = i % 2 == 0 ? HistoryEventType.Invoke : HistoryEventType.Ok,
            Process = 0,
            F = each.F,
            Key = FromText("pg-drop"),
            Value = each.Value,
        }));
    }
}
