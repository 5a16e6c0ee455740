using MultiRegion;

namespace Replication.SystemTests.Samples;

public sealed class MultiRegionAccountingTests
{
    // "a1" is key a with value 1. The acknowledged writes are a1 and b1, which may diverge, and those in "durable".
    [Theory]
    [InlineData("g1", "a1 g1 x1", "b1 y1", 0, "3 2 1 0 OK")]
    [InlineData("g1 h1", "a1 g1", "b1", 1, "4 2 1 1 FAILED: 1 of")]
    [InlineData("g1 h1", "a1 g1", "b1 h1", 1, "4 2 1 1 FAILED: 1 of")]
    [InlineData("g1 h1", "a1 g1 h2", "b1", 1, "4 2 1 1 FAILED: 1 of")]
    [InlineData("g1", "a1 g1", "b2", 1, "3 2 0 1 FAILED: 1 of")]
    [InlineData("g1", "a1 g1", "a1", 1, "3 2 0 1 FAILED: 1 of")]
    [InlineData("g1", "a1 b1 g1", "", 1, "3 3 0 0 FAILED: no write diverged")]
    [InlineData("", "a1", "b1", 1, "2 1 1 0 FAILED: no write of 'durable'")]
    public void A_lost_write_or_a_vacuous_run_fails(string durable, string store, string report, int code, string total)
    {
        Accounting accounting = new(Pairs(report));
        accounting.Add("quorum", Writes("a1 b1"), Pairs(store), mayDiverge: true);
        accounting.Add("durable", Writes(durable), Pairs(store), mayDiverge: false);
        using StringWriter output = new();

        Assert.Equal(code, accounting.Report(output));
        Assert.Matches($"Total {total}".Replace(" ", @"\s+", StringComparison.Ordinal), output.ToString());
    }

    private static HashSet<(string Key, string Value)> Pairs(string text) =>
        [.. text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(pair => (pair[..1], pair[1..]))];

    private static IEnumerable<Write> Writes(string text) => Pairs(text).Select(p => new Write(p.Key, p.Value, 0, 0));
}
