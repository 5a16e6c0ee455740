namespace Replication.SystemTests.Upgrades;

/// <summary>Checks that the expected results of <c>ReplayTests</c> are those of the real release 0.3. With
/// <c>REWRITE=1</c>, it writes them.</summary>
[Trait("Size", "Full")]
public sealed class ReleasedReplayTests
{
    [Fact]
    public async Task Release_0_3_produces_the_golden_results()
    {
        string libraries = Path.GetDirectoryName(await ReleasedNode.BuildAsync("4b21e51e"))!;
        string sources = Path.Combine(Tool.RepositoryRoot, "tests/Replication.Tests/Kv/Replay");
        string golden = Path.Combine(sources, "release-0.3.golden.txt");

        // The release has some types in other namespaces than the sources expect.
        string items = $"""
            <FrameworkReference Include="Microsoft.AspNetCore.App" />
            <Reference Include="{libraries}/*.dll" Exclude="{libraries}/KvNode.dll;{libraries}/Replication.Cli.dll" />
            <Compile Include="{sources}/LargeEffectLog.cs;{sources}/LogReplay.cs" />
            <Using Include="Replication.Kv;Replication.Primitives;Replication.Raft.Primitives" />
            <Using Include="Replication.Storage.Files;Replication.Storage.Records" />
            """;

        // The release shares its internal types with an assembly of this name.
        using TemporaryDirectory root = new("released-replay");
        string project = Path.Combine(root.Path, "Replication.Tests");
        ScratchProject.Write(project, items, "<OutputType>Exe</OutputType>");
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), """
            using Replication.Tests.Kv.Replay;
            LogReplay.Run(LogReplay.BeforeTheGate(), LogReplay.Open()).ToList().ForEach(Console.WriteLine);
            """);

        string[] lines = await ScratchProject.DotnetAsync(await ScratchProject.BuildAsync(project));

        if (Environment.GetEnvironmentVariable("REWRITE") == "1")
        {
            await File.WriteAllLinesAsync(golden, lines);
        }

        Assert.Equal(await File.ReadAllLinesAsync(golden), lines);
    }
}
