namespace Replication.SystemTests.Upgrades;

/// <summary>Compiles a program against a release, replaces the libraries with this build's, and runs it.</summary>
public sealed class ReleasedProgramTests
{
    [Fact]
    [Trait("Size", "Full")]
    public Task A_program_of_release_0_2_runs_on_these_libraries() => RunAsync("9b31b873");

    [Fact]
    [Trait("Size", "Full")]
    public Task A_program_of_release_0_3_runs_on_these_libraries() => RunAsync("4b21e51e", "STREAMS");

    [Fact]
    public Task A_program_of_release_0_4_runs_on_these_libraries() => RunAsync("10761f4c", "STREAMS", "COLLECTIONS");

    private static async Task RunAsync(string commit, params string[] features)
    {
        using TemporaryDirectory root = new("released-program");
        string program = await CompileAsync(Path.Combine(root.Path, "Shop"), commit, features);
        string folder = Path.GetDirectoryName(program)!;
        string[] list =
        [
            program, "members",
            .. Directory.GetFiles(folder, "Replication*.dll").Select(path => Path.GetFileNameWithoutExtension(path)),
        ];
        string[] released = await ScratchProject.DotnetAsync(list);
        Assert.Contains(released, member => member.Contains("AddReplicationClient"));

        // The old dependency list would hide new libraries. The shared framework has Microsoft.Extensions.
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
        string[] streams = features.Contains("STREAMS") ? ["Ada", "paid", "shipped"] : [];
        string[] collections = features.Contains("COLLECTIONS") ? ["Cart { Item = tea, Count = 2 }", "added"] : [];
        string[] expected = ["tea with milk", "subject:ann", "Replication.Client", .. streams, .. collections];
        Assert.Equal(expected, lines);
    }

    private static async Task<string> CompileAsync(string project, string commit, string[] features)
    {
        string libraries = Path.GetDirectoryName(await ReleasedNode.BuildAsync(commit))!;
        string references = $"""
            <FrameworkReference Include="Microsoft.AspNetCore.App" />
            <Reference Include="{libraries}/*.dll" Exclude="{libraries}/KvNode.dll;{libraries}/Replication.Cli.dll" />
            """;
        string constants = $"<DefineConstants>{string.Join(';', features)}</DefineConstants>";
        ScratchProject.WriteProgram(project, "Upgrades/ReleasedProgram.cs.txt", references, constants);
        return await ScratchProject.BuildAsync(project);
    }
}
