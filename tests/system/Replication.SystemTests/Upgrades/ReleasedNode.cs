namespace Replication.SystemTests.Upgrades;

/// <summary>Builds KvNode of the last release from the repository's history.</summary>
internal static class ReleasedNode
{
    private const string Commit = "ec0e7bde";

    /// <summary>Builds in an empty folder and returns the path of the program's assembly.</summary>
    /// <remarks>To skip the build, set RELEASED_KVNODE to the path of an existing KvNode.dll.</remarks>
    public static async Task<string> BuildAsync(string folder)
    {
        if (Environment.GetEnvironmentVariable("RELEASED_KVNODE") is { } existing)
        {
            return existing;
        }

        string archive = Path.Combine(folder, "source.tar");
        ToolResult export = await Tool.RunAsync("git", ["-C", Tool.RepositoryRoot, "archive", "-o", archive, Commit]);
        Assert.True(
            export.ExitCode == 0,
            $"This test needs commit {Commit}. In a shallow clone, run 'git fetch --unshallow'. {export.Error}");
        (await Tool.RunAsync("tar", ["-xf", archive, "-C", folder])).AssertSuccess();

        string project = Path.Combine(folder, "samples", "KvNode");
        string[] build = ["build", project, "-c", "Release", "-m:1", "-nodeReuse:false", "-p:RunAnalyzers=false"];
        (await Tool.RunAsync("dotnet", build, minutes: 10)).AssertSuccess();
        return Path.Combine(project, "bin", "Release", "net10.0", "KvNode.dll");
    }
}
