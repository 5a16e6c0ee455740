namespace Replication.SystemTests;

/// <summary>A project outside the repository, as a user would write it. It has the name of its folder.</summary>
internal static class ScratchProject
{
    /// <summary>Creates a console project. <paramref name="source"/> is relative to this test project.</summary>
    public static void WriteProgram(string folder, string source, string items, string properties = "")
    {
        Write(folder, items, $"<OutputType>Exe</OutputType>{properties}");
        File.Copy(
            Path.Combine(Tool.RepositoryRoot, "tests/system/Replication.SystemTests", source),
            Path.Combine(folder, "Program.cs"));
    }

    public static void Write(string folder, string items, string properties)
    {
        Directory.CreateDirectory(folder);
        File.WriteAllText(Path.Combine(folder, $"{Path.GetFileName(folder)}.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <Nullable>enable</Nullable>
                <ImplicitUsings>enable</ImplicitUsings>
                <NuGetAudit>false</NuGetAudit>
                <RunAnalyzers>false</RunAnalyzers>
                {properties}
              </PropertyGroup>
              <ItemGroup>{items}</ItemGroup>
            </Project>
            """);
    }

    /// <summary>Builds the project and returns the path of its assembly.</summary>
    public static async Task<string> BuildAsync(string folder)
    {
        await DotnetAsync("build", folder, "-c", "Debug", "-m:1", "-nodeReuse:false");
        return Path.Combine(folder, "bin/Debug/net11.0", $"{Path.GetFileName(folder)}.dll");
    }

    /// <summary>Runs a command that must succeed, and returns the lines of its output.</summary>
    public static async Task<string[]> DotnetAsync(params string[] arguments)
    {
        ToolResult result = await Tool.RunAsync("dotnet", arguments, minutes: 5);
        result.AssertSuccess();
        return result.Lines;
    }
}
