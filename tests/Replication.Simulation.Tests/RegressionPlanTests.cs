using Replication.Simulation.Bugs;
using Replication.Testing.Simulation;

namespace Replication.Simulation.Tests;

/// <summary>Replays the stored plans of earlier failures.</summary>
public sealed class RegressionPlanTests
{
    private static readonly string Folder =
        Path.Combine(SourceCopy.FindRepository(AppContext.BaseDirectory), FailureReport.RegressionsFolder);

    public static TheoryData<string> Plans => [.. new DirectoryInfo(Folder).GetFiles("*.plan").Select(f => f.Name)];

    [Theory]
    [MemberData(nameof(Plans))]
    public void A_plan_reaches_its_situation_and_breaks_no_rule(string name)
    {
        string path = Path.Combine(Folder, name);
        SimulationCase plan = SimulationCase.Parse(File.ReadLines(path), new() { Seed = 1 });
        Assert.True(plan.RequiredProbes.Count > 0, $"Name the situation of {name} with 'reach PROBE' lines.");
        using StringWriter output = new();

        int exitCode = Verbs.Run(["replay", "--quiet", "--plan", path], output);

        Assert.True(exitCode == 0, $"{output}{Profile.Tool} replay --plan {FailureReport.RegressionsFolder}/{name}");
    }

    [Theory]
    [InlineData("1000 Kill 0 0 100 0", 0, "No rule was broken.")]
    [InlineData("1000 Pause 0 0 100 0", 2, "The plan did not reach LeaderKilled.")]
    public void A_replay_passes_only_if_it_reaches_every_required_probe(string fault, int exitCode, string message)
    {
        string[] lines = ["reach ElectionWon", "reach LeaderKilled", "set SafetyMilliseconds 2000", fault, "calls 0"];
        string path = Path.GetTempFileName();
        try
        {
            File.WriteAllLines(path, SimulationCase.Parse(lines, new() { Seed = 1 }).ToLines());
            using StringWriter output = new();

            Assert.Equal(exitCode, Verbs.Run(["replay", "--quiet", "--plan", path], output));
            Assert.Contains(message, output.ToString(), StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(path);
        }
    }
}
