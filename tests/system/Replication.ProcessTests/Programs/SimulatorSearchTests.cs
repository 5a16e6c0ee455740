extern alias Simulator;

using Simulator::Replication.Simulation;
using Simulator::Replication.Simulation.Bugs;

namespace Replication.ProcessTests.Programs;

/// <summary>Plants a few bugs into a copy of the sources, builds it, and lets the simulator search. The simulator's
/// command "bugs" does so for all of them.</summary>
public sealed class SimulatorSearchTests(SimulatorSearchTests.Copy copy) : IClassFixture<SimulatorSearchTests.Copy>
{
    private static readonly string Repository = SourceCopy.FindRepository(AppContext.BaseDirectory);
    private static readonly string Regressions = Path.Combine(Repository, FailureReport.RegressionsFolder);

    [Fact]
    public void A_wrong_acknowledgement_is_found() => A_planted_bug_is_found("follower-acknowledges-its-whole-log");

    [Theory]
    [Trait("Size", "Full")]
    [InlineData("commit-past-the-verified-prefix")]
    [InlineData("unconfirmed-read-answered")]
    public void A_planted_bug_is_found(string name)
    {
        Plant(name);

        Assert.NotNull(Search(copy.Sources.ToolPath));
    }

    [Fact]
    [Trait("Size", "Full")]
    public void Each_regression_plan_fails_with_the_planted_bug_of_its_name()
    {
        string[] plans = Directory.GetFiles(Regressions, "*.plan");

        Assert.NotEmpty(plans);
        Assert.All(plans, plan =>
        {
            Plant(Path.GetFileNameWithoutExtension(plan));
            (int exitCode, IReadOnlyList<string> lines) = Command.Run(
                Repository, TimeSpan.FromMinutes(5), "dotnet", copy.Sources.ToolPath, "replay", "--quiet", "--plan",
                plan);
            Assert.True(exitCode == 1, string.Join('\n', lines));
        });
    }

    [Fact]
    public void The_sound_code_passes_the_same_seeds() => Assert.Null(Search(typeof(SourceCopy).Assembly.Location));

    private static FoundFailure? Search(string tool)
    {
        (_, IReadOnlyList<string> lines) =
            Command.Run(Repository, TimeSpan.FromMinutes(5), "dotnet", tool, "find", "--seeds", "12");
        SearchReport? report = SearchReport.Parse(lines);
        Assert.True(report is not null, string.Join('\n', lines));
        return report.Failure;
    }

    private void Plant(string name) => copy.Sources.Plant(
        PlantedBug.ReadAll(Path.Combine(Repository, BugVerbs.Folder)).Single(bug => bug.Name == name));

    /// <summary>The copy that the bugs are planted into.</summary>
    public sealed class Copy : IDisposable
    {
        internal SourceCopy Sources { get; } = SourceCopy.Create(Repository, AppContext.BaseDirectory);

        public void Dispose() => Sources.Dispose();
    }
}
