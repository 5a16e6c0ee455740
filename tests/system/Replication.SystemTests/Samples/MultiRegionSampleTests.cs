using System.Runtime.InteropServices;
using System.Text.RegularExpressions;

namespace Replication.SystemTests.Samples;

[Collection(nameof(MultiRegionSampleTests))]
[CollectionDefinition(nameof(MultiRegionSampleTests), DisableParallelization = true)]
public sealed partial class MultiRegionSampleTests(ITestOutputHelper output)
{
    private static readonly string Sample = Path.Combine(Tool.RepositoryRoot, "samples", "MultiRegion");
    private readonly string _project = $"multiregion-{Guid.NewGuid():N}"[..20];

    /// <summary>Pulls no image. Needs root and <c>docker-compose</c>.</summary>
    [Fact]
    public async Task The_service_survives_its_region_under_compose()
    {
        await RepositoryBuild.AssemblyOfAsync("samples/MultiRegion");
        (await Tool.RunAsync(Path.Combine(Tool.RepositoryRoot, "jepsen/docker/prepare"), [], minutes: 10))
            .AssertSuccess();
        try
        {
            Check(await ComposeAsync("up", "--exit-code-from", "scenario"));
        }
        finally
        {
            await ComposeAsync("down", "--volumes", "--timeout", "0");
            await Tool.RunAsync("docker", ["rmi", $"{_project}-sample"]);
        }
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task The_service_survives_its_region_in_local_processes()
    {
        string assembly = await RepositoryBuild.AssemblyOfAsync("samples/MultiRegion");
        Check(await Tool.RunAsync("dotnet", [assembly], minutes: 10));
    }

    [GeneratedRegex(@" s  \$ replication ")]
    private static partial Regex Commands();

    private void Check(ToolResult run)
    {
        output.WriteLine(run.Output);
        run.AssertSuccess();

        // The lost orders are first in the report, and after the import on the primary.
        Assert.Matches(@"(?s)( +[1-9]\d*){3}( +0){3}\s.*OK: .*( +[1-9]\d*){2}( +0){4}\s.*OK: ", run.Output);
        Assert.Matches("(?s)(no coupon works twice.*){2}", run.Output);
        Assert.Matches(@"West accepted an order \d", run.Output);
        Assert.InRange(Commands().Count(run.Output), 1, 5);
    }

    private Task<ToolResult> ComposeAsync(params string[] arguments) => Tool.RunAsync("env",
        [
            "HTTP_PORTS=",
            "BASE_IMAGE=replication-jepsen-base",
            $"BASE_IMAGE_DOTNET_ROOT={Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory())}",
            $"CONFIGURATION={RepositoryBuild.Configuration}",
            "docker-compose", "--project-name", _project,
            "--file", Path.Combine(Sample, "compose.yaml"), "--file", Path.Combine(Sample, "compose.prebuilt.yaml"),
            .. arguments,
        ],
        minutes: 10);
}
