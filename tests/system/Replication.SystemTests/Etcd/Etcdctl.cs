using System.Text.Json.Nodes;

namespace Replication.SystemTests.Etcd;

/// <summary>Runs etcdctl. Spaces separate the arguments.</summary>
internal sealed class Etcdctl(string endpoints)
{
    public BackgroundProgram Start(string arguments) => new("etcdctl", Line(arguments));

    public Task<ToolResult> TryAsync(string arguments, string input = "") =>
        Tool.RunAsync("etcdctl", Line(arguments), input, minutes: 5);

    /// <summary>Runs a command that must succeed, and joins its lines with spaces.</summary>
    public async Task<string> RunAsync(string arguments, string input = "")
    {
        ToolResult result = await TryAsync(arguments, input);
        result.AssertSuccess();
        return string.Join(' ', result.Lines);
    }

    public async Task<JsonNode> JsonAsync(string arguments) => JsonNode.Parse(await RunAsync($"{arguments} -w json"))!;

    public Task UntilAsync(string arguments, string pattern) =>
        Wait.PassesAsync(async () => Assert.Matches(pattern, await RunAsync(arguments)));

    private string[] Line(string arguments) =>
        $"--endpoints={endpoints} --dial-timeout=1m --command-timeout=1m {arguments}".Split(' ');
}
