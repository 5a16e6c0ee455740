using System.Net;
using System.Text.Json.Nodes;

namespace Replication.SystemTests.Etcd;

[Collection(nameof(EtcdCluster))]
public sealed class ApiServerTests
{
    private const string Definition = """
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: { name: widgets.example.com }
        spec:
          group: example.com
          scope: Namespaced
          names: { plural: widgets, kind: Widget }
          versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
        """;

    private const string Widget = """
        { "apiVersion": "example.com/v1", "kind": "Widget", "metadata": { "name": "a", "labels": { "v": "1" } } }
        """;

    // Compaction needs the admin right.
    private const string Policy = """
        version: 1
        principals: {apiserver: [{certificate: client}]}
        rules: [{principals: [apiserver], stores: [kv], allow: [read, write, admin]}]
        """;

    [Fact]
    public async Task Custom_resources_conflicts_watches_and_pages_work_under_mutual_TLS_and_a_policy()
    {
        await using EtcdCluster cluster = new() { Policy = Policy };
        await cluster.InitializeAsync();
        await using ApiServer api = new();
        await api.StartAsync(
            cluster.Endpoints, $"--etcd-cafile={cluster.PathOf("ca.pem")}",
            $"--etcd-certfile={cluster.PathOf("client.pem")}", $"--etcd-keyfile={cluster.PathOf("client.key")}");

        await WithWatchedWidgetAsync(api, async () =>
        {
            await api.CreateAsync("secrets", Names(30));
            await AssertPagesAsync(api, Names(30), pageSize: 8, () => Task.CompletedTask);
        });

        Uri metrics = new($"{cluster.Urls[0]}/metrics");
        using HttpClient allowed = cluster.CreateClient(), unlisted = cluster.CreateClient("operator");
        using HttpResponseMessage denied = await unlisted.GetAsync(metrics);
        Assert.Equal(HttpStatusCode.Forbidden, denied.StatusCode);
        allowed.DefaultRequestVersion = HttpVersion.Version20;
        Assert.Contains("replication_raft_has_leader", await allowed.GetStringAsync(metrics), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Twenty_thousand_objects_are_created_and_listed_while_leaders_are_killed()
    {
        await using EtcdCluster cluster = new();
        await cluster.InitializeAsync();
        await using ApiServer api = new();
        await api.StartAsync(cluster.Endpoints);
        string[] names = Names(20_000);

        await WithWatchedWidgetAsync(api, async () =>
        {
            Task creating = api.CreateAsync("secrets", names);
            await Wait.PassesAsync(() => api.GetAsync($"secrets/{names[500]}"));
            await cluster.KillLeaderAsync();
            Assert.False(creating.IsCompleted);
            await creating;
            await cluster.StartAsync();
            await AssertPagesAsync(api, names, pageSize: 500, cluster.KillLeaderAsync);
        });
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task After_a_failover_that_loses_writes_the_running_server_lists_the_surviving_data()
    {
        await using EtcdCluster primary = new(), standby = new();
        await Task.WhenAll(primary.InitializeAsync().AsTask(), standby.InitializeAsync().AsTask());
        await standby.ReplicationAsync($"link create dr --source {primary.NodeEndpoints}");
        await using LoadBalancer balancer = new(primary.Ports);
        await using ApiServer api = new();
        await api.StartAsync(balancer.Url);
        await api.CreateAsync("configmaps", ["changed", "deleted", "kept"]);
        string[] surviving = await api.ListAsync("configmaps");
        await primary.ReplicationAsync("put shipped 1 --durability geo:dr");
        await standby.ReplicationAsync("link pause dr");

        await api.CreateAsync("configmaps", Names(200));
        await api.KubectlAsync("delete configmap deleted");
        await api.KubectlAsync("label configmap changed v=lost");
        string lost = await api.KubectlAsync("get configmap changed --output=json");
        await Wait.PassesAsync(async () =>
            Assert.Equal(202, (await api.ListAsync("configmaps?resourceVersion=0")).Length));
        await primary.Nodes.KillAllAsync();
        await standby.ReplicationAsync("link failover dr --yes");
        balancer.Ports = standby.Ports;

        // A consistent list may fail for a while, but the first one that succeeds must be right.
        string[] listed = [];
        await Wait.PassesAsync(async () => listed = await api.ListAsync("configmaps"));
        Assert.Equal(surviving, listed);
        await Wait.PassesAsync(async () =>
            Assert.Equal(surviving, await api.ListAsync("configmaps?resourceVersion=0")));
        await api.AssertConflictAsync(lost);
        await WithWatchedWidgetAsync(api, () => Task.CompletedTask);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_server_starts_on_data_imported_from_etcd()
    {
        using RealEtcd etcd = new();
        Etcdctl source = new(etcd.Url);
        string[] original;
        await using (ApiServer old = new())
        {
            await old.StartAsync(etcd.Url, "--etcd-compaction-interval=10s");
            await old.CreateAsync("configmaps", Names(500));
            await old.KubectlAsync("create --filename=-", """
                { "apiVersion": "v1", "kind": "Event", "metadata": { "name": "leased" }, "involvedObject": {} }
                """);
            await source.UntilAsync("get compact_rev_key", "compact_rev_key");
            original = await old.ListAsync("configmaps");
        }

        await using EtcdCluster cluster = new();
        await cluster.InitializeAsync();
        await cluster.ReplicationAsync($"import --from-etcd {etcd.Url}");
        Etcdctl copy = new(cluster.Endpoints);
        string stored = $"{(await source.JsonAsync("get / --from-key"))["kvs"]}";
        Assert.Matches("\"lease\"", stored);
        Assert.Equal(stored, $"{(await copy.JsonAsync("get / --from-key"))["kvs"]}");
        etcd.Kill();

        await using ApiServer api = new();
        await api.StartAsync(cluster.Endpoints, "--etcd-compaction-interval=10s");
        Assert.Equal(original, await api.ListAsync("configmaps"));
        await api.KubectlAsync("label configmap object-00000 v=1");
        JsonNode updated = await api.GetAsync("configmaps/object-00000");
        await WithWatchedWidgetAsync(api, () => Task.CompletedTask);
        await Wait.PassesAsync(async () => Assert.Matches(
            "has been compacted",
            (await copy.TryAsync($"get x --rev={updated["metadata"]!["resourceVersion"]}")).Error));
    }

    private static string[] Names(int count) => [.. Enumerable.Range(0, count).Select(i => $"object-{i:D5}")];

    /// <summary>Creates and watches a custom resource before an action, and updates and deletes it after.</summary>
    private static async Task WithWatchedWidgetAsync(ApiServer api, Func<Task> action)
    {
        await api.KubectlAsync("create --validate=false --filename=-", Definition);
        await Wait.PassesAsync(() => api.KubectlAsync("get widgets"));
        string first = await api.KubectlAsync("create --validate=false --filename=- --output=json", Widget);
        using BackgroundProgram watch = api.Watch("widgets");
        await watch.PrintsAsync("ADDED a 1");

        await action();

        await api.KubectlAsync("label widget a v=2 --overwrite");
        await api.AssertConflictAsync(first);
        await api.KubectlAsync("delete widget a");
        await watch.PrintsAsync("ADDED a 1\nMODIFIED a 2\nDELETED a 2");

        // The cache of an idle resource can serve a consistent list only after a progress notification.
        await Wait.PassesAsync(async () =>
        {
            await api.ListAsync("podtemplates");
            Assert.Matches(
                """consistent_read_total\{fallback="false".*resource="podtemplates",success="true"}""",
                await api.KubectlAsync("get --raw=/metrics"));
        });
    }

    private static async Task AssertPagesAsync(ApiServer api, string[] names, int pageSize, Func<Task> afterFirstPage)
    {
        List<string> listed = [];
        for (string? next = ""; next is not null;)
        {
            JsonNode page = await api.GetAsync($"secrets?limit={pageSize}&continue={next}");
            listed.AddRange(page["items"]!.AsArray().Select(item => $"{item!["metadata"]!["name"]}"));
            Assert.Equal(names.Length - listed.Count, (int?)page["metadata"]!["remainingItemCount"] ?? 0);
            if (next is "")
            {
                Assert.Equal(pageSize, listed.Count);
                await api.KubectlAsync($"delete secret {names[^1]}");
                await afterFirstPage();
            }

            next = (string?)page["metadata"]!["continue"];
        }

        Assert.Equal(names, listed);
        Assert.Equal(
            names[..^1].Select(name => $"secret/{name}"),
            (await api.KubectlAsync($"get secrets --chunk-size={pageSize} --output=name")).Split('\n'));
    }
}
