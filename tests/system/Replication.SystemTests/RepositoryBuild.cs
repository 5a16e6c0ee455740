namespace Replication.SystemTests;

/// <summary>Other projects of the repository, built in the configuration of these tests.</summary>
internal static class RepositoryBuild
{
    public static string Configuration { get; } = new DirectoryInfo(AppContext.BaseDirectory).Parent!.Name;

    /// <summary>Returns the path of a project's assembly, and builds it unless .ci/run has done so.</summary>
    /// <remarks>Callers belong to the collection <see cref="Tool.ReleaseBuilds"/>.</remarks>
    public static async Task<string> AssemblyOfAsync(string folder)
    {
        string project = Path.Combine(Tool.RepositoryRoot, folder);
        if (Environment.GetEnvironmentVariable("PROJECTS_ARE_BUILT") != "true")
        {
            (await Tool.RunAsync("dotnet", ["build", project, "-c", Configuration, "-nodeReuse:false"], minutes: 12))
                .AssertSuccess();
        }

        return Path.Combine(project, "bin", Configuration, "net11.0", $"{Path.GetFileName(folder)}.dll");
    }
}
