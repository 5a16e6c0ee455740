using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using Xunit.Abstractions;

namespace Replication.SystemTests.Samples;

/// <summary>Runs the sample's Compose file without pulling an image. Needs root and <c>docker-compose</c>.</summary>
[Collection(nameof(MultiRegionComposeTests))]
[CollectionDefinition(nameof(MultiRegionComposeTests), DisableParallelization = true)]
public sealed partial class MultiRegionComposeTests(ITestOutputHelper output)
{
    private static readonly string Sample = Path.Combine(Tool.RepositoryRoot, "samples", "MultiRegion");
    private readonly string _project = $"multiregion-{Guid.NewGuid():N}"[..20];

    [Fact]
    public async Task Every_write_is_accounted_for_after_losing_a_region()
    {
        (await Tool.RunAsync(Path.Combine(Tool.RepositoryRoot, "jepsen/docker/prepare"), [], minutes: 10))
            .AssertSuccess();
        try
        {
            ToolResult run = await ComposeAsync("up", "--exit-code-from", "scenario");
            output.WriteLine(run.Output);

            run.AssertSuccess();
            Assert.Matches(@"Total( +[1-9]\d*){3} +0\s", run.Output);
            Assert.Matches(@"stretched group recovered in \d", run.Output);
            Assert.Matches(@"switchover paused writes for \d", run.Output);

            // No write may beat the 80 ms round trip, apart from the granularity of two timers.
            Match fastest = Assert.Single(FastestWrites().Matches(run.Output));
            Assert.All(fastest.Groups.Values.Skip(1), milliseconds =>
                Assert.InRange(int.Parse(milliseconds.Value, CultureInfo.InvariantCulture), 60, int.MaxValue));
        }
        finally
        {
            await ComposeAsync("down", "--volumes", "--timeout", "0");
            await Tool.RunAsync("docker", ["rmi", $"{_project}-sample"]);
        }
    }

    private Task<ToolResult> ComposeAsync(params string[] arguments) => Tool.RunAsync("env",
        [
            "DASHBOARD_PORTS=",
            "BASE_IMAGE=replication-jepsen-base",
            $"BASE_IMAGE_DOTNET_ROOT={Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory())}",
            $"CONFIGURATION={RepositoryBuild.Configuration}",
            "docker-compose", "--project-name", _project,
            "--file", Path.Combine(Sample, "compose.yaml"), "--file", Path.Combine(Sample, "compose.prebuilt.yaml"),
            .. arguments,
        ],
        minutes: 10);

    [GeneratedRegex(@"GeoAcked (\d+) ms, stretched (\d+) ms")]
    private static partial Regex FastestWrites();
}
