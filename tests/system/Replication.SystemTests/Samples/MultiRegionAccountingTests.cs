using MultiRegion;

namespace Replication.SystemTests.Samples;

public sealed class MultiRegionAccountingTests
{
    // Each letter is an order. The acknowledged ones are a and b.
    [Theory]
    [InlineData("ax", "ax", "by", "2 1 1 0 0 0 OK")]
    [InlineData("ab", "ab", null, "2 2 0 0 0 0 OK")]
    [InlineData("a", "a", "a", "2 1 0 1 0 0 FAILED: an acknowledged order is missing")]
    [InlineData("a", "a", null, "2 1 0 1 0 0 FAILED: an acknowledged order is missing")]
    [InlineData("ax", "a", "b", "2 1 1 0 1 0 FAILED: an order lacks its event")]
    [InlineData("a", "ab", "b", "2 1 1 0 0 1 FAILED: an event lacks its order")]
    [InlineData("", "", "ab", "2 0 2 0 0 0 FAILED: no order is on the primary")]
    [InlineData("ab", "ab", "", "2 2 0 0 0 0 FAILED: no order was lost")]
    public void A_missing_order_or_event_or_a_vacuous_run_fails(
        string orders, string events, string? reported, string expected)
    {
        Accounting accounting = new(Keys("ab"), Keys(orders), Keys(events), reported is null ? null : Keys(reported));
        using StringWriter output = new();

        Assert.Equal(expected.EndsWith("OK", StringComparison.Ordinal), accounting.Report(output));
        Assert.Matches(expected.Replace(" ", @"\s+", StringComparison.Ordinal), output.ToString());
    }

    private static HashSet<string> Keys(string letters) => [.. letters.Select(letter => $"{letter}")];
}
