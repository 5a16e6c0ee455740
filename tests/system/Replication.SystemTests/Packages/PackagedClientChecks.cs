using System.Text.Json.Nodes;

namespace Replication.SystemTests.Packages;

/// <summary>Runs a console program and a worker service on the packed Replication.Client.</summary>
internal static class PackagedClientChecks
{
    /// <summary>Runs both against a node that has the store "orders".</summary>
    public static async Task RunAsync(string feed, string version, string endpoint)
    {
        using TemporaryDirectory root = new("packaged-client");
        string[] locals = await ScratchProject.DotnetAsync("nuget", "locals", "global-packages", "--list");
        string restore = $"""
            <RestoreAdditionalProjectSources>{feed}</RestoreAdditionalProjectSources>
            <RestorePackagesPath>{root.Path}/packages</RestorePackagesPath>
            <RestoreFallbackFolders>{locals[0].Split(':', 2)[1].Trim()}</RestoreFallbackFolders>
            """;

        string[] lines = await ScratchProject.DotnetAsync(await BuildAsync("Console", ""), endpoint);
        Assert.Equal(["read hello", "watched goodbye", "locked", "free"], lines);

        string worker = await BuildAsync(
            "Worker", """<PackageReference Include="Microsoft.Extensions.Hosting" Version="11.0.1" />""");
        lines = await ScratchProject.DotnetAsync(worker, $"--Replication:Endpoints={endpoint}");
        Assert.Contains("read goodbye", lines);

        // Editors find the schema of appsettings.json through this item.
        lines = await ScratchProject.DotnetAsync(
            "msbuild", Path.Combine(root.Path, "Worker"), "-getItem:JsonSchemaSegment");
        JsonNode schema = JsonNode.Parse(string.Concat(lines))!["Items"]!["JsonSchemaSegment"]!.AsArray().Single()!;
        Assert.Contains("\"Aspire\"", await File.ReadAllTextAsync((string)schema["FullPath"]!));

        async Task<string> BuildAsync(string name, string items)
        {
            string folder = Path.Combine(root.Path, name);
            items += $"""<PackageReference Include="Replication.Client" Version="{version}" />""";
            ScratchProject.WriteProgram(folder, $"Packages/{name}.cs.txt", items, restore);
            string program = await ScratchProject.BuildAsync(folder);
            AssertPlainRuntime(program);
            return program;
        }
    }

    // The host loads only the frameworks and assemblies that these two files list.
    private static void AssertPlainRuntime(string program)
    {
        JsonNode config = JsonNode.Parse(File.ReadAllText(Path.ChangeExtension(program, "runtimeconfig.json")))!;
        Assert.Equal("Microsoft.NETCore.App", (string?)config["runtimeOptions"]!["framework"]?["name"]);
        Assert.DoesNotMatch(
            @"AspNetCore|Yaml|IdentityModel|LZ4|Replication\.(Grpc|dll)",
            File.ReadAllText(Path.ChangeExtension(program, "deps.json")));
    }
}
