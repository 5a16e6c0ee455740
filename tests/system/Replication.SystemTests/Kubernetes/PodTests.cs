using System.Net;

namespace Replication.SystemTests.Kubernetes;

/// <summary>Follows docs/operate/kubernetes.md with containers in place of pods. Needs root and Docker.</summary>
[Collection(nameof(PodTests))]
[CollectionDefinition(nameof(PodTests), DisableParallelization = true)]
public sealed class PodTests(ITestOutputHelper output)
{
    private const string Patience = "--timeout=2min";

    [Fact]
    public async Task A_cluster_is_founded_once_and_survives_new_addresses_and_a_lost_volume()
    {
        await using PodRunner runner = new();
        await runner.SetUpAsync();
        try
        {
            Pod[] nodes = await FoundAsync(runner);
            await MoveAsync(runner, nodes);
            await LoseVolumeAsync(runner, nodes);
            await ReplaceAsync(runner, nodes);
            await ScaleAsync(runner, nodes);
        }
        finally
        {
            foreach (Pod pod in runner.Pods)
            {
                output.WriteLine($"== {pod}\n{await pod.LogAsync()}");
            }
        }
    }

    // The last pod starts first, and the Job starts while the other names do not resolve.
    private static async Task<Pod[]> FoundAsync(PodRunner runner)
    {
        Pod[] nodes = new Pod[3];
        nodes[2] = await runner.StartNodeAsync(2);
        Pod job = await runner.StartJobAsync();
        await AssertWaitingAsync(nodes[2]);
        nodes[0] = await runner.StartNodeAsync(0);
        await AssertWaitingAsync(nodes[0]);
        Assert.Empty(IdentitiesOf(runner, 0).Concat(IdentitiesOf(runner, 2)));
        nodes[1] = await runner.StartNodeAsync(1);

        Assert.Equal(0, await job.ExitCodeAsync());
        Assert.Contains("Founded the cluster", await job.LogAsync(), StringComparison.Ordinal);
        await Task.WhenAll(nodes.Select(node => node.UntilReadyAsync()));
        (await nodes[0].ExecAsync("put", "greeting", "first-value", Patience)).AssertSuccess();

        // A busy machine may cause findings, so the exit code is not checked.
        ToolResult doctor = await nodes[0].ExecAsync("doctor", "--sample=1s", Patience);
        Assert.True(doctor.Output.Contains("Checked 3 nodes", StringComparison.Ordinal), $"{doctor}");
        Assert.Equal(HttpStatusCode.Forbidden, await nodes[0].GetAsync("http", "/dashboard/state"));
        Assert.Equal(HttpStatusCode.OK, await nodes[0].GetAsync("http", "/metrics"));
        return nodes;
    }

    // Running peers must find one pod at a new address, and a running client must find all of them.
    private static async Task MoveAsync(PodRunner runner, Pod[] nodes)
    {
        Pod watcher = await runner.StartJobAsync("watch", "greeting", "--from-revision=1", "--limit=2", Patience);
        await watcher.UntilLoggedAsync("first-value");
        nodes[0] = await RestartAsync(runner, nodes[0], 0);
        await nodes[0].UntilReadyAsync();

        await Task.WhenAll(nodes.Select(node => node.TerminateAsync()));

        // One volume returns as if root had written it.
        (await Tool.RunAsync("chown", ["-R", "0:0", Path.Combine(runner.VolumeOf(1), "founder")])).AssertSuccess();
        nodes[1] = await runner.StartNodeAsync(1);
        await nodes[1].UntilLoggedAsync("\"event\":\"ready\"");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await nodes[1].ProbeAsync("readinessProbe"));
        nodes[2] = await runner.StartNodeAsync(2);
        nodes[0] = await runner.StartNodeAsync(0);
        await Task.WhenAll(nodes.Select(node => node.UntilReadyAsync()));

        await AssertValueAsync(nodes[2], "first-value");
        (await nodes[2].ExecAsync("put", "greeting", "second-value", Patience)).AssertSuccess();
        await watcher.UntilLoggedAsync("second-value");
    }

    private static async Task LoseVolumeAsync(PodRunner runner, Pod[] nodes)
    {
        await nodes[1].TerminateAsync();
        Directory.Delete(runner.VolumeOf(1), recursive: true);
        nodes[1] = await runner.StartNodeAsync(1);
        await AssertWaitingAsync(nodes[1]);

        Pod job = await runner.StartJobAsync();
        Assert.Equal(9, await job.ExitCodeAsync());
        Assert.Contains("these nodes have no data: 2", await job.LogAsync(), StringComparison.Ordinal);
        await AssertWaitingAsync(nodes[1]);
        Assert.Empty(IdentitiesOf(runner, 1));
    }

    private static async Task ReplaceAsync(PodRunner runner, Pod[] nodes)
    {
        ToolResult replaced = await nodes[0].ExecAsync("node", "replace", "2", PodRunner.AddressOf(1), Patience);
        Assert.True(replaced.Output.Contains("Node 4 has replaced node 2", StringComparison.Ordinal), $"{replaced}");
        nodes[1] = await RestartAsync(runner, nodes[1], 1);
        await nodes[1].UntilReadyAsync();

        // The remaining majority includes node 4.
        await nodes[0].TerminateAsync();
        await AssertValueAsync(nodes[1], "second-value");
    }

    private static async Task ScaleAsync(PodRunner runner, Pod[] nodes)
    {
        nodes[0] = await runner.StartNodeAsync(0);
        Pod added = await runner.StartNodeAsync(3);
        await AssertWaitingAsync(added);

        (await nodes[0].ExecAsync("node", "add", PodRunner.AddressOf(3), Patience)).AssertSuccess();
        await added.UntilReadyAsync();

        (await nodes[0].ExecAsync("node", "drain", "5")).AssertSuccess();
        (await nodes[0].ExecAsync("node", "remove", "5")).AssertSuccess();
        await added.TerminateAsync();
        await AssertValueAsync(nodes[0], "second-value");
    }

    private static async Task<Pod> RestartAsync(PodRunner runner, Pod pod, int ordinal)
    {
        await pod.TerminateAsync();
        return await runner.StartNodeAsync(ordinal);
    }

    private static async Task AssertWaitingAsync(Pod node)
    {
        await node.UntilLoggedAsync("\"event\":\"waiting\"");
        Assert.Equal(HttpStatusCode.OK, await node.ProbeAsync("startupProbe"));
        Assert.Equal(HttpStatusCode.OK, await node.ProbeAsync("livenessProbe"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await node.ProbeAsync("readinessProbe"));
    }

    private static async Task AssertValueAsync(Pod pod, string expected)
    {
        ToolResult read = await pod.ExecAsync("get", "greeting", Patience);
        read.AssertSuccess();
        Assert.Equal(expected, read.Output.Trim());
    }

    private static string[] IdentitiesOf(PodRunner runner, int ordinal) =>
        Directory.GetFiles(runner.VolumeOf(ordinal), "identity", SearchOption.AllDirectories);
}
