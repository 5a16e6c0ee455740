using Harness.Federation;
using Replication.Federation;
using Replication.Testing.Checkers;
using static Replication.Testing.Checkers.HistoryValue;

namespace Replication.ProcessTests.Harness;

/// <summary>In eu, revisions 2 and 3 were acknowledged 3 s and 1 s before the first read, and 4 never was.</summary>
public sealed class FederationCheckTests
{
    private static readonly ReadItem First = new("eu/key0", "a"), Second = new("eu/key1", "b");
    private static readonly ReadRequest Scan = new("eu/key0", "eu/key2", "linearizable", PartialResults.Fail);
    private static readonly ReadPart Fresh =
        new(Scan.From, Scan.To, CoverageStatus.Ok) { Region = "eu", Level = ReadLevel.Linearizable, Revision = 3 };

    [Theory]
    [InlineData("linearizable", ReadLevel.Linearizable, 3, null)]
    [InlineData("linearizable", ReadLevel.Linearizable, 2, "level")]
    [InlineData("linearizable", ReadLevel.Linearizable, 5, "level")]
    [InlineData("linearizable", ReadLevel.ConsistentPrefix, 3, "level")]
    [InlineData("linearizable,prefix", ReadLevel.ConsistentPrefix, 2, null)]
    [InlineData("eventual", ReadLevel.Linearizable, 2, "level")]
    [InlineData("prefix", ReadLevel.Eventual, 3, "level")]
    [InlineData("session", ReadLevel.Session, 3, null)]
    [InlineData("session", ReadLevel.Session, 2, "level")]
    [InlineData("bounded:2s", ReadLevel.BoundedStaleness, 2, null)]
    [InlineData("bounded:100ms", ReadLevel.BoundedStaleness, 2, "level")]
    [InlineData("snapshot:100ms", ReadLevel.Snapshot, 2, "level")]
    public void A_range_meets_its_claimed_level_and_a_requested_one(
        string levels, ReadLevel claimed, long revision, string? rule) =>
        Expect(rule, Scan with { Levels = levels }, Serve(Fresh with { Level = claimed, Revision = revision }));

    [Theory]
    [InlineData(1500, null)]
    [InlineData(500, "level")]
    public void The_claimed_staleness_holds(int milliseconds, string? rule) => Expect(
        rule, Scan with { Levels = "eventual" },
        Serve(Fresh with { Level = ReadLevel.Eventual, Revision = 2, Staleness = new(0, 0, 0, 0, milliseconds) }));

    [Theory]
    [InlineData(2, null)]
    [InlineData(3, "level")]
    public void A_later_page_may_stay_at_the_earlier_revision(long earlier, string? rule) => Expect(
        rule, Scan with { Earlier = [Fresh with { Revision = earlier }] },
        Serve(Fresh with { Level = ReadLevel.Snapshot, Revision = 2 }));

    [Fact]
    public void Linearizable_reads_do_not_go_back()
    {
        Expect(null, Scan, Serve(Fresh), Serve(Fresh with { Revision = 4 }));
        Expect("level", Scan, Serve(Fresh with { Revision = 4 }), Serve(Fresh));
    }

    [Theory]
    [InlineData(CoverageStatus.Missing, PartialResults.Fail, "partial")]
    [InlineData(CoverageStatus.TimedOut, PartialResults.AllowOptional, "partial")]
    [InlineData(CoverageStatus.Missing, PartialResults.AllowAny, null)]
    [InlineData(CoverageStatus.Stale, PartialResults.AllowAny, "partial")]
    [InlineData(CoverageStatus.Stale, PartialResults.AllowStale, null)]
    [InlineData(CoverageStatus.Denied, PartialResults.AllowAny, "coverage")]
    public void Partial_results_need_permission(CoverageStatus status, PartialResults allowed, string? rule) =>
        Expect(rule, Scan with { Partial = allowed }, Serve(Fresh), Serve(Fresh with { Status = status }));

    [Fact]
    public void Items_match_the_claimed_revision() => Assert.All<ReadItem[]>(
        [[], [Second], [Second, First], [First, First, Second], [First, Second with { Value = "other" }]],
        items => Expect("data", Scan, new ReadResponse(items, [Fresh])));

    [Fact]
    public void Coverage_has_no_gap_overlap_or_excess()
    {
        ReadPart half = Fresh with { To = Second.Key };
        Expect(null, Scan, new ReadResponse([First], [half], HasMore: true));
        Expect("coverage", Scan, new ReadResponse([First], [half]));
        Expect("coverage", Scan, new ReadResponse([First], [Fresh], HasMore: true));
        Expect("coverage", Scan, new ReadResponse([First, Second], [half, Fresh]));
        Expect("coverage", Scan, [null]);
    }

