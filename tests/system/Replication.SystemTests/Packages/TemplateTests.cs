using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Xml.Linq;

namespace Replication.SystemTests.Packages;

/// <summary>Uses "dotnet new replication-service" as a new user does, with packages of the current build.</summary>
[Collection(Tool.ReleaseBuilds)]
public sealed class TemplateTests : IDisposable
{
    private const string Feed = "my & feed";

    private readonly PackageFeed _feed = new(Feed);
    private readonly ConcurrentQueue<string?> _log = [];

    private string Log => string.Join('\n', _log);

    [Fact]
    public async Task Three_commands_store_an_order_and_the_created_tests_pass()
    {
        await InstallAsync("Raft", "Core", "", "Access", "Client", "Grpc", "Faster", "AspNetCore");
        string folder = await CreateAsync("Acme.my-shop 2", "--packages", $"../{Feed}");

        string url = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        using Process service = _feed.Start(folder, "run", "--urls", url);
        try
        {
            service.OutputDataReceived += (_, line) => _log.Enqueue(line.Data);
            service.BeginOutputReadLine();
            await UntilAsync(
                () => service.HasExited || (Log.Contains("Stored a first order") && Log.Contains("Now listening")),
                () => Log);
            Assert.False(service.HasExited, Log);

            using HttpClient http = new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new(url) };
            Assert.Contains("tea", await http.GetStringAsync("/orders/example"));
            (await http.PutAsJsonAsync("/orders/1", new { Item = "rice", Quantity = 2 })).EnsureSuccessStatusCode();
            Assert.Contains("rice", await http.GetStringAsync("/orders/1"));
        }
        finally
        {
            service.Kill(entireProcessTree: true);
            await service.WaitForExitAsync();
        }

        Assert.DoesNotContain("warning CS", Log);
        Assert.Matches("Failed: +0, Passed: +2", await _feed.DotnetAsync(folder, "test"));
        _feed.AssertCacheIsUntouched();
        CheckProgram(folder);

        JsonNode node = (await ComposeAsync(folder))["node2"]!;
        Assert.Equal(_feed.At(Feed), (string?)node["build"]!["additional_contexts"]!["packages"]);
        Assert.Contains($"2={node["hostname"]}:", (string?)node["environment"]!["Replication__Members"]);
        CheckNames(folder, "Acme.my-shop_2");

        // NuGet would take a project with the name of a package for a cycle.
        folder = await CreateAsync("replication");
        CheckNames(folder, "replication.Service");
        Assert.False(File.Exists($"{folder}/nuget.config"));
        Assert.DoesNotContain("packages", File.ReadAllText($"{folder}/Dockerfile"));
        Assert.Null((await ComposeAsync(folder))["node1"]!["build"]!["additional_contexts"]);
    }

    public void Dispose() => _feed.Dispose();

    private static void CheckNames(string folder, string project)
    {
        Assert.All(
            XElement.Load($"{folder}/{project}.slnx").Elements(),
            entry => Assert.True(File.Exists($"{folder}/{entry.Attribute("Path")!.Value}"), $"{entry}"));
        string dockerfile = File.ReadAllText($"{folder}/Dockerfile");
        Assert.Contains($"publish {project}.csproj ", dockerfile);
        Assert.Contains($"\"{project}.dll\"", dockerfile);
        Assert.True(File.Exists($"{folder}/.gitignore") && File.Exists($"{folder}/.dockerignore"));
    }

    // The pack rewrites the sample's program, and must change no other line of code.
    private static void CheckProgram(string folder)
    {
        string[] sample = File.ReadAllLines($"{Tool.RepositoryRoot}/samples/WebService/Program.cs");
        string[] created = File.ReadAllLines($"{folder}/Program.cs");
        Assert.All(sample.Except(created), line => Assert.Matches("^//|[Ee]xtra|PublicDashboard|AllowAnonymous", line));
        Assert.All(created.Except(sample), line => Assert.Matches("IsDevelopment|ExampleOrder", line));
        Assert.DoesNotContain("snippet", File.ReadAllText($"{folder}/Webhooks.cs"));
        Assert.DoesNotContain(created, line => line.Contains("snippet") || line.Contains("ExtraStore"));
    }

    private static async Task<JsonNode> ComposeAsync(string folder)
    {
        ToolResult config =
            await Tool.RunAsync("docker-compose", ["--file", $"{folder}/compose.yaml", "config", "--format", "json"]);
        config.AssertSuccess();
        return JsonNode.Parse(config.Output)!["services"]!;
    }

    private async Task InstallAsync(params string[] libraries)
    {
        await _feed.PackAsync(libraries.Append("Templates").Select(name => $"Replication.{name}".TrimEnd('.')));
        await _feed.DotnetAsync(
            _feed.At(Feed), "new", "install", $"Replication.Templates.{_feed.Version}.nupkg",
            "--debug:custom-hive", _feed.At("hive"));
    }

    private async Task<string> CreateAsync(string name, params string[] options)
    {
        string folder = Directory.CreateDirectory(_feed.At(name)).FullName;
        await _feed.DotnetAsync(
            folder,
            ["new", "replication-service", .. options, "--no-update-check", "--debug:custom-hive", _feed.At("hive")]);
        return folder;
    }
}
