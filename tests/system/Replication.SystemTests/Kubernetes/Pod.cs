using System.Net;
using DotNet.Testcontainers.Containers;
using YamlDotNet.RepresentationModel;

namespace Replication.SystemTests.Kubernetes;

/// <summary>A container that stands for a pod.</summary>
internal sealed class Pod(string name, IContainer container, YamlNode template, string address) : IAsyncDisposable
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    public override string ToString() => $"{name} at {address}";

    /// <summary>Makes the request of a probe in the manifest.</summary>
    public Task<HttpStatusCode?> ProbeAsync(string probe) =>
        GetAsync(template.Text($"{probe}.httpGet.port")!, template.Text($"{probe}.httpGet.path")!);

    /// <summary>Makes a request to a named port. Returns null if nothing listens.</summary>
    public async Task<HttpStatusCode?> GetAsync(string portName, string path)
    {
        string port = template.Items("ports").Single(each => each.Text("name") == portName).Text("containerPort")!;
        try
        {
            using HttpResponseMessage response = await Http.GetAsync(new Uri($"http://{address}:{port}{path}"));
            return response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public Task UntilReadyAsync() => UntilAsync(async () => await ProbeAsync("readinessProbe") == HttpStatusCode.OK);

    public Task UntilLoggedAsync(string text) =>
        UntilAsync(async () => (await LogAsync()).Contains(text, StringComparison.Ordinal));

    public async Task<string> LogAsync()
    {
        (string output, string error) = await container.GetLogsAsync();
        return output + error;
    }

    /// <summary>Runs the entry point in the container, as <c>kubectl exec</c> would.</summary>
    public async Task<ToolResult> ExecAsync(params string[] arguments)
    {
        ExecResult result = await container.ExecAsync(["replication-pod", .. arguments]).WaitAsync(Patience);
        return new ToolResult((int)result.ExitCode!, result.Stdout, result.Stderr);
    }

    public Task<long> ExitCodeAsync() => container.GetExitCodeAsync().WaitAsync(Patience);

    /// <summary>Sends SIGTERM to the container's first process, and expects a clean exit.</summary>
    public async Task TerminateAsync()
    {
        (await Tool.RunAsync("docker", ["kill", "--signal=TERM", container.Id])).AssertSuccess();
        Assert.Equal(0, await ExitCodeAsync());
    }

    public ValueTask DisposeAsync() => container.DisposeAsync();

    private static Task UntilAsync(Func<Task<bool>> condition) => Wait.UntilAsync(async () =>
    {
        await Task.Delay(200);
        return await condition();
    });
}
