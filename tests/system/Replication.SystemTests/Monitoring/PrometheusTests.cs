using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Replication.SystemTests.Monitoring;

/// <summary>Checks samples/Monitoring with the real Prometheus and promtool.</summary>
public sealed partial class PrometheusTests : IAsyncLifetime
{
    private readonly ToolProcesses _tool = new();
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(10);
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    private static string Rules => File.ReadAllText(Sample("alerts.yml"));

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _tool.DisposeAsync();
        _http.Dispose();
    }

    [Fact]
    public async Task Promtool_accepts_the_configuration_and_every_rule_passes_its_test()
    {
        (await Tool.RunAsync("promtool", ["check", "config", Sample("prometheus.yml")])).AssertSuccess();
        (await Tool.RunAsync("promtool", ["test", "rules", Sample("alerts.test.yml")])).AssertSuccess();

        string tests = await File.ReadAllTextAsync(Sample("alerts.test.yml"));
        Assert.All(Alerts(), alert => Assert.Contains($"- alertname: {alert.Name}\n", tests, StringComparison.Ordinal));
    }

    [Fact]
    public void Every_alert_links_to_a_troubleshooting_section()
    {
        string[] sections = [.. File.ReadLines(Path.Combine(Tool.RepositoryRoot, "docs/operate/troubleshooting.md"))
            .Where(line => line.StartsWith("## ", StringComparison.Ordinal))
            .Select(line => $"docs/operate/troubleshooting.md#{line[3..].Replace(' ', '-').ToLowerInvariant()}")];

        Assert.NotEmpty(Alerts());
        Assert.All(Alerts(), alert => Assert.Contains(alert.Runbook, sections));
    }

    [Fact]
    public async Task Prometheus_scrapes_every_metric_that_the_rules_and_the_Grafana_dashboard_use()
    {
        Process standby = await StartServersAsync();
        await PassesAsync(() => _tool.RunAsync($"store create placed --replicas 1 --endpoints {Address(0)}"));
        StartPrometheus();
        string grafana = await File.ReadAllTextAsync(Sample("grafana.json"));
        string[] used = [.. MetricOrLabel().Matches(Rules + grafana).Select(match => match.Value).Distinct()];
        string[] queries = [.. JsonNode.Parse(grafana)!["panels"]!.AsArray()
            .SelectMany(panel => panel!["targets"]?.AsArray() ?? [])
            .Select(target => Variable().Replace($"{target!["expr"]}", ".*")
                .Replace("$__rate_interval", "1m", StringComparison.Ordinal))];
        Assert.NotEmpty(queries);

        await PassesAsync(async () => Assert.Empty(
            used.Except(await ListAsync("labels")).Except(await ListAsync("label/__name__/values"))));
        foreach (string query in queries)
        {
            await PassesAsync(async () => Assert.True((await QueryAsync(query)).Count > 0, $"No series: {query}"));
        }

        JsonArray rules = (await GetAsync("rules"))["groups"]![0]!["rules"]!.AsArray();
        Assert.Equal(Alerts().Length, rules.Count);
        Assert.All(rules, rule => Assert.Null(rule!["lastError"]));

        // A former leader must stop exporting its followers, or their last values would keep an alert firing.
        const string Followers = "replication_raft_follower_active{replication_group_name!='(catalog)'}";
        for (int leader = 1; leader <= 2; leader++)
        {
            await _tool.RunAsync($"transfer-leader {leader} --endpoints {Address(0)},{Address(1)}");
            await PassesAsync(async () => Assert.Equal(
                $"{3 - leader}", $"{Assert.Single(await QueryAsync(Followers))!
                    ["metric"]!["replication_peer_id"]}"));
        }

        standby.Kill();
        await PassesAsync(async () => Assert.Single(await QueryAsync("ALERTS{alertname='ReplicationNodeDown'}")));
    }

    [GeneratedRegex(@"\b(replication|otel)_\w+")]
    private static partial Regex MetricOrLabel();

    [GeneratedRegex(@"\$(instance|group)\b")]
    private static partial Regex Variable();

    [GeneratedRegex(@"runbook_url: (\S+)")]
    private static partial Regex Runbook();

    private static string Sample(string name) => Path.Combine(Tool.RepositoryRoot, "samples/Monitoring", name);

    private static (string Name, string Runbook)[] Alerts() => [.. Rules.Split("- alert: ").Skip(1)
        .Select(rule => (rule.Split('\n')[0], Runbook().Match(rule).Groups[1].Value))];

    // Ports 0 to 3 serve gRPC, 4 to 7 are scraped, Prometheus has 8, and 9 serves etcd clients.
    private string Address(int index) => $"127.0.0.1:{_ports[index]}";

    /// <summary>Starts and uses two nodes, a standby cluster and a gateway with a certificate.</summary>
    private async Task<Process> StartServersAsync()
    {
        _tool.Write("gateway.yaml", $$"""
            sources: {eu: {type: cluster, endpoints: ["{{Address(0)}}"], timeout: 1min} }
            mounts: [{prefix: "", sources: [eu]}]
            """);
        await _tool.RunAsync("certs --nodes 1");
        const string Tls = "--authority certs/ca.pem --certificate certs/node1.pem --certificate-key certs/node1.key";
        Guid cluster = Guid.NewGuid();
        Process[] servers = await Task.WhenAll(
            _tool.ServeAsync($"dev --json --port {_ports[2]} --nodes 1 --data-directory standby --http {Address(6)} "
                + $"--stores kv,etcd --etcd-store etcd --etcd {Address(9)}"),
            _tool.ServeAsync($"gateway --config gateway.yaml --listen {Address(3)} --http {Address(7)} {Tls} "
                + "--require-client-certificate true --http-anonymous metrics"),
            StartNodeAsync(1),
            StartNodeAsync(2));
        await _tool.RunAsync($"put a 1 --endpoints {Address(0)} --timeout 1min");
        await Task.WhenAll(
            _tool.RunAsync($"put a 1 --durability regions:5 --endpoints {Address(0)}", exitCode: 9),
            _tool.RunAsync(
                $"standby create --source {Address(0)},{Address(1)} --exclude etcd --endpoints {Address(2)} "
                + "--timeout 1min"),
            _tool.RunAsync($"get a --endpoints {Address(3)} --timeout 1min {Tls}"));
        using StringContent request = new("{}");
        (await _http.PostAsync(new Uri($"http://{Address(9)}/v3/maintenance/status"), request)).Dispose();
        return servers[0];

        async Task<Process> StartNodeAsync(int node)
        {
            string identity = $"--node-id {node} --cluster-id {cluster} --data-directory node{node}";
            await _tool.RunAsync($"init {identity} --member 1={Address(0)},2={Address(1)}");
            return await _tool.ServeAsync(
                $"run {identity} --http {Address(3 + node)} --timing wan --backup-to backups --backup-interval 10s");
        }
    }

    private void StartPrometheus()
    {
        _tool.Write("alerts.yml", Rules);
        _tool.Write("prometheus.yml", File.ReadAllText(Sample("prometheus.yml"))
            .Replace("15s", "1s", StringComparison.Ordinal)
            .Replace("\"127.0.0.1:8080\"", string.Join(", ", Enumerable.Range(4, 4).Select(i => $"\"{Address(i)}\"")),
                StringComparison.Ordinal));
        _tool.Start(new("prometheus",
        [
            "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--log.level=error",
            $"--web.listen-address={Address(8)}",
        ]));
    }

    private async Task<JsonNode> GetAsync(string path) =>
        JsonNode.Parse(await _http.GetStringAsync(new Uri($"http://{Address(8)}/api/v1/{path}")))!["data"]!;

    private async Task<IEnumerable<string>> ListAsync(string path) =>
        (await GetAsync(path)).AsArray().GetValues<string>();

    private async Task<JsonArray> QueryAsync(string query) =>
        (await GetAsync($"query?query={Uri.EscapeDataString(query)}"))["result"]!.AsArray();
}
