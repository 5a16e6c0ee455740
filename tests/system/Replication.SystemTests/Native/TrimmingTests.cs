using System.Buffers.Text;
using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Reflection.V1Alpha;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Data.Sqlite;
using Replication.SystemTests.Databases;

namespace Replication.SystemTests.Native;

/// <summary>Features that Native AOT could break, and that no other test runs in the tool's process.</summary>
[Collection(nameof(PostgreSqlServer))]
public sealed class TrimmingTests(PostgreSqlServer postgres)
{
    private readonly string[] _addresses = [.. FreePorts.Take(3).Select(port => $"127.0.0.1:{port}")];

    [Fact]
    public async Task Reflection_lists_and_describes_the_services()
    {
        await using ToolProcesses tool = new();
        await StartNodeAsync(tool, 0);
        using SocketsHttpHandler handler = new() { UseProxy = false };
        using GrpcChannel channel = GrpcChannel.ForAddress($"http://{_addresses[0]}", new() { HttpHandler = handler });
        using var call = new ServerReflection.ServerReflectionClient(channel).ServerReflectionInfo();
        await call.RequestStream.WriteAsync(new() { ListServices = "" });
        await call.RequestStream.WriteAsync(new() { FileContainingSymbol = "replication.v1.KeyValue" });
        await call.RequestStream.CompleteAsync();

        List<ServerReflectionResponse> responses = await call.ResponseStream.ReadAllAsync().ToListAsync();

        Assert.Superset(
            new HashSet<string> { "grpc.health.v1.Health", "replication.v1.KeyValue", "replication.v1.Log" },
            responses[0].ListServicesResponse.Service.Select(service => service.Name).ToHashSet());
        Assert.Contains("PipelineMany", responses[1].FileDescriptorResponse.FileDescriptorProto[0].ToStringUtf8());
    }

    [Fact]
    public async Task A_gateway_reads_every_type_of_source()
    {
        await using ToolProcesses tool = new();
        await Task.WhenAll(StartNodeAsync(tool, 0), StartNodeAsync(tool, 1));
        await tool.RunAsync($"link create dr --source {_addresses[0]} {At(1)}");
        await tool.RunAsync($"put 1 tea {At(0)}");
        await using RedisServer redis = new();
        await redis.StartAsync();
        await redis.ExecuteAsync("SET", "1", "tea");
        const string Table = "CREATE TABLE drinks (k text PRIMARY KEY, v text); INSERT INTO drinks VALUES ('1', 'tea')";
        await postgres.ExecuteAsync(Table);
        await using (SqliteConnection database = new($"Data Source={tool.PathOf("shop.db")};Pooling=false"))
        {
            database.Open();
            using SqliteCommand create = new(Table, database);
            create.ExecuteNonQuery();
        }

        const string Rows = "table: drinks, keyColumn: k";
        Dictionary<string, string> sources = new()
        {
            ["cluster"] = $"endpoints: ['{_addresses[0]}']",
            ["standby"] = $"endpoints: ['{_addresses[1]}']",
            ["cache"] = "of: cluster",
            ["postgresql"] = $"connectionString: '{postgres.ConnectionString}', {Rows}",
            ["redis"] = $"connectionString: '{redis.ConnectionString}', maxScanKeys: 10",
            ["sqlite"] = $"path: shop.db, {Rows}",
        };
        tool.Write("gateway.yaml", $"listen: {_addresses[2]}\nsources:\n"
            + string.Concat(sources.Select(s => $"  {s.Key}: {{type: {s.Key}, timeout: 1min, {s.Value}}}\n"))
            + "mounts:\n" + string.Concat(sources.Keys.Select(s => $"  - {{prefix: {s}/, sources: [{s}]}}\n")));
        await tool.ServeAsync("gateway --config gateway.yaml");

        // The standby and the cache fill in the background.
        string read = $"--consistency eventual {At(2)}";
        await Wait.UntilAsync(async () =>
            (await tool.RunAsync($"scan --partial any {read}")).AsSpan().Count("tea") == sources.Count);
        foreach (string source in sources.Keys)
        {
            Assert.Contains("tea", await tool.RunAsync($"get {source}/1 {read}"));
        }
    }

