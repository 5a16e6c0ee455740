using System.IO.Compression;
using System.Text.Json;
using Harness.Campaigns;
using Harness.Nemeses;
using Harness.Report;
using Harness.Runs;
using Replication.Testing.Checkers;

namespace Replication.ProcessTests.Harness;

public sealed class ReportTests
{
    [Fact]
    public void The_page_stands_alone_and_marks_the_operations_that_a_proof_names()
    {
        using TemporaryDirectory directory = new("replication-report");
        string path = Path.Combine(directory.Path, "report.html");
        ReportPage.Write(Result(), path);
        string page = File.ReadAllText(path);

        Assert.DoesNotContain("{{", page, StringComparison.Ordinal);
        Assert.DoesNotContain("src=", page, StringComparison.Ordinal);
        Assert.DoesNotContain("</script><b>", page, StringComparison.Ordinal);
        JsonElement data = JsonSerializer.Deserialize<JsonElement>(Element(page, "data", "json"));
        Assert.Equal("invalid", data.GetProperty("valid").GetString());
        Assert.Equal([1], data.GetProperty("marked").EnumerateArray().Select(i => i.GetInt32()));
        Assert.Equal([1, 2], data.GetProperty("operations").GetProperty("lane").EnumerateArray()
            .Select(i => i.GetInt32()));
        Assert.Equal(1, data.GetProperty("faults").GetArrayLength());
        JsonElement texts = Texts(page);
        Assert.Equal(2, texts.GetArrayLength());
        Assert.Contains("</script><b>", texts[0].GetString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("overlap", Validity.Unknown, true)]
    [InlineData("last reads", Validity.Unknown, false)]
    [InlineData("recovery", Validity.Unknown, false)]
    [InlineData("nodes", Validity.Invalid, false)]
    [InlineData("stability", Validity.Invalid, false)]
    public void A_control_is_found_out_only_by_what_clients_saw(string check, Validity validity, bool isFoundOut)
    {
        TestResult found = Result();
        Assert.True(found.IsFoundOut);
        Verdict other = validity == Validity.Invalid ? Verdict.Invalid("why") : Verdict.Unknown("why");
        Assert.Equal(isFoundOut, (found with
        {
            Verdicts = [.. found.Verdicts, new NamedVerdict(check, other)],
        }).IsFoundOut);
        Assert.False((found with
        {
            Verdicts = [new NamedVerdict("set", Verdict.Valid("why")), new NamedVerdict(check, other)],
        }).IsFoundOut);
    }

    [Fact]
    public void A_campaign_says_why_an_invalid_control_does_not_count()
    {
        TestResult found = Result();
        PlannedRun control = new(found.Options, "invalid", InCi: false);
        NamedVerdict recovery = new("recovery", Verdict.Invalid("No leader."));
        TestResult spoiled = found with { Verdicts = [.. found.Verdicts, recovery] };

        CampaignRow row = CampaignRow.Of("001-set", control, spoiled, "commit");

        Assert.False(row.IsExpected);
        Assert.Equal("The control does not count, because of the check 'recovery': No leader.", row.Reason);
        Assert.Equal(found.Verdict.Reason, CampaignRow.Of("001-set", control, found, "commit").Reason);
    }

    private static JsonElement Texts(string page)
    {
        using GZipStream texts = new(
            new MemoryStream(Convert.FromBase64String(Element(page, "texts", "gzip"))), CompressionMode.Decompress);
        return JsonSerializer.Deserialize<JsonElement>(texts);
    }

    private static string Element(string page, string id, string type)
    {
        string opening = $"<script id=\"{id}\" type=\"application/{type}\">";
        int from = page.IndexOf(opening, StringComparison.Ordinal) + opening.Length;
        return page[from..page.IndexOf("</script>", from, StringComparison.Ordinal)];
    }

    private static TestResult Result()
    {
        History history = new HistoryOf()
            .Invoke(1, "write", "x", HistoryValue.FromText("</script><b>")).Ok(1, "write", "x")
            .Invoke(2, "read", "x").Ok(2, "read", "x", 7).ToHistory();
        FaultRecord fault = new("kill", "kill 1", 1_000_000, 2_000_000, HadEffect: true);
        return new TestResult
        {
            Options = TestOptions.Parse([]),
            Verdicts = [new NamedVerdict("cas-register", Verdict.Invalid(history.Operations[1].ToString()))],
            History = history,
            Faults = [fault],
            Availability = Availability.Of(history.Operations, [fault]),
        };
    }
}
