using KvProcesses.Processes;

namespace Replication.SystemTests.Upgrades;

/// <summary>Compiles a program against a release, replaces the libraries with this build's, and runs it.</summary>
internal static class ReleasedProgramChecks
{
    /// <summary>Runs the checks with the libraries beside the KvNode that was built from a commit.</summary>
    public static async Task RunAsync(string commit, string releasedNode)
    {
        using TemporaryDirectory root = new("released-program");
        string program = await CompileAsync(root.Path, commit, Path.GetDirectoryName(releasedNode)!);
        string folder = Path.GetDirectoryName(program)!;
        string[] list =
        [
            program, "members",
            .. Directory.GetFiles(folder, "Replication*.dll").Select(path => Path.GetFileNameWithoutExtension(path)),
        ];
        string[] released = await ScratchProject.DotnetAsync(list);
        Assert.Contains(released, member => member.Contains("AddReplicationClient"));

        // The old dependency list would hide Replication.Client.dll. The shared framework has Microsoft.Extensions.
        File.Delete(Path.ChangeExtension(program, "deps.json"));
        foreach (FileInfo library in new DirectoryInfo(AppContext.BaseDirectory).GetFiles("*.dll")
            .Where(file => !file.Name.StartsWith("Microsoft.Extensions.", StringComparison.Ordinal)))
        {
            library.CopyTo(Path.Combine(folder, library.Name), overwrite: true);
        }

        string[] missing = [.. released.Except(await ScratchProject.DotnetAsync(list))];
        Assert.True(missing.Length == 0, $"Released members are missing:\n{string.Join('\n', missing)}");
        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        string[] lines = await ScratchProject.DotnetAsync(
            program, "--environment=Development", $"--contentRoot={folder}", "--Logging:LogLevel:Default=None",
            $"--Node:Transport:Listen={address}", $"--Client:Endpoints={address}");
        Assert.Equal(["tea with milk", "subject:ann", "Replication.Client"], lines);
    }

    private static async Task<string> CompileAsync(string root, string commit, string libraries)
    {
        const string Hosting = "src/Replication.AspNetCore";
        string references = $"""
            <FrameworkReference Include="Microsoft.AspNetCore.App" />
            <Reference Include="{libraries}/*.dll" Exclude="{libraries}/KvNode.dll;{libraries}/Replication.Cli.dll" />
            """;

        // KvNode does not use this package, so it is compiled here.
        string archive = Path.Combine(root, "source.tar");
        (await Tool.RunAsync("git", ["-C", Tool.RepositoryRoot, "archive", "-o", archive, commit, Hosting]))
            .AssertSuccess();
        (await Tool.RunAsync("tar", ["-xf", archive, "-C", root])).AssertSuccess();
        ScratchProject.Write(Path.Combine(root, Hosting), references, "<Version>0.2.0</Version>");

        string project = Path.Combine(root, "Shop");
        references += $"""<ProjectReference Include="../{Hosting}/Replication.AspNetCore.csproj" />""";
        ScratchProject.WriteProgram(project, "Upgrades/ReleasedProgram.cs.txt", references);
        return await ScratchProject.BuildAsync(project);
    }
}