    [Fact]
    public async Task Tokens_are_checked_with_the_keys_of_an_OpenID_provider()
    {
        await using ToolProcesses tool = new();
        await tool.RunAsync("certs --nodes 1 --output certs --json");
        await using WebApplication provider = await StartProviderAsync(tool.PathOf("certs/token.key"));
        string issuer = provider.Urls.Single();
        tool.Write("policy.yaml", """
            version: 1
            principals: {ann: [{subject: ann}]}
            rules: [{principals: [ann], stores: [kv], allow: [read]}]
            """);
        await StartNodeAsync(tool, 0, $" --policy policy.yaml --token-authority {issuer} --token-audience replication");
        tool.Write("ann", $"{JsonNode.Parse(await tool.RunAsync($"token ann --issuer {issuer} --json"))!["token"]}");

        await tool.RunAsync($"scan --token-file ann {At(0)}");
        await tool.RunAsync($"scan {At(0)}", exitCode: 9);
    }

    [Fact]
    public async Task A_stopped_node_is_inspected_repaired_and_recovered()
    {
        await using ToolProcesses tool = new();
        Process node = await StartNodeAsync(tool, 0);
        await tool.RunAsync($"put 1 tea {At(0)}");
        node.Kill();
        await node.WaitForExitAsync();

        await tool.RunAsync("repair --config 0.json");
        string report = await tool.RunAsync("inspect --config 0.json");
        Assert.Contains("\"group\":\"kv\",\"last\":{\"term\":", report);
        string consent = $"--accept-data-loss {JsonNode.Parse(report.Split('\n')[0])!["cluster"]}";
        Assert.Contains("recovered", await tool.RunAsync($"recover-quorum --config 0.json {consent}"));

        await tool.ServeAsync("run --config 0.json");
        Assert.Equal("tea", await tool.RunAsync($"get 1 {At(0)}"));
    }

    [Fact]
    public async Task A_node_has_one_server_heap_and_collects_in_the_background()
    {
        await using ToolProcesses tool = new();
        Process node = await StartNodeAsync(tool, 0, " --memory-limit-bytes 512MiB");

        string[] threads = (await Tool.RunAsync("sh", ["-c", $"cat /proc/{node.Id}/task/*/comm"])).Lines;
        Assert.Equal(Environment.ProcessorCount > 1 ? 1 : 0, threads.Count(name => name == ".NET Server GC"));
        Assert.Contains(".NET BGC", threads);
    }

    private static async Task<WebApplication> StartProviderAsync(string keyFile)
    {
        using ECDsa key = ECDsa.Create();
        key.ImportFromPem(await File.ReadAllTextAsync(keyFile));
        ECPoint point = key.ExportParameters(includePrivateParameters: false).Q;
        (string x, string y) = (Base64Url.EncodeToString(point.X), Base64Url.EncodeToString(point.Y));
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        WebApplication app = builder.Build();
        app.Run(call => call.Response.WriteAsync(call.Request.Path == "/keys"
            ? $$"""{"keys": [{"kty": "EC", "crv": "P-256", "x": "{{x}}", "y": "{{y}}"}]}"""
            : $$"""{"issuer": "{{app.Urls.Single()}}", "jwks_uri": "{{app.Urls.Single()}}/keys"}"""));
        await app.StartAsync();
        return app;
    }

    private string At(int server) => $"--endpoints {_addresses[server]} --timeout 1min";

    private async Task<Process> StartNodeAsync(ToolProcesses tool, int server, string options = "")
    {
        tool.Write($"{server}.json", $$"""
            { "Replication": {
              "ClusterName": "shop{{server}}", "NodeId": 1, "DataDirectory": "data{{server}}",
              "Members": { "1": "{{_addresses[server]}}" },
              "WriteTimeout": "1min", "WaitForBootstrap": false,
              "Host": { "ReadTimeout": "1min", "StoreOverrides": { "kv": { "MaxWatchers": 9 } } }
            } }
            """);
        await tool.RunAsync($"init --config {server}.json");
        return await tool.ServeAsync($"run --config {server}.json{options}");
    }
}
