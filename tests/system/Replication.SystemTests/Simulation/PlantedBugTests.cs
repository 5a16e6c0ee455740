namespace Replication.SystemTests.Simulation;

/// <summary>The ordinary search of the simulator finds bugs that are planted into a copy of the sources. Two of
/// them here; all of them by the command of docs/contribute/planted-bugs.md.</summary>
[Collection(Tool.ReleaseBuilds)]
[Trait("Size", "Full")]
public sealed class PlantedBugTests
{
    private static readonly string[] Bugs = ["half-is-a-majority", "flush-without-sync"];

    [Fact]
    public async Task Planted_bugs_are_found_and_the_sound_code_passes_the_same_seeds()
    {
        string simulator = await RepositoryBuild.AssemblyOfAsync("tests/Replication.Simulation");

        ToolResult result = await Tool.RunAsync(
            "dotnet",
            [simulator, "bugs", "--shrink-runs", "0", "--only", string.Join(',', Bugs)],
            minutes: 12);

        result.AssertSuccess();
        Assert.Contains($"{Bugs.Length} of {Bugs.Length} found; the sound code passes", result.Output,
            StringComparison.Ordinal);
    }
}
