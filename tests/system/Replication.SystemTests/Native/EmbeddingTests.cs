using System.Net;

namespace Replication.SystemTests.Native;

/// <summary>Applications that embed a node or the client work with Native AOT.</summary>
public sealed class EmbeddingTests
{
    private const string App = "Replication.NativeApp";

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_native_application_reads_its_settings_and_runs_a_node_and_a_client()
    {
        await using ToolProcesses processes = new();
        await processes.RunAsync("certs --nodes 1 --output certs");
        processes.Program = Environment.GetEnvironmentVariable("NATIVE_APP")
            ?? await NativeBuild.PublishAsync($"tests/system/{App}", App);
        IReadOnlyList<int> ports = FreePorts.Take(3);
        string cluster = (await File.ReadAllTextAsync(processes.PathOf("certs/cluster-id"))).Trim();
        processes.Write("appsettings.json", Settings(cluster, ports[1], ports[2]));
        await processes.ServeAsync($"--urls http://127.0.0.1:{ports[0]}");
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false, UseCookies = false });
        http.BaseAddress = new($"http://127.0.0.1:{ports[0]}");

        Assert.Equal($"33554432 7 3 east 90 {ports[2]} shop 1", await http.GetStringAsync("/settings"));
        using HttpResponseMessage put = await http.PutAsync("/orders/1?item=tea", null);
        Assert.StartsWith("shop=", put.EnsureSuccessStatusCode().Headers.GetValues("Set-Cookie").First());
        Assert.Equal("tea", await http.GetStringAsync("/remote/1"));
        Assert.Equal("green tea", await http.GetStringAsync("/typed"));
        Assert.Equal("tea", await http.GetStringAsync("/event"));
        Assert.Equal(
            """{"Balance":7,"Payments":[5,2],"IsEmpty":false,"owner":"Ada"}""", await http.GetStringAsync("/account"));
        Assert.Contains("counter", await http.GetStringAsync("/replication/dashboard/state"));
        await Wait.UntilAsync(async () => (await http.GetAsync("/health")).IsSuccessStatusCode);

        http.DefaultRequestHeaders.Add("Replication-Session", "unsigned");
        using HttpResponseMessage refused = await http.GetAsync("/remote/1");
        Assert.Equal(HttpStatusCode.BadRequest, refused.StatusCode);
        Assert.Contains("InvalidSignature", await refused.Content.ReadAsStringAsync());
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task The_native_order_service_checks_out_a_cart_and_finds_its_order()
    {
        await using ToolProcesses processes = new();
        processes.Program = Environment.GetEnvironmentVariable("NATIVE_WEB_SERVICE")
            ?? await NativeBuild.PublishAsync("samples/WebService", "WebService");
        IReadOnlyList<int> ports = FreePorts.Take(2);
        processes.StartTool($"--urls http://127.0.0.1:{ports[0]} --environment Development "
            + $"--Replication:Transport:Listen 127.0.0.1:{ports[1]} --Logging:LogLevel:Default Warning");
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        http.BaseAddress = new($"http://127.0.0.1:{ports[0]}");
        await Wait.PassesAsync(() => http.GetStringAsync("/health/ready"));

        foreach ((int id, HttpStatusCode status) in new[] { (1, HttpStatusCode.Created), (2, HttpStatusCode.Conflict) })
        {
            using var cart = await http.PutAsJsonAsync($"/carts/{id}", new { Item = "tea", Customer = "ada" });
            Assert.Contains("expiresAt", await cart.Content.ReadAsStringAsync());
            using HttpResponseMessage checkout = await http.PostAsync($"/carts/{id}/checkout?coupon=SPRING", null);
            Assert.Equal(status, checkout.StatusCode);
        }

        var page = await http.GetFromJsonAsync<JsonPage<object>>("/customers/ada/orders");
        Assert.Equal("1", Assert.Single(page!.Items).Id);
        await Wait.UntilAsync(async () => (await http.GetStringAsync("/events")).Contains("placed"));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_fixed_sample_of_generated_types_keeps_the_guarantees()
    {
        const string Name = "Replication.GeneratedApp";
        string source = Path.Combine(Tool.RepositoryRoot, "artifacts/native/Sample.g.cs");
        (await Tool.RunAsync("dotnet", [Path.Combine(AppContext.BaseDirectory, $"{Name}.dll"), "write", source]))
            .AssertSuccess();

        ToolResult result = await Tool.RunAsync(await NativeBuild.PublishAsync($"tests/system/{Name}", Name), []);

        result.AssertSuccess();
        Assert.Contains("300 pairs", result.Lines);
    }

    private static string Settings(string cluster, int port, int peerPort) => $$"""
        {
          "Logging": { "LogLevel": { "Default": "Warning" } },
          "Replication": {
            "ClusterName": "{{cluster}}", "NodeId": 1, "Members": { "1": "127.0.0.1:{{port}}" },
            "Authority": "certs/ca.pem", "Certificate": "certs/node1.pem", "CertificateKey": "certs/node1.key",
            "RequireClientCertificate": true,
            "Host": {
              "WriteTimeout": "1min", "ReadTimeout": "00:01:00", "SelfHealing": "dry-run",
              "CommitRule": { "DataCopiesMin": 1 },
              "GroupCommitRules": { "text": "copies=3", "object": { "Regions": ["east"] } },
              "Engine": { "ValueCacheBytesMax": "32MiB" }, "Standby": { "MaxLag": "90s" },
              "StoreOverrides": { "orders": { "MaxWatchers": 7 } }
            },
            "Transport": { "Listen": "127.0.0.1:{{port}}", "PeerAddresses": { "2": "https://127.0.0.1:{{peerPort}}" } }
          },
          "Client": {
            "Endpoints": "127.0.0.1:{{port}}", "ClusterId": "{{cluster}}", "CallTimeout": "1min",
            "Authority": "certs/ca.pem", "Certificate": "certs/operator.pem", "CertificateKey": "certs/operator.key"
          },
          "Sessions": {
            "Cookie": { "Name": "shop", "SameSite": "Strict", "MaxAge": "01:00:00" },
            "SigningKeys": ["{{Convert.ToBase64String([.. Enumerable.Range(0, 32).Select(i => (byte)i)])}}"]
          }
        }
        """;
}
