using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Tests.Security;
using Replication.Patterns.Scheduling;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class DashboardTests : Applications
{
    private const string Policy = """
        version: 1
        principals:
          ann: [{subject: ann}, {certificate: "spiffe://shop/ann"}]
          root: [{subject: root}]
        rules:
          - {principals: [ann], stores: [orders], prefixes: ['a'], allow: [read]}
          - {principals: [root], stores: ["*"], allow: [admin]}
        """;

    private readonly List<WebApplication> _webs = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false });
    private X509Certificate2? _presented;

    public override async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await StopAsync([.. _webs]);
        await base.DisposeAsync();
    }

    [Theory]
    [InlineData("/", "/")]
    [InlineData("/ops/cluster", "/ops/cluster/")]
    [InlineData("ops/", "/ops/")]
    public async Task The_page_and_its_files_load_under_any_prefix_before_the_node_starts(string prefix, string path)
    {
        WebApplication app = await StartWebAsync(SettingsOf(1), prefix);
        Uri page = new(new(app.Urls.Single()), path);

        using HttpResponseMessage response = await _http.GetAsync(page);
        Assert.StartsWith(
            "default-src 'none'; script-src 'self';", response.Headers.GetValues("Content-Security-Policy").Single(),
            StringComparison.Ordinal);
        Assert.Contains("dashboard/app.js", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        using HttpResponseMessage script = await _http.GetAsync(new Uri(page, "dashboard/app.js"));
        Assert.Equal("text/javascript", script.Content.Headers.ContentType?.MediaType);
        using HttpResponseMessage state = await _http.GetAsync(new Uri(page, "dashboard/state"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, state.StatusCode);
        Assert.Contains("bootstrap", await state.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        using HttpResponseMessage write = await _http.PostAsync(new Uri(page, "dashboard/state"), null);
        Assert.Equal(HttpStatusCode.MethodNotAllowed, write.StatusCode);

        Uri bare = new(page.AbsoluteUri.TrimEnd('/'));
        using HttpResponseMessage redirect = await _http.GetAsync(bare);
        Assert.Equal(page, new Uri(bare, redirect.Headers.Location ?? bare));
    }

    [Theory]
    [InlineData("Production", false, "", HttpStatusCode.Forbidden)]
    [InlineData("Production", false, "authorized", HttpStatusCode.OK)]
    [InlineData("Production", true, "anonymous", HttpStatusCode.OK)]
    [InlineData("Development", true, "", HttpStatusCode.Forbidden)]
    public async Task Without_a_policy_the_application_must_open_it(
        string environment, bool requiresCertificates, string choice, HttpStatusCode expected)
    {
        using TestAuthority authority = new();
        Guid cluster = Guid.NewGuid();
        WebApplication app = await StartWebAsync(
            $"ClusterName={cluster} NodeId=1 Members:1={Address(1, "https")} Transport:StopGrace=00:00:00.1 "
            + $"RequireClientCertificate={requiresCertificates}",
            configure: options =>
            {
                options.Transport.Certificate = authority.IssueNode(cluster, 1);
                options.Transport.Authorities.Add(authority.Certificate);
            },
            environment: environment,
            open: page => _ = choice switch
            {
                "authorized" => page.RequireAuthorization(policy => policy.RequireAssertion(_ => true)),
                "anonymous" => page.AllowAnonymous(),
                _ => page,
            });

        using HttpResponseMessage response = await _http.GetAsync(new Uri($"{app.Urls.Single()}/replication/"));
        Assert.Equal(expected, response.StatusCode);
        Assert.Equal(expected == HttpStatusCode.Forbidden, await StatusAsync(app, null) == HttpStatusCode.Forbidden);
    }

    [Fact]
    public async Task An_application_without_a_node_is_told_what_to_add()
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Root.Path });
        builder.WebHost.UseKestrelCore();
        await using WebApplication app = builder.Build();

        var error = Assert.Throws<InvalidOperationException>(() => app.MapReplicationDashboard());
        Assert.Contains("AddReplicationNode", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task It_shows_the_requests_of_other_nodes_and_outlives_the_quorum()
    {
        WebApplication[] apps = await Task.WhenAll(Enumerable.Range(1, 3).Select(n => StartWebAsync(SettingsOf(n))));
        using ReplicationClient client = Client(1);
        Assert.True(await client.BootstrapAsync());
        await ReadyAsync(apps);

        DashboardState healthy = await UntilAsync(apps[0], async state =>
        {
            await Node(apps[1]).Host.KeyValueStore("orders").PutStringAsync("a", "1");
            await Node(apps[2]).Host.KeyValueStore("orders").GetStringAsync("a");
            return state.Groups.All(group => group.Status == "Healthy")
                && state.Samples is [.., { Reads: > 0, Writes: > 0, WriteP99: > 0 }];
        });
        Assert.Equal("shop", healthy.ClusterName);
        Assert.Equal(["orders", "payroll"], healthy.Groups.Select(group => group.Name));
        Assert.Equal([(1, true), (2, false), (3, false)], healthy.Nodes.Select(node => (node.Id, node.IsSelf)));
        Assert.All(healthy.Groups, group =>
            Assert.Equal(group.Leader, group.Replicas.Single(replica => replica.Role == "leader").Node));

        await StopAsync(apps[1], apps[2]);
        DashboardState lost = await UntilAsync(apps[0], state => Task.FromResult(
            state.Groups.All(group => group is { Status: "No quorum", Leader: null })
            && state.Events.Any(item => item.Text == "Lost the connection to node 3")));
        Assert.Equal(["Up", "Unreachable", "Unreachable"], lost.Nodes.Select(node => node.Status));
    }

    [Fact]
    public async Task A_viewer_needs_credentials_and_learns_nothing_of_hidden_stores()
    {
        WebApplication app = await StartGuardedAsync();
        Assert.Equal(HttpStatusCode.Unauthorized, await StatusAsync(app, null));
        Assert.Equal(HttpStatusCode.Unauthorized, await StatusAsync(app, "not-a-token"));
        Assert.Equal(HttpStatusCode.Unauthorized, await StatusAsync(app, Token("ann", expiry: 1000)));
        Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(app, Token("stranger")));
        using ReplicationClient root =
            new(new() { Endpoints = { Address(1) }, Token = Token("root"), CallTimeout = Patience });
        await root.CreateStoreAsync("payroll-log", Replication.GroupKind.ReplicatedLog);
        await Node(app).Host.ReplicatedLog("payroll-log").ClaimConsumerAsync("c", "i", TimeSpan.FromHours(1));

        await UntilAsync(app, async state =>
        {
            await Node(app).Host.KeyValueStore("payroll").PutStringAsync("a", "1");
            return state.Samples.Any(sample => sample.Writes > 0) && state.Consumers.Count == 1
                && state.Events.Any(item => item.Groups.Contains("payroll"));
        }, Token("root"));

        using HttpResponseMessage response = await GetAsync(app, Token("ann"));
        string text = await response.Content.ReadAsStringAsync();
        JsonNode json = JsonNode.Parse(text)!;
        Assert.DoesNotContain("payroll", text, StringComparison.Ordinal);
        Assert.Equal("subject:ann", (string?)json["viewer"]);
        Assert.Equal("orders", (string?)Assert.Single(json["groups"]!.AsArray())!["name"]);
        Assert.Equal(0, json["samples"]!.AsArray().Max(sample => (double)sample!["writes"]!));
        Assert.Equal(1, json["events"]!.AsArray().Max(item => (int)item!["groupCount"]!));

        await File.WriteAllTextAsync(PathOf("policy.yaml"), Policy.Replace("[ann]", "[root]", StringComparison.Ordinal));
        await Wait.UntilAsync(async () => await StatusAsync(app, Token("ann")) == HttpStatusCode.Forbidden);
    }

    [Fact]
    public async Task Jobs_indexes_and_outboxes_need_rights_on_what_they_name()
    {
        WebApplication app = await StartGuardedAsync();
        foreach (string name in (string[])["orders", "payroll"])
        {
            IKeyValueStore store = Node(app).Host.KeyValueStore(name);
            ScheduleState job = ScheduleState.Plan(null, new("0 2 * * *", "UTC"), DateTime.UtcNow, DateTime.UtcNow);
            await store.PutAsync($"{ScheduleState.Prefix}secret-job", job.ToBytes());
            await store.PutAsync($"{ScheduleState.Prefix}damaged", "{");
            await store.PutAsync("_outbox/secret-log/1", "");
            await new JsonQueue<int>(store, $"{name}-queue").EnqueueAsync(1);
            foreach (string prefix in (string[])["a/", "secret/"])
            {
                await Task.WhenAll("12".Select(id => store.PutStringAsync($"{prefix}{id}", """{"n":1}""")));
                await store.CreateIndexAsync(new(prefix, "n", [new("n", IndexMemberType.Number)], isUnique: true));
            }
        }

        DashboardState all = await UntilAsync(app, state => Task.FromResult(state.Work is
        { Jobs.Count: 2, Outboxes.Count: 2, Queues.Count: 2, Indexes.Count: 4 }
            && state.Work.Indexes.All(row => row.Duplicates == 1)), Token("root"));
        Assert.All(all.Work.Indexes, index => Assert.True(index is { Status: "Invalid", Scanned: null }, $"{index}"));

        using HttpResponseMessage response = await GetAsync(app, Token("ann"));
        string text = await response.Content.ReadAsStringAsync();
        Assert.DoesNotMatch("secret|payroll", text);
        IndexView own = Assert.Single(JsonSerializer.Deserialize(text, DashboardJson.Web.DashboardState)!.Work.Indexes);
        Assert.Equal(("orders", "a/"), (own.Group, own.Prefix));

        // The page is built from reports, which callers can also request.
        using ReplicationClient ann = new(new() { Endpoints = { Address(1) }, Token = Token("ann") });
        var report = Assert.Single((await ann.CreateSurvey().RunAsync(Patience, default)).Groups);
        Assert.True(report is { Jobs: [], UnreadyIndexes: [{ Prefix: "a/" }] }, $"{report}");
    }

    [Fact]
    public async Task A_client_certificate_counts_only_if_the_cluster_trusts_its_issuer()
    {
        using TestAuthority trusted = new(), foreign = new("other root");
        Guid cluster = Guid.NewGuid();
        WebApplication app = await StartWebAsync(
            $"ClusterName={cluster} NodeId=1 Members:1={Address(1, "https")} Transport:StopGrace=00:00:00.1",
            configure: options =>
            {
                options.Transport.Certificate = trusted.IssueNode(cluster, 1);
                options.Transport.Authorities.Add(trusted.Certificate);
                options.Transport.Access.PolicyText =
                    Policy.Replace("{subject: root}", """{certificate: "spiffe://shop/root"}""", StringComparison.Ordinal);
            });
        using ReplicationClient client = new(new()
        {
            Endpoints = { Address(1, "https") },
            ClusterId = cluster,
            Certificate = trusted.Issue(["spiffe://shop/root"]),
            Authorities = { trusted.Certificate },
            CallTimeout = Patience,
        });
        Assert.True(await client.BootstrapAsync());
        await ReadyAsync(app);

        _presented = foreign.Issue(["spiffe://shop/ann"]);
        Assert.Equal(HttpStatusCode.Unauthorized, await StatusAsync(app, null));
        _presented = trusted.Issue(["spiffe://shop/ann"]);
        Assert.Equal("orders", Assert.Single((await UntilAsync(app, _ => Task.FromResult(true))).Groups).Name);
    }

    private static string Token(string subject, long expiry = 4_000_000_000) => new JsonWebTokenHandler().CreateToken(
        $$"""{ "sub": "{{subject}}", "iss": "i", "aud": "a", "exp": {{expiry}} }""",
        new SigningCredentials(new SymmetricSecurityKey(new byte[32]), "HS256"));

    private string PathOf(string name) => Path.Combine(Root.Path, name);

    private async Task<WebApplication> StartGuardedAsync()
    {
        await File.WriteAllTextAsync(PathOf("policy.yaml"), Policy);
        await File.WriteAllTextAsync(
            PathOf("keys"), $$"""{ "keys": [{ "kty": "oct", "k": "{{new string('A', 43)}}" }] }""");

        // Requests are counted by cluster and node id, which other tests of this process must not share.
        WebApplication app = await StartWebAsync(
            $"ClusterName={Guid.NewGuid()} NodeId=1 Members:1={Address(1)} Transport:StopGrace=00:00:00.1 "
            + "Transport:Access:PolicyFile=policy.yaml Transport:Access:TokenKeysFile=keys "
            + "Transport:Access:TokenIssuer=i Transport:Access:TokenAudience=a", environment: "Production");
        using ReplicationClient client =
            new(new() { Endpoints = { Address(1) }, Token = Token("root"), CallTimeout = Patience });
        Assert.True(await client.BootstrapAsync());
        await ReadyAsync(app);
        return app;
    }

    private async Task<WebApplication> StartWebAsync(
        string settings, string prefix = "/replication", Action<ReplicationNodeOptions>? configure = null,
        string environment = "Development", Action<IEndpointConventionBuilder>? open = null)
    {
        WebApplicationBuilder builder =
            WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Root.Path, EnvironmentName = environment });
        builder.Services.AddAuthorization();
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddCommandLine([.. settings.Split(' ').Select(pair => $"Replication:{pair}")]);
        builder.Services.AddRouting().AddReplicationNode(builder.Configuration.GetSection("Replication"), configure)
            .AddKeyValueStore("orders").AddKeyValueStore("payroll");
        WebApplication app = builder.Build();
        _webs.Add(app);

        // As the certificate forwarding middleware does behind a proxy.
        app.Use((http, next) =>
        {
            http.Connection.ClientCertificate = _presented;
            return next(http);
        });
        IEndpointConventionBuilder dashboard = app.MapReplicationDashboard(prefix);
        open?.Invoke(dashboard);
        await app.StartAsync();
        return app;
    }

    private async Task<HttpResponseMessage> GetAsync(WebApplication app, string? token)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, $"{app.Urls.Single()}/replication/dashboard/state");
        request.Headers.Authorization = token is null ? null : new("Bearer", token);
        return await _http.SendAsync(request);
    }

    private async Task<HttpStatusCode> StatusAsync(WebApplication app, string? token)
    {
        using HttpResponseMessage response = await GetAsync(app, token);
        return response.StatusCode;
    }

    private async Task<DashboardState> UntilAsync(
        WebApplication app, Func<DashboardState, Task<bool>> condition, string? token = null)
    {
        (DashboardState? state, string json) = (null, "");
        await Wait.UntilAsync(IsMetAsync, () => json);
        return state!;

        async Task<bool> IsMetAsync()
        {
            using HttpResponseMessage response = (await GetAsync(app, token)).EnsureSuccessStatusCode();
            json = await response.Content.ReadAsStringAsync();
            state = JsonSerializer.Deserialize(json, DashboardJson.Web.DashboardState)!;
            return await condition(state);
        }
    }
}
