namespace Replication.SystemTests.Upgrades;

/// <summary>KvNode of a release, which build-release builds once from the repository's history.</summary>
internal static class ReleasedNode
{
    /// <summary>The commit of the previous release. It is <c>newest_release</c> in .ci/run.</summary>
    public const string Previous = "255ae747";

    /// <summary>Returns the path of the program's assembly. The release's tool and libraries are beside it.</summary>
    public static async Task<string> BuildAsync(string commit)
    {
        string script = Path.Combine(Tool.RepositoryRoot, "tests", "system", "build-release");
        ToolResult result = await Tool.RunAsync(script, [commit], minutes: 20);
        result.AssertSuccess();
        return Path.Combine(Assert.Single(result.Lines), "KvNode.dll");
    }
}
