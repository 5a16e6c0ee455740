namespace Replication.SystemTests.Kubernetes;

/// <summary>Gives the sample's manifests to a real API server. Needs etcd, kubectl and the Kubernetes servers.
/// </summary>
[Collection(nameof(PodTests))]
public sealed class ManifestTests(ControlPlane plane) : IClassFixture<ControlPlane>
{
    private static readonly string Cluster = File.ReadAllText(Path.Combine(Manifests.Folder, "cluster.yaml"));

    [Fact]
    public async Task The_manifests_are_accepted_and_all_pods_are_created_before_any_is_ready()
    {
        string space = await CreateNamespaceAsync();
        foreach (string file in Manifests.Files)
        {
            (await ApplyAsync(space, await File.ReadAllTextAsync(file))).AssertSuccess();
        }

        await plane.UntilAsync(
            output => output == "replication-0.replication-peers replication-1.replication-peers "
                + "replication-2.replication-peers ",
            "get", "pods", space, "--selector=app.kubernetes.io/name=replication",
            "--output=jsonpath={range .items[*]}{.spec.hostname}.{.spec.subdomain} {end}");
        await plane.UntilAsync(
            output => output.StartsWith("pod/", StringComparison.Ordinal),
            "get", "pods", space, "--selector=job-name=replication-bootstrap", "--output=name");

        // The controller must leave restarts to the rollout script.
        await plane.UntilAsync(
            output => output == "OnDelete",
            "get", "statefulset/replication", space, "--output=jsonpath={.spec.updateStrategy.type}");

        // The budget covers the nodes and not the Job's pod.
        await plane.UntilAsync(
            output => output == "2 of 3", "get", "poddisruptionbudget/replication", space,
            "--output=jsonpath={.status.desiredHealthy} of {.status.expectedPods}");
    }

    [Theory]
    [InlineData("publishNotReadyAddresses:", "publishUnreadyAddresses:", "unknown field")]
    [InlineData("podManagementPolicy: Parallel", "podManagementPolicy: Together", "spec.podManagementPolicy")]
    [InlineData("runAsNonRoot: true", "runAsNonRoot: false", "violate PodSecurity")]
    public async Task A_mistake_in_a_manifest_is_refused(string correct, string wrong, string message)
    {
        ToolResult result =
            await ApplyAsync(await CreateNamespaceAsync(), Cluster.Replace(correct, wrong, StringComparison.Ordinal));

        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains(message, result.Error, StringComparison.Ordinal);
    }

    private Task<ToolResult> ApplyAsync(string space, string yaml) =>
        plane.KubectlAsync(["apply", space, "--validate=strict", "--warnings-as-errors", "--filename=-"], yaml);

    // Returns the option that selects it.
    private async Task<string> CreateNamespaceAsync()
    {
        string name = $"test-{Guid.NewGuid():N}";
        ToolResult created = await plane.KubectlAsync(["create", "--filename=-"], $"""
            apiVersion: v1
            kind: Namespace
            metadata:
              name: {name}
              labels:
                pod-security.kubernetes.io/enforce: restricted
                pod-security.kubernetes.io/warn: restricted
            """);
        created.AssertSuccess();
        return $"--namespace={name}";
    }
}