    [Theory]
    [InlineData("eu/placed/", "eu", true)]
    [InlineData("eu/placed/", "us", false)]
    [InlineData("eu/private/", "eu", false)]
    public void Residency_holds_in_results_and_on_the_wire(string mount, string source, bool isAllowed)
    {
        Expect(
            isAllowed ? null : "residency", Scan with { From = mount, To = mount + "z" },
            new ReadResponse([], [Fresh with { From = mount, To = mount + "z", Region = source }]));
        AssertRule(isAllowed ? null : "wire", [.. Steps(Scan, Serve(Fresh)), Wire("us", source, mount)]);
    }

    [Fact]
    public void The_feed_has_every_acknowledged_write() =>
        AssertRule("data", [.. Steps(Scan, Serve(Fresh)), new("write", FromText(First.Key), FromText("lost"), 4)]);

    [Theory]
    [InlineData("wire")]
    [InlineData("feed")]
    [InlineData("read")]
    public void A_history_without_evidence_is_unknown(string omitted) => Assert.Equal(
        Validity.Unknown,
        FederationCheck.Check(ToHistory(Steps(Scan, Serve(Fresh)).Where(step => step.F != omitted))).Validity);

    [Fact]
    public void A_run_without_hedges_or_fallbacks_covers_too_little() =>
        Assert.Equal(Validity.Unknown, FederationCheck.Coverage(ToHistory(Steps(Scan, Serve(Fresh)))).Validity);

    [Fact]
    public async Task The_tap_counts_each_marker_once_however_the_stream_is_split()
    {
        byte[] bytes = [.. "..eu/key1..eu/private/key0=7..eu/placed/..eu/key2"u8];
        for (int size = 1; size <= bytes.Length; size++)
        {
            await using WireTap tap = new();
            Action<ReadOnlyMemory<byte>> observe = tap.Observe();
            bytes.Chunk(size).ToList().ForEach(chunk => observe(chunk));
            Assert.Equal([0, 2, 0, 1, 0, 0], MountSpec.All.Select(tap.CountOf));
        }
    }

    private static ReadResponse Serve(ReadPart part) =>
        new(!part.IsServed ? [] : part.Revision == 2 ? [First] : [First, Second], [part]);

    private static void Expect(string? rule, ReadRequest request, params ReadResponse?[] responses) =>
        AssertRule(rule, Steps(request, responses));

    private static void AssertRule(string? rule, Step[] steps)
    {
        Verdict verdict = FederationCheck.Check(ToHistory(steps));
        Assert.StartsWith(rule is null ? "Checked" : $"federation-{rule}:", verdict.Reason, StringComparison.Ordinal);
        Assert.Equal(rule is null ? Validity.Valid : Validity.Invalid, verdict.Validity);
    }

    private static Step[] Steps(ReadRequest request, params ReadResponse?[] responses) =>
    [
        new("write", FromText(First.Key), FromText(First.Value), 2),
        new("write", FromText(Second.Key), FromText(Second.Value), 3),
        .. responses.Select(response => new Step(
            "read", FromText("us"), ReadRecords.Encode(request),
            response is null ? default : ReadRecords.Encode(response))),
        new("feed", FromText("eu"), default, Parse("""[4, [[2,"eu/key0","a"],[3,"eu/key1","b"],[4,"eu/key2","c"]]]""")),
        new("feed", FromText("us"), default, Parse("[1, []]")),
        .. MountSpec.All.Select(mount => Wire(mount.Owner, mount.Owner, mount.Prefix)),
    ];

    private static Step Wire(string reader, string source, string mount) =>
        new("wire", FromList(FromText(reader), FromText(source), FromText(mount)), default, 1);

    private static History ToHistory(IEnumerable<Step> steps) => History.FromEvents(
        steps.SelectMany(step => (Step[])[step, step]).Select((step, i) => new HistoryEvent
        {
            Index = i,
            Time = i * 1_000_000_000L,
            Type = i % 2 == 0 ? HistoryEventType.Invoke : HistoryEventType.Ok,
            Process = 0,
            F = step.F,
            Key = step.Key,
            Value = i % 2 == 0 ? step.Argument : step.Result,
        }));

    private sealed record Step(string F, HistoryValue Key, HistoryValue Argument, HistoryValue Result);
}
