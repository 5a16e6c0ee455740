using System.Diagnostics;
using System.Xml.Linq;

namespace Replication.SystemTests.Packages;

/// <summary>A folder outside the repository, with packages of the current build and its own NuGet cache.</summary>
/// <remarks>The user's cache is only a read-only fallback, for the dependencies.</remarks>
internal sealed class PackageFeed(string name) : IDisposable
{
    private readonly TemporaryDirectory _root = new("package-feed");
    private string _userCache = "";

    /// <summary>Gets a version that no cache or feed can hold.</summary>
    public string Version { get; } = $"0.0.1-test{Guid.NewGuid():N}";

    private string[] Variables =>
    [
        $"NUGET_PACKAGES={At("cache")}", $"NUGET_FALLBACK_PACKAGES={_userCache}", "NuGetAudit=false",
        "DOTNET_CLI_UI_LANGUAGE=en", "MSBUILDDISABLENODEREUSE=1", // A node that stayed would keep the output open.
    ];

    public string At(string path) => Path.Combine(_root.Path, path);

    /// <summary>Packs projects of src, which must be built.</summary>
    public async Task PackAsync(IEnumerable<string> projects)
    {
        string[] locals = await ScratchProject.DotnetAsync("nuget", "locals", "global-packages", "--list");
        _userCache = locals[0].Split(':', 2)[1].Trim();
        new XElement("Solution", projects.Select(project => new XElement(
            "Project", new XAttribute("Path", $"{Tool.RepositoryRoot}/src/{project}/{project}.csproj"))))
            .Save(At("packages.slnx"));
        await ScratchProject.DotnetAsync(
            "pack", At("packages.slnx"), "--no-build", "-c", RepositoryBuild.Configuration, "-m:1", "-nodeReuse:false",
            "-o", At(name), $"-p:PackageVersion={Version}");
    }

    /// <summary>Runs a command that must succeed, and returns its output.</summary>
    public async Task<string> DotnetAsync(string folder, params string[] arguments)
    {
        ToolResult result = await Tool.RunAsync("env", ["-C", folder, .. Variables, "dotnet", .. arguments], "", 15);
        result.AssertSuccess();
        return result.Output;
    }

    public Process Start(string folder, params string[] arguments) => Process.Start(
        new ProcessStartInfo("env", ["-C", folder, .. Variables, "dotnet", .. arguments])
        {
            RedirectStandardOutput = true,
        })!;

    public void AssertCacheIsUntouched() =>
        Assert.DoesNotContain(Directory.GetDirectories(_userCache), id => Directory.Exists(Path.Combine(id, Version)));

    public void Dispose() => _root.Dispose();
}
