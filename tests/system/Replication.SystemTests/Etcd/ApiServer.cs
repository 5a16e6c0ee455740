using System.Net;
using System.Text.Json.Nodes;
using Replication.SystemTests.Kubernetes;

namespace Replication.SystemTests.Etcd;

/// <summary>kube-apiserver and kubectl. Config maps are listed from the server's cache, and secrets from the store.
/// </summary>
internal sealed class ApiServer : IAsyncDisposable
{
    public const string Resources = "/api/v1/namespaces/default";

    public ControlPlane Plane { get; } = new();

    public async Task StartAsync(string endpoints, params string[] options)
    {
        await Plane.StartApiServerAsync(endpoints, ["--watch-cache-sizes=secrets#0", .. options]);
        await Wait.PassesAsync(() => KubectlAsync("get namespace default"));
    }

    /// <summary>Runs a command that must succeed. Spaces separate the arguments.</summary>
    public async Task<string> KubectlAsync(string arguments, string input = "")
    {
        ToolResult result = await Plane.KubectlAsync(arguments.Split(' '), input);
        result.AssertSuccess();
        return result.Output.Trim();
    }

    public async Task<JsonNode> GetAsync(string query) =>
        JsonNode.Parse(await KubectlAsync($"get --raw={Resources}/{query}"))!;

    public async Task<string[]> ListAsync(string query) =>
        [.. (await GetAsync(query))["items"]!.AsArray().Select(item => item!.ToJsonString())];

    /// <summary>Starts a watch that prints each event's type, name and label <c>v</c>.</summary>
    public BackgroundProgram Watch(string resource) => Plane.StartKubectl(
        "get", resource, "--watch", "--output-watch-events",
        """--output=jsonpath={.type} {.object.metadata.name} {.object.metadata.labels.v}{"\n"}""");

    public async Task AssertConflictAsync(string stale) => Assert.Matches(
        "Conflict.*has been modified", (await Plane.KubectlAsync(["replace", "--filename=-"], stale)).Error);

    /// <summary>Creates empty objects, and repeats the requests that a fault interrupts.</summary>
    public async Task CreateAsync(string resource, IEnumerable<string> names)
    {
        int port = FreePorts.Take(1)[0];
        using BackgroundProgram proxy = Plane.StartKubectl("proxy", $"--port={port}");
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        await Parallel.ForEachAsync(names, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (name, token) =>
            await Wait.PassesAsync(async () =>
            {
                using HttpResponseMessage response = await http.PostAsJsonAsync(
                    $"http://127.0.0.1:{port}{Resources}/{resource}", new { metadata = new { name } }, token);
                Assert.True(response.StatusCode is HttpStatusCode.Created or HttpStatusCode.Conflict, $"{response}");
            }));
    }

    public ValueTask DisposeAsync() => Plane.DisposeAsync();
}
