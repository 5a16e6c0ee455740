using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Replication.SystemTests.Native;

public sealed class EncryptionTests
{
    [Fact]
    public async Task An_encrypted_node_rotates_its_key_and_needs_it_offline()
    {
        await using ToolProcesses tool = new();
        string address = $"127.0.0.1:{FreePorts.Take(1).Single()}";
        string node = $"--data-directory data --node-id 1 --cluster-id {Guid.NewGuid()} --member 1={address}";
        string client = $"--endpoints {address} --timeout 1min";
        await tool.RunAsync("keys create master.key");
        await tool.RunAsync($"init {node}");
        Process server = await tool.ServeAsync($"run {node} --encryption-key master.key --write-timeout 1min");
        await tool.RunAsync($"put secret-key secret-value {client}");

        string[] keys = (await tool.RunAsync("keys rotate master.key --json")).Trim().Split('\n');
        string current = $"{JsonNode.Parse(keys[1])!["keyId"]}";
        await Wait.UntilAsync(async () => (await tool.RunAsync($"status {client}")).Contains(
            $"No plain text remains. No node needs a key other than {current}.", StringComparison.Ordinal));
        server.Kill();
        await server.WaitForExitAsync();

        Assert.All(
            Directory.GetFiles(tool.PathOf("data"), "*", SearchOption.AllDirectories),
            path => Assert.Equal(-1, File.ReadAllBytes(path).AsSpan().IndexOf("secret-"u8)));
        await tool.RunAsync($"repair {node}", exitCode: 2);
        await tool.RunAsync($"repair {node} --encryption-key master.key");
        await tool.ServeAsync($"run {node} --encryption-key master.key");
        Assert.Contains("secret-value", await tool.RunAsync($"get secret-key {client}"));
    }
}
