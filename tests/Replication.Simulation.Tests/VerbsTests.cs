using System.Globalization;

namespace Replication.Simulation.Tests;

/// <summary>What the tool says to lines that mean nothing, and how it exits.</summary>
public sealed class VerbsTests
{
    [Theory]
    [InlineData("run --seeds 0", "--seeds is \"0\": expected a whole number")]
    [InlineData("run --seeds", "Required argument missing for option: '--seeds'")]
    [InlineData("run --seeds 1 --workers -3", "--workers is \"-3\": expected a whole number")]
    [InlineData("run --seeds 1 --minutes 99999999999", "--minutes is \"99999999999\": expected a whole number")]
    [InlineData("run --seeds 1 --from -1", "--from is \"-1\": expected a whole number")]
    [InlineData("run --profile --seeds 1", "--profile needs a value")]
    [InlineData("run 5", "Unrecognized command or argument '5'")]
    [InlineData("replay --seed 1 --nodes 0", "--nodes is \"0\": expected a whole number")]
    [InlineData("replay --seed 1 --nodes 99", "--nodes is \"99\": expected a whole number")]
    [InlineData("replay --seed 1 --clients -4", "--clients is \"-4\": expected a whole number")]
    [InlineData("replay --quiet 1", "Unrecognized command or argument '1'")]
    [InlineData("replay --plan", "Required argument missing for option: '--plan'")]
    [InlineData("determinism --seeds 0", "--seeds is \"0\": expected a whole number")]
    [InlineData("determinism --seeds 1 --compare", "Required argument missing for option: '--compare'")]
    [InlineData("find --seeds 0", "--seeds is \"0\": expected a whole number")]
    [InlineData("seeds", "Required argument 'file' missing for command: 'seeds'")]
    [InlineData("check", "Required argument 'file' missing for command: 'check'")]
    public void A_line_that_means_nothing_runs_nothing(string line, string answer)
    {
        (int exitCode, string output) = Run(line);

        Assert.Equal(2, exitCode);
        Assert.Contains(answer, output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("seeds", "swarm 99999999999999999999", "'swarm 99999999999999999999' is not 'profile seed'.")]
    [InlineData("seeds", "# nothing", "0 of 0 seeds failed.")]
    [InlineData("replay --plan", "set Nodes -3", "A run has 1 to 9 nodes")]
    [InlineData("replay --plan", "set Clients 0", "A run has 1 to 9 nodes")]
    public void A_file_that_holds_nothing_to_run_decides_nothing(string verb, string content, string answer)
    {
        string path = Path.GetTempFileName();
        try
        {
            File.WriteAllText(path, content);

            (int exitCode, string output) = Run(verb, path);

            Assert.Equal(2, exitCode);
            Assert.StartsWith(answer, output, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(path);
        }
    }

    [Fact]
    public void A_directory_is_no_plan() => Assert.Equal(2, Run("replay --plan", Path.GetTempPath()).ExitCode);

    [Fact]
    public void What_a_run_throws_is_a_failure_of_its_seed_and_the_others_go_on()
    {
        using StringWriter output = new(CultureInfo.InvariantCulture);
        Campaign campaign = new(new Profile("swarm", seed => throw new InvalidOperationException("broken")), output);

        campaign.Run(7, 2, TimeSpan.FromDays(1), workers: 1);

        Assert.Equal(2, campaign.Totals.Runs);
        Assert.Equal([7ul, 8ul], campaign.Totals.Failures.Select(failure => failure.Seed));
        Assert.Contains("replay --profile swarm --seed 7", output.ToString(), StringComparison.Ordinal);
    }

    private static (int ExitCode, string Output) Run(string line, params string[] paths)
    {
        using StringWriter output = new(CultureInfo.InvariantCulture);
        return (Verbs.Run([.. line.Split(' '), .. paths], output), output.ToString());
    }
}
