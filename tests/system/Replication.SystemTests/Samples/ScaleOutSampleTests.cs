namespace Replication.SystemTests.Samples;

public sealed class ScaleOutSampleTests
{
    private static readonly string Sample = Path.Combine(AppContext.BaseDirectory, "ScaleOut.dll");

    [Fact]
    [Trait("Size", "Full")]
    public async Task No_write_is_lost_while_nodes_are_added_killed_and_drained()
    {
        ToolResult run = await Tool.RunAsync("dotnet", [Sample], minutes: 9);

        run.AssertSuccess();
        Assert.Matches(@"stopped node 1 .*\n.*\n(  node [4-7] .* x .*\n){4}\s*Lost 0 of", run.Output);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task One_missing_key_fails_the_run()
    {
        ToolResult run = await Tool.RunAsync("dotnet", [Sample, "--sabotage"], minutes: 9);

        Assert.Contains("Lost 1 of", run.Output);
        Assert.Equal(1, run.ExitCode);
    }
}
