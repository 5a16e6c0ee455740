namespace Replication.SystemTests.Upgrades;

/// <summary>Builds KvNode of a release from the repository's history.</summary>
internal static class ReleasedNode
{
    /// <summary>Builds in an empty folder and returns the path of the program's assembly.</summary>
    /// <remarks>To skip the build, set RELEASED_KVNODE_COMMIT to the path of an existing KvNode.dll.</remarks>
    public static async Task<string> BuildAsync(string commit, string folder)
    {
        if (Environment.GetEnvironmentVariable($"RELEASED_KVNODE_{commit}") is { } existing)
        {
            return existing;
        }

        string archive = Path.Combine(folder, "source.tar");
        ToolResult export = await Tool.RunAsync("git", ["-C", Tool.RepositoryRoot, "archive", "-o", archive, commit]);
        Assert.True(
            export.ExitCode == 0,
            $"This test needs commit {commit}. In a shallow clone, run 'git fetch --unshallow'. {export.Error}");
        (await Tool.RunAsync("tar", ["-xf", archive, "-C", folder])).AssertSuccess();

        string project = Path.Combine(folder, "samples", "KvNode");
        string[] build = ["build", project, "-c", "Release", "-m:1", "-nodeReuse:false", "-p:RunAnalyzers=false"];
        (await Tool.RunAsync("dotnet", build, minutes: 10)).AssertSuccess();
        return Path.Combine(project, "bin", "Release", "net10.0", "KvNode.dll");
    }
}
