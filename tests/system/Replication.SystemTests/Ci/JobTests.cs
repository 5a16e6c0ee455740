namespace Replication.SystemTests.Ci;

/// <summary>Every test and campaign runs in .ci/run or in a part of ".ci/run full".</summary>
/// <remarks>SolutionTests checks that all other projects are in the solution, which runs without a filter.</remarks>
[Collection(Tool.ReleaseBuilds)]
public sealed class JobTests
{
    public static TheoryData<string> Projects() =>
    [
        .. Directory.GetDirectories(At("tests/system"))
            .SelectMany(folder => Directory.GetFiles(folder, "*.csproj"))
            .Where(project => File.ReadAllText(project).Contains("Microsoft.NET.Test.Sdk", StringComparison.Ordinal))
            .Select(project => Path.GetFileNameWithoutExtension(project)),
    ];

    [Theory]
    [MemberData(nameof(Projects))]
    public async Task Every_test_belongs_to_a_job(string project)
    {
        Step[] steps = [.. (await StepsAsync()).Where(step => $"Replication.{step.Target}" == project)];
        Assert.True(steps.Length > 0, $"Add {project} to .ci/jobs.");
        string assembly = await RepositoryBuild.AssemblyOfAsync($"tests/system/{project}");

        string[] all = await ListAsync(assembly);
        string[] selected = await ListAsync(
            assembly, "--filter", string.Join('|', steps.Select(step => $"({step.Selection})")));

        Assert.NotEmpty(all);
        Assert.True(
            selected.Length == all.Length,
            $"No step of .ci/jobs runs these tests:\n{string.Join('\n', all.Except(selected))}");
    }

    // If the runner ignored the filter when it lists tests, the check above could not fail.
    [Fact]
    public async Task A_listing_obeys_its_filter() => Assert.Single(
        await ListAsync(typeof(JobTests).Assembly.Location, "--filter", nameof(A_listing_obeys_its_filter)));

    [Fact]
    public async Task Every_slice_of_every_campaign_belongs_to_a_job()
    {
        ILookup<string, string> slices = (await StepsAsync())
            .Where(step => step.Kind == "campaign").ToLookup(step => step.Target, step => step.Selection);

        // HarnessTests has a test for each entry of these two.
        Assert.Equal(
            Directory.GetFiles(At("jepsen/campaigns")).Select(file => Path.GetFileNameWithoutExtension(file)).Order(),
            slices.Select(campaign => campaign.Key).Append("ci").Append("containers").Order());
        Assert.All(slices, campaign => Assert.Equal(
            Enumerable.Range(1, campaign.Count()).Select(slice => $"{slice}/{campaign.Count()}"), campaign));
    }

    [Fact]
    public async Task Ci_runs_the_solution_and_the_scheduled_workflow_gets_every_other_job()
    {
        Step[] steps = await StepsAsync();

        ToolResult parts = await Tool.RunAsync(At(".ci/run"), ["full", "--list"]);

        Assert.Contains(new Step("ci", "solution", "Replication.sln", ""), steps);
        Assert.Equal(steps.Select(step => step.Job).Distinct(), parts.Lines.Prepend("ci"));
        string workflow = await File.ReadAllTextAsync(At(".github/workflows/full.yml"));
        Assert.Contains(".ci/run full --list", workflow, StringComparison.Ordinal);
    }

    private static string At(string path) => Path.Combine(Tool.RepositoryRoot, path);

    private static async Task<Step[]> StepsAsync()
    {
        ToolResult jobs = await Tool.RunAsync(At(".ci/jobs"), []);
        jobs.AssertSuccess();
        return [.. jobs.Lines.Select(line => line.Split('\t')).Select(row => new Step(row[0], row[1], row[2], row[3]))];
    }

    private static async Task<string[]> ListAsync(string assembly, params string[] options)
    {
        string[] lines = await ScratchProject.DotnetAsync(["test", assembly, "--list-tests", .. options]);
        return [.. lines.Where(line => line.StartsWith("    ", StringComparison.Ordinal))];
    }

    private sealed record Step(string Job, string Kind, string Target, string Selection);
}
