namespace Replication.SystemTests.Samples;

public sealed class EventSourcingSampleTests
{
    [Fact]
    public async Task The_totals_are_exact_after_the_leader_and_the_consumer_are_killed()
    {
        ToolResult run =
            await Tool.RunAsync("dotnet", [Path.Combine(AppContext.BaseDirectory, "EventSourcing.dll")], minutes: 4);

        run.AssertSuccess();
        Assert.Contains("The totals are exact.", run.Output);
    }
}
