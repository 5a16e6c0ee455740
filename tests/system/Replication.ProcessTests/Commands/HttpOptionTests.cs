using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Replication.Cli;
using Replication.Cli.Http;
using Replication.Cli.Telemetry;

namespace Replication.ProcessTests.Commands;

public sealed class HttpOptionTests : ToolTestBase
{
    [Theory]
    [InlineData("")]
    [InlineData("8080")]
    [InlineData("127.0.0.1")]
    [InlineData("127.0.0.1:65536")]
    [InlineData("127.0.0.1:-1")]
    [InlineData("ftp://127.0.0.1:8080")]
    [InlineData("http://127.0.0.1:8080/metrics")]
    [InlineData("http://http://127.0.0.1:8080")]
    public void An_invalid_address_is_refused(string text) =>
        Assert.Contains("IP:PORT", Assert.Throws<FormatException>(() => HttpAddress.Parse(text)).Message);

    [Theory]
    [InlineData("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "127.0.0.1:4317")]
    [InlineData("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json")]
    public void An_invalid_OTLP_variable_is_named(string name, string value)
    {
        Dictionary<string, string> variables =
            new() { ["OTEL_EXPORTER_OTLP_ENDPOINT"] = "http://127.0.0.1:4317", [name] = value };

        NodeException error =
            Assert.Throws<NodeException>(() => OtlpSignal.Read("TRACES", variables.GetValueOrDefault));

        Assert.StartsWith(name, error.Message);
    }

    [Fact]
    public async Task A_server_does_not_start_with_an_unusable_address()
    {
        using TcpListener taken = new(IPAddress.Loopback, 0);
        taken.Start();
        string[] dev = ["dev", "--nodes", "1", "--port", $"{FreePorts.Take(1)[0]}", "--data-directory", PathOf("data")];

        await FailAsync(2, "IP:PORT or https://IP:PORT is expected", [.. dev, "--http", "8080"]);
        await FailAsync(2, "there is no --certificate", [.. dev, "--http", "https://127.0.0.1:0"]);
        await FailAsync(
            (int)ExitCode.BadAddress, $"Cannot listen on --http {taken.LocalEndpoint}",
            [.. dev, "--http", $"{taken.LocalEndpoint}"]);

        Assert.False(Directory.Exists(PathOf("data")));
    }

    [Fact]
    public async Task With_a_policy_metrics_need_a_right_in_every_store_and_probes_need_none()
    {
        await SucceedAsync("certs", "--output", PathOf(""), "--nodes", "1", "--clients", "scraper");
        await File.WriteAllTextAsync(PathOf("policy.yaml"), """
            version: 1
            principals:
              monitor: [{subject: monitor}, {certificate: scraper}]
              app: [{subject: app}]
            rules:
              - {principals: [monitor], stores: ["*"], prefixes: [unused/], allow: [read]}
              - {principals: [app], stores: [kv], allow: [read, write]}
            """);
        Uri server = await StartNodeAsync(
            "--policy", PathOf("policy.yaml"), "--token-keys", PathOf("token.pem"), "--token-issuer", "dev",
            "--token-audience", "replication");
        string monitor = (await SucceedAsync("token", "monitor", "--key", PathOf("token.key"))).Trim();
        string app = (await SucceedAsync("token", "app", "--key", PathOf("token.key"))).Trim();
        using X509Certificate2 scraper =
            X509Certificate2.CreateFromPemFile(PathOf("scraper.pem"), PathOf("scraper.key"));

        Assert.Equal("200 live\n", await GetAsync(new(server, "health/live")));
        Assert.Matches("^(200|503 not) ready\n$", await GetAsync(new(server, "health/ready")));
        Assert.Matches("(?s)^200 <!doctype html>", await GetAsync(server));
        Uri metrics = new(server, "metrics");
        Assert.StartsWith("401 Metrics need a token", await GetAsync(metrics));
        Assert.StartsWith("401 Metrics need a token", await GetAsync(metrics, monitor[..^8] + "AAAAAAAA"));
        Assert.StartsWith("403 Metrics need a token", await GetAsync(metrics, app));
        Assert.Matches("(?s)^200 .*\"payroll\"", await GetAsync(metrics, monitor));
        Assert.Matches("(?s)^200 .*\"payroll\"", await GetAsync(metrics, certificate: scraper));

        // A cached scrape must not reach the next caller.
        Assert.StartsWith("401 Metrics need a token", await GetAsync(metrics));
    }

    [Theory]
    [InlineData("none", "403", "403")]
    [InlineData("metrics", "200", "403")]
    [InlineData("metrics,dashboard", "200", "200")]
    public async Task A_node_that_requires_certificates_shows_only_probes_and_what_was_opened_without_one(
        string anonymous, string metrics, string dashboard)
    {
        await SucceedAsync("certs", "--output", PathOf(""), "--nodes", "1");
        string[] opened = anonymous == "none" ? [] : ["--http-anonymous", anonymous];
        Uri server = await StartNodeAsync(["--require-client-certificate", "true", .. opened]);
        using X509Certificate2 client = X509Certificate2.CreateFromPemFile(PathOf("client.pem"), PathOf("client.key"));

        Assert.Equal("200 live\n", await GetAsync(new(server, "health/live")));
        Assert.StartsWith(metrics, await GetAsync(new(server, "metrics")));
        Assert.StartsWith(dashboard, await GetAsync(server));
        Assert.StartsWith(dashboard, await GetAsync(new(server, "dashboard/state")));
        Assert.Matches("(?s)^200 .*payroll", await GetAsync(new(server, "metrics"), certificate: client));
        Assert.Matches("(?s)^200 .*payroll", await GetAsync(new(server, "dashboard/state"), certificate: client));
    }

    [Fact]
    public async Task The_series_of_deleted_stores_do_not_accumulate()
    {
        int port = FreePorts.Take(1)[0];
        using HttpClient client = new(new SocketsHttpHandler { UseProxy = false });
        await WithDevAsync(["--nodes=1", $"--http=127.0.0.1:{port}"], async () =>
        {
            await SucceedAsync("store", "create", "gone", "--partitions", "50", "--replicas", "1");
            await ScrapeUntilAsync(text => text.Contains("\"gone#49/50\"", StringComparison.Ordinal));
            await SucceedAsync("store", "delete", "gone", "--yes");
            await SucceedAsync("store", "create", "gone-too", "--partitions", "50", "--replicas", "1");
            await SucceedAsync("store", "delete", "gone-too", "--yes");

            // The other groups keep their series, and go on counting.
            await ScrapeUntilAsync(text => !text.Contains("\"gone#", StringComparison.Ordinal)
                && Regex.IsMatch(text, "(?m)^replication_raft_elections_total.*\"kv\".* 0"));
            await SucceedAsync("put", "a", "1");
            await ScrapeUntilAsync(
                text => Regex.IsMatch(text, "(?m)^replication_request_duration_seconds_count.*\"write\".* 1"));
        });

        async Task ScrapeUntilAsync(Func<string, bool> isExpected)
        {
            await ForAsync(() => client.GetStringAsync($"http://127.0.0.1:{port}/metrics"), isExpected);
        }
    }

    private async Task<Uri> StartNodeAsync(params string[] access)
    {
        string[] node =
        [
            "--node-id", "1", "--cluster-id", (await File.ReadAllTextAsync(PathOf("cluster-id"))).Trim(),
            "--data-directory", PathOf("data"), "--authority", PathOf("ca.pem"), "--certificate", PathOf("node1.pem"),
            "--certificate-key", PathOf("node1.key"),
        ];
        await SucceedAsync(["init", "--member", $"1=127.0.0.1:{FreePorts.Take(1)[0]}", .. node]);
        Process process = Start(["run", .. node, "--stores", "kv,payroll", "--http", "https://127.0.0.1:0", .. access]);
        Uri address = new($"{JsonNode.Parse(await NextLineAsync(process))!["address"]}");
        Assert.Contains("\"ready\"", await NextLineAsync(process));
        return address;
    }

    private async Task<string> GetAsync(Uri address, string? token = null, X509Certificate2? certificate = null)
    {
        using X509Certificate2 authority = X509CertificateLoader.LoadCertificateFromFile(PathOf("ca.pem"));
        using SocketsHttpHandler handler = new() { UseProxy = false };
        handler.SslOptions.ClientCertificates = certificate is null ? null : [certificate];
        handler.SslOptions.CertificateChainPolicy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { authority },
            RevocationMode = X509RevocationMode.NoCheck,
        };
        using HttpClient client = new(handler);
        client.DefaultRequestHeaders.Authorization = token is null ? null : new("Bearer", token);
        using HttpResponseMessage response = await client.GetAsync(address);
        return $"{(int)response.StatusCode} {await response.Content.ReadAsStringAsync()}";
    }
}
