namespace Replication.SystemTests.Nodes;

/// <summary>The clocks of a machine differ only once it was suspended. A time namespace makes them differ so.</summary>
[Collection(Tool.ReleaseBuilds)]
public sealed class SuspendTests
{
    [Fact]
    public async Task A_lease_is_counted_on_the_boot_time_clock_of_a_machine_that_was_suspended_for_a_day()
    {
        string tests = await RepositoryBuild.AssemblyOfAsync("tests/Replication.Tests");

        ToolResult result = await Tool.RunAsync(
            "unshare",
            ["--time", "--boottime", "86400", "--fork", "dotnet", "test", tests,
                "--filter", "A_lease_ends_at_a_moment_of_the_clock_that_counts_suspension"]);

        result.AssertSuccess();
        Assert.Matches(@"Passed: +1,", result.Output);
    }
}
