namespace Replication.SystemTests.Kubernetes;

/// <summary>Runs the rollout script against the real controllers. The test stands in for the kubelet: it marks pods
/// ready, and answers <c>kubectl exec</c>.</summary>
[Collection(nameof(PodTests))]
[Trait("Size", "Full")]
public sealed class RolloutTests(ControlPlane plane) : IClassFixture<ControlPlane>
{
    private const string Script = """
        kubectl() { case " $* " in *" exec "*) echo "{\"reachable\":$REACHABLE}" ;; *) command kubectl "$@" ;; esac; }
        . "$0"
        """;

    [Fact]
    public async Task A_pod_stops_only_while_all_others_are_ready_and_reachable()
    {
        await KubectlAsync("apply", "--filename", Path.Combine(Manifests.Folder, "cluster.yaml"));
        await MarkReadyAsync(2);
        await KubectlAsync("set", "env", "statefulset/replication", "CHANGED=1");
        await ExpectAsync("replication-0 replication-1 to be ready", updated: "");

        await MarkReadyAsync(1);
        await ExpectAsync("stable for 35 s", updated: "");

        await KubectlAsync("patch", "statefulset/replication", "--patch", """{"spec":{"minReadySeconds":0}}""");
        await ExpectAsync("to be reachable", updated: "", isReachable: false);
        await ExpectAsync("replication-0 to be ready", updated: "0");
        await MarkReadyAsync(0);
        await ExpectAsync("replication-2 to be ready", updated: "0 2");
        await MarkReadyAsync(2);
        await ExpectAsync("replication-1 to be ready", updated: "0 1 2");
        await MarkReadyAsync(1);
        await ExpectAsync("All 3 pods are ready and up to date", updated: "0 1 2");
    }

    // The script keeps no state, so it is repeated until the controllers have caught up.
    private async Task ExpectAsync(string words, string updated, bool isReachable = true)
    {
        ToolResult result;
        int timeout = 0;
        do
        {
            timeout += 3;
            result = await Tool.RunAsync("env",
            [
                $"TIMEOUT={timeout}", $"REACHABLE={(isReachable ? "true" : "false")}", "sh", "-c", Script,
                Path.Combine(Manifests.Folder, "rollout"), .. plane.KubectlOptions,
            ]);
            Assert.True(timeout < 30, $"{result}");
        }
        while (!result.Output.Contains(words, StringComparison.Ordinal));

        Assert.Equal(words.StartsWith("All", StringComparison.Ordinal) ? 0 : 1, result.ExitCode);
        string revision = await KubectlAsync("get", "statefulset/replication", "-ojsonpath={.status.updateRevision}");
        string pods = await KubectlAsync(
            "get", "pods", $"--selector=controller-revision-hash={revision}", "-ojsonpath={.items[*].metadata.name}");
        Assert.Equal(updated, pods.Replace("replication-", "", StringComparison.Ordinal));
    }

    private async Task MarkReadyAsync(int ordinal)
    {
        await plane.UntilAsync(output => output.Split(' ').Length == 3, "get", "pods", "-ojsonpath={.items[*].kind}");
        await KubectlAsync(
            "patch", $"pod/replication-{ordinal}", "--subresource=status", "--patch",
            """{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}""");
    }

    private async Task<string> KubectlAsync(params string[] arguments)
    {
        ToolResult result = await plane.KubectlAsync(arguments);
        result.AssertSuccess();
        return result.Output;
    }
}
