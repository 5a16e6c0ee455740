namespace Replication.SystemTests.Ci;

/// <summary>The summary at the end of a failed run.</summary>
public sealed class FailuresTests
{
    private const string Passed = """<UnitTestResult testName="A.Good" outcome="Passed" />""";

    private const string Failed = """
        <UnitTestResult testName="A.Bad" outcome="Failed"><Output><ErrorInfo>
        <Message>Expected: 1
        Actual: 2</Message>
        <StackTrace>   at Xunit.Assert.Equal()
           at A.Bad() in /tests/A.cs:line 7</StackTrace>
        </ErrorInfo></Output></UnitTestResult>
        """;

    [Fact]
    public async Task A_failed_test_is_shown_with_its_error_and_source_line() => Assert.Equal(
        ["A.Bad", "    Expected: 1", "    Actual: 2", "    at A.Bad() in /tests/A.cs:line 7"],
        await SummarizeAsync([Passed, Failed]));

    [Fact]
    public async Task Failures_beyond_ten_are_counted()
    {
        string[] lines = await SummarizeAsync(Enumerable.Repeat(Failed, 12));

        Assert.Equal((10, "and 2 more"), (lines.Count(line => line == "A.Bad"), lines[^1]));
    }

    private static async Task<string[]> SummarizeAsync(IEnumerable<string> results)
    {
        using TemporaryDirectory directory = new("replication-results");
        await File.WriteAllTextAsync(Path.Combine(directory.Path, "run.trx"), $"""
            <TestRun xmlns="http://microsoft.com/schemas/VisualStudio/TeamTest/2010">
            <Results>{string.Concat(results)}</Results>
            </TestRun>
            """);
        ToolResult result = await Tool.RunAsync(Path.Combine(Tool.RepositoryRoot, ".ci", "failures"), [directory.Path]);
        result.AssertSuccess();
        return result.Lines;
    }
}
