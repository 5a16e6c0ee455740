using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Compression;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Xml.Linq;

namespace Replication.SystemTests.Packages;

/// <summary>Follows docs/start/getting-started.md with packages of the current build.</summary>
[Collection(Tool.ReleaseBuilds)]
[Trait("Size", "Full")]
public sealed class PackagedServiceTests : IDisposable
{
    private const string Order = """{"item":"tea","quantity":2}""";

    // No cache or feed can hold a stale package of this version.
    private readonly string _version = $"0.0.1-test{Guid.NewGuid():N}";
    private readonly TemporaryDirectory _root = new("packaged-service");
    private readonly List<Process> _nodes = [];
    private readonly ConcurrentQueue<string> _log = [];

    [Fact]
    public async Task A_service_built_from_the_packages_survives_the_loss_of_its_leader()
    {
        // This project references all of src, so it is built.
        await RunAsync(
            "dotnet", "pack", Path.Combine(Tool.RepositoryRoot, "Replication.sln"), "--no-build",
            "-c", RepositoryBuild.Configuration, "-o", At("feed"), $"-p:PackageVersion={_version}");
        Array.ForEach(
            Directory.GetDirectories(Path.Combine(Tool.RepositoryRoot, "src")),
            project => CheckPackage(Path.GetFileName(project)));
        await InstallAsync();

        string[] members = Addresses(), urls = Addresses();
        StartNodes(members, urls);
        await EventuallyAsync(() => Task.FromResult(_log.Count(line => line.Contains("waiting for bootstrap")) == 3));
        string tool = At("tools/replication");
        string[] cluster = ["--endpoints", string.Join(',', members), "--timeout", "1m"];
        Assert.Contains("Founded", (await RunAsync(tool, ["bootstrap", .. cluster])).Output);
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        await EventuallyAsync(async () => (await http.PutAsync(
            $"{urls[0]}/orders/1", new StringContent(Order, Encoding.UTF8, "application/json"))).IsSuccessStatusCode);
        Assert.Contains("already exists", (await RunAsync(tool, ["bootstrap", .. cluster])).Output);
        await PackagedClientChecks.RunAsync(At("feed"), _version, members[0]);

        int leader = 0;
        await EventuallyAsync(async () =>
        {
            ToolResult status = await Tool.RunAsync(tool, ["status", "--json", .. cluster]);
            leader = (int?)JsonNode.Parse(status.Lines[0])!["groups"]!.AsArray().FirstOrDefault()?["leader"] ?? 0;
            return leader > 0;
        });
        _nodes[leader - 1].Kill();
        await _nodes[leader - 1].WaitForExitAsync();

        foreach (string survivor in urls.Except([urls[leader - 1]]))
        {
            string? read = null;
            await EventuallyAsync(async () => (read = await http.GetStringAsync($"{survivor}/orders/1")) is not null);
            Assert.Equal(Order, read);
        }

        Assert.Contains("tea", (await RunAsync(tool, ["get", "1", "--store", "orders", .. cluster])).Output);
    }

    public void Dispose()
    {
        foreach (Process node in _nodes)
        {
            node.Kill();
            node.WaitForExit();
            node.Dispose();
        }

        _root.Dispose();
    }

    private static string[] Addresses() => [.. FreePorts.Take(3).Select(port => $"http://127.0.0.1:{port}")];

    private static async Task<ToolResult> RunAsync(string program, params string[] arguments)
    {
        // A build node that stayed behind would keep the output open.
        ToolResult result = await Tool.RunAsync(
            "env", ["MSBUILDDISABLENODEREUSE=1", program, .. arguments], minutes: 15);
        result.AssertSuccess();
        return result;
    }

    private string At(string path) => Path.Combine(_root.Path, path);

