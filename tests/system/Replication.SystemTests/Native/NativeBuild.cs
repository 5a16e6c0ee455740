namespace Replication.SystemTests.Native;

/// <summary>Publishes a project with Native AOT, which takes minutes. Any trimming warning fails it.</summary>
internal static class NativeBuild
{
    /// <summary>Returns the path of the executable.</summary>
    public static async Task<string> PublishAsync(string project, string executable)
    {
        string artifacts = Path.Combine(Tool.RepositoryRoot, "artifacts/native");
        string output = Path.Combine(artifacts, "publish", executable);
        string[] arguments =
        [
            "publish", Path.Combine(Tool.RepositoryRoot, project), "-c", "Release", "--use-current-runtime",
            "-p:Native=true", "--artifacts-path", artifacts, "-o", output, "-nodeReuse:false",
        ];
        (await Tool.RunAsync("dotnet", arguments, minutes: 40)).AssertSuccess();
        return Path.Combine(output, executable);
    }
}
