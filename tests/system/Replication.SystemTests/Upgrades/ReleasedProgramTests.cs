namespace Replication.SystemTests.Upgrades;

/// <summary>Compiles the source of a program that was written for the last release against this build.</summary>
public sealed class ReleasedProgramTests
{
    [Fact]
    public async Task A_program_of_the_last_release_compiles_and_runs()
    {
        using TemporaryDirectory root = new("released-program");
        string project = Path.Combine(root.Path, "Shop");
        string libraries = Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory);
        ScratchProject.WriteProgram(project, "Upgrades/ReleasedProgram.cs.txt", $"""
            <FrameworkReference Include="Microsoft.AspNetCore.App" />
            <Reference Include="{libraries}/Replication.dll;{libraries}/Replication.AspNetCore.dll" />
            <Reference Include="{libraries}/Replication.Access.dll;{libraries}/Replication.Client.dll" />
            <Reference Include="{libraries}/Replication.Grpc.dll;{libraries}/Replication.Raft.dll" />
            <Reference Include="{libraries}/Replication.Core.dll" />
            """);
        string program = await ScratchProject.BuildAsync(project);

        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        string[] lines = await ScratchProject.DotnetAsync(
            program, "--environment=Development", $"--contentRoot={Path.GetDirectoryName(program)}",
            "--Logging:LogLevel:Default=None", $"--Node:Transport:Listen={address}", $"--Client:Endpoints={address}");

        string[] expected =
        [
            "tea with milk", "Committed ConditionFailed Committed True", "subject:ann", "Ada", "paid", "shipped",
            "Cart { Item = tea, Count = 2 }", "added",
        ];
        Assert.Equal(expected, lines);
    }
}