    private void CheckPackage(string name)
    {
        using ZipArchive package = ZipFile.OpenRead(At($"feed/{name}.{_version}.nupkg"));
        using Stream manifest = package.GetEntry($"{name}.nuspec")!.Open();
        XElement root = XElement.Load(manifest);
        Dictionary<string, string> metadata = root.Elements().First().Elements()
            .ToDictionary(element => element.Name.LocalName, element => element.Value);
        Assert.Matches("Raft|Replication", metadata["description"]);
        Assert.Contains("raft", metadata["tags"]);
        Assert.True(package.GetEntry(metadata["readme"])?.Length > 100, $"{name} has no README.");
        Assert.True(package.GetEntry(metadata["icon"])?.Length > 100, $"{name} has no icon.");

        XElement[] siblings = [.. root.Descendants(root.Name.Namespace + "dependency")
            .Where(dependency => dependency.Attribute("id")!.Value.Split('.')[0] == "Replication")];
        Assert.Equal(name is "Replication.Raft" or "Replication.Cli" or "Replication.Templates", siblings.Length == 0);
        Assert.All(siblings, sibling => Assert.Equal($"[{_version}]", sibling.Attribute("version")!.Value));
    }

    // Packages go to a private folder. The user's cache is only a read-only fallback, for the dependencies.
    private async Task InstallAsync()
    {
        ToolResult locals = await RunAsync("dotnet", "nuget", "locals", "global-packages", "--list");
        string cache = locals.Output.Split(':', 2)[1].Trim();
        Directory.CreateDirectory(At("shop"));
        File.Copy(
            Path.Combine(Tool.RepositoryRoot, "tests/system/Replication.SystemTests/Packages/Program.cs.txt"),
            At("shop/Program.cs"));
        await File.WriteAllTextAsync(At("shop/Shop.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <Nullable>enable</Nullable>
                <ImplicitUsings>enable</ImplicitUsings>
                <NuGetAudit>false</NuGetAudit>
                <RestoreAdditionalProjectSources>../feed</RestoreAdditionalProjectSources>
              </PropertyGroup>
              <ItemGroup>
                <PackageReference Include="Replication.AspNetCore" Version="{_version}" />
              </ItemGroup>
            </Project>
            """);
        string[] dotnet = [$"NUGET_PACKAGES={At("packages")}", $"NUGET_FALLBACK_PACKAGES={cache}", "dotnet"];
        await RunAsync("env", [.. dotnet, "build", At("shop"), "-warnaserror", "-o", At("app")]);
        await RunAsync("env",
        [
            .. dotnet, "tool", "install", "Replication.Cli", "--version", _version, "--source", At("feed"),
            "--tool-path", At("tools"),
        ]);
        Assert.DoesNotContain(Directory.GetDirectories(cache), id => Directory.Exists(Path.Combine(id, _version)));
    }

    private void StartNodes(string[] members, string[] urls)
    {
        Dictionary<int, string> byId = members.Index().ToDictionary(member => member.Index + 1, member => member.Item);
        File.WriteAllText(
            At("app/appsettings.json"),
            JsonSerializer.Serialize(new { Replication = new { ClusterName = "shop", Members = byId } }));
        foreach (int id in byId.Keys)
        {
            string[] arguments =
                ["Shop.dll", "--urls", urls[id - 1], $"--Replication:NodeId={id}", $"--Replication:DataDirectory={id}"];
            Process node = Process.Start(new ProcessStartInfo("dotnet", arguments)
            {
                WorkingDirectory = At("app"),
                RedirectStandardOutput = true,
            })!;
            _nodes.Add(node);
            node.OutputDataReceived += (_, line) => _log.Enqueue($"{id}: {line.Data}");
            node.BeginOutputReadLine();
        }
    }

    private Task EventuallyAsync(Func<Task<bool>> condition) => UntilAsync(
        async () =>
        {
            try
            {
                return await condition();
            }
            catch (HttpRequestException e)
            {
                _log.Enqueue(e.Message);
                return false;
            }
        },
        () => $"The nodes logged:\n{string.Join('\n', _log.TakeLast(100))}");
}
