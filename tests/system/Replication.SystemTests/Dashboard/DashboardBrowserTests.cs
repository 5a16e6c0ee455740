using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace Replication.SystemTests.Dashboard;

/// <summary>Watches processes of the tool in Chromium. With <c>SCREENSHOTS=FOLDER</c>, it saves what it sees.</summary>
public sealed partial class DashboardBrowserTests(Browser browser) : IClassFixture<Browser>, IAsyncLifetime
{
    private const string Markup = "<img/src=x/onerror=alert(1)><b>";

    private readonly ToolProcesses _tool = new();
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(6);
    private readonly ConcurrentQueue<string> _problems = new();
    private IPage? _page;

    private IPage Page => _page!;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await (_page?.CloseAsync() ?? Task.CompletedTask);
        await _tool.DisposeAsync();
    }

    [Fact]
    public async Task It_follows_the_loss_of_the_leader_of_the_quorum_and_of_its_own_node()
    {
        Process[] nodes = await StartRegionsAsync();
        await OpenAsync(1);
        await Expect(Page.Locator(".verdict b")).ToHaveTextAsync("Healthy");
        await Expect(Page.Locator(".region")).ToHaveTextAsync(["east", "west", "north"]);
        await Expect(Page.Locator("#identity")).ToContainTextAsync("cluster webshop-");
        await Expect(Page.Locator("#groups .name")).ToHaveTextAsync([Markup, "kv"]);

        // Watch from a node that will survive, and select one store.
        ILocator leaderCell = Page.Locator("tr:has([data-group=kv]) td:nth-child(3)");
        int leader = int.Parse((await leaderCell.InnerTextAsync())["Node ".Length..], CultureInfo.InvariantCulture);
        (int own, int other) = ((leader % 3) + 1, ((leader + 1) % 3) + 1);
        await OpenAsync(own);
        await Page.Locator("#groups [data-group=kv]").ClickAsync();
        await Expect(Page.Locator($".node.leader[data-node='{leader}']")).ToBeVisibleAsync();
        using ReplicationClient client = Connect(leader);
        await UntilAsync(Page.Locator("#throughput .legend .writes b"), NotZero(),
            () => client.KeyValueStore("kv").PutStringAsync("a", "1"));
        await LookAsync("healthy");

        nodes[leader - 1].Kill();
        await Expect(Page.Locator($".node[data-node='{leader}'] .badge")).ToHaveTextAsync("Unreachable");
        await Expect(Page.Locator($".node.leader:not([data-node='{leader}'])")).ToBeVisibleAsync();
        await Expect(Page.Locator(".verdict b")).ToHaveTextAsync("Degraded");
        await Expect(Page.Locator("#events")).ToContainTextAsync($"Lost the connection to node {leader}");
        await LookAsync("degraded");

        nodes[other - 1].Kill();
        await Expect(Page.Locator("#banner")).ToContainTextAsync($"No quorum in {Markup}, kv.");
        await Expect(Page.Locator(".node.leader")).ToHaveCountAsync(0);
        await Expect(Page.Locator("#connection")).ToHaveTextAsync("Live");
        await Page.Locator("#groups .name").First.ClickAsync();
        await Expect(Page.Locator("#focus bdi")).ToHaveTextAsync(Markup);
        await Expect(Page.Locator("#events")).ToContainTextAsync(Markup);
        await Expect(Page.Locator("main img, #banner img, bdi *")).ToHaveCountAsync(0);
        await LookAsync("no-quorum");

        nodes[own - 1].Kill();
        await Expect(Page.Locator("#banner")).ToContainTextAsync($"Lost contact with node {own}");
        await Expect(Page.Locator("main.stale")).ToBeVisibleAsync();
        await LookAsync("disconnected");
        Assert.Empty(_problems);
    }

    [Fact]
    public async Task A_partitioned_store_has_one_row_that_opens()
    {
        await _tool.ServeAsync($"dev --json --port {_ports[0]} --nodes 1 --data-directory data --http {Http(1)}");
        await _tool.RunAsync($"store create orders --partitions 2 --endpoints {Address(1)} --timeout 1min");
        await OpenAsync(1);
        await Expect(Page.Locator("#groups .name")).ToHaveTextAsync(["kv", "orders"]);

        await Page.Locator("#groups [data-group=orders]").ClickAsync();

        await Expect(Page.Locator("#groups .name")).ToHaveTextAsync(["kv", "orders", "orders#0/2", "orders#1/2"]);
        await Expect(Page.Locator(".node .badge")).ToHaveTextAsync("Leads 2");
        await LookAsync("partitions");
        Assert.Empty(_problems);
    }

    [Fact]
    public async Task It_shows_the_backlogs_jobs_and_invalid_indexes_of_a_service()
    {
        await _tool.ServeAsync($"dev --json --port {_ports[0]} --nodes 1 --data-directory data --http {Http(1)}");
        await _tool.RunAsync($"store create shop --partitions 2 --endpoints {Address(1)} --timeout 1min");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Configuration.AddCommandLine([$"Client:Endpoints=http://{Address(1)}"]);
        builder.Services.AddReplicationClient(builder.Configuration.GetSection("Client"))
            .AddKeyValueStore("kv").AddPartitionedStore("shop", 2);
        builder.Services.AddScheduledJob<Job>("shop", "statements", "0 14 29 2 *", "Europe/Berlin")
            .AddScheduledJob<Job>("kv", Markup, "@every_second").AddJsonQueue<int>("shop", "webhooks");
        using IHost service = builder.Build();
        await service.StartAsync();
        JsonQueue<int> webhooks = service.Services.GetRequiredService<JsonQueue<int>>();
        await Task.WhenAll(Enumerable.Range(0, 20).Select(i => webhooks.EnqueueAsync(i, $"{i}")));
        IKeyValueStore store = service.Services.GetRequiredKeyedService<IKeyValueStore>("kv");
        string[] keys = [$"{Markup}/1", $"{Markup}/2", $"_outbox/{Uri.EscapeDataString(Markup)}/1"];
        await Task.WhenAll(keys.Select(key => store.PutStringAsync(key, """{"n":1}""")));
        await store.CreateIndexAsync(new($"{Markup}/", "coupon", [new("n", IndexMemberType.Number)], isUnique: true));

        await OpenAsync(1);

        await Expect(Row("backlogs", "webhooks").Nth(2)).ToHaveTextAsync("20");
        await Expect(Row("backlogs", Markup).Nth(2)).ToHaveTextAsync("1");
        await Expect(Row("jobs", "statements")).ToContainTextAsync(["Europe/Berlin", "Scheduled", "Never", "29 Feb"]);
        await Expect(Row("jobs", Markup).Nth(2)).ToContainTextAsync("took");
        await Expect(Row("indexes", Markup).Nth(3)).ToHaveTextAsync("1");
        await Expect(Page.Locator("#banner")).ToContainTextAsync($"Job {Markup}: failing.");
        await Expect(Page.Locator("#banner")).ToContainTextAsync("Index coupon: invalid.");
        await Expect(Page.Locator("main img, #banner img, bdi *")).ToHaveCountAsync(0);
        await LookAsync("work");

        await store.DeleteAsync(keys[0]);
        await service.StopAsync();
        await Expect(Page.Locator("#indexes-card")).ToBeHiddenAsync();
        await Expect(Row("jobs", "statements").Nth(1)).ToHaveTextAsync("No instance");
        Assert.Empty(_problems);

        ILocator Row(string table, string text) => Page.Locator($"#{table} tr", new() { HasText = text }).Locator("td");
    }

    [Fact]
    public async Task A_viewer_signs_in_with_a_token_and_pages_through_the_stores_that_it_may_see()
    {
        string[] visible = [.. Enumerable.Range(0, 14).Select(i => $"store-{i:00}")];
        _tool.Write("policy.yaml", $$"""
            {version: 1, rules: [{principals: ["*"], stores: [{{string.Join(", ", visible)}}], allow: [read]}]}
            """);
        await _tool.RunAsync("certs --nodes 1");
        string token = (await _tool.RunAsync("token ann")).Trim();
        await _tool.ServeAsync($"dev --json --port {_ports[0]} --nodes 1 --data-directory data --http {Http(1)} "
            + $"--stores {string.Join(',', visible)},payroll --policy policy.yaml --token-keys certs/token.pem "
            + "--token-issuer dev --token-audience replication");
        await OpenAsync(1);

        await SignInAsync(token[..^8] + "AAAAAAAA");
        await Expect(Page.Locator("#sign-in-error")).ToContainTextAsync("not signed by a trusted key");
        await LookAsync("sign-in");
        await SignInAsync(token);
        await Expect(Page.Locator("#identity")).ToContainTextAsync("subject:ann");
        await Page.ReloadAsync();
        await Page.GetByText("Show more (2)").ClickAsync();
        await Expect(Page.Locator("#groups .name")).ToHaveTextAsync(visible);
        Assert.DoesNotContain("payroll", await Page.ContentAsync(), StringComparison.Ordinal);
        await Page.Locator("#filter").FillAsync("-13");
        await Expect(Page.Locator("#groups .name")).ToHaveTextAsync("store-13");

        await Page.Locator("#sign-out").ClickAsync();
        await Expect(Page.Locator("#sign-in")).ToBeVisibleAsync();
        Assert.DoesNotContain("store-", await Page.ContentAsync(), StringComparison.Ordinal);
        Assert.Empty(_problems);
    }

    [Fact]
    public async Task A_gateway_shows_a_source_failing()
    {
        _tool.Write("gateway.yaml", $$"""
            sources: {eu: {type: cluster, endpoints: ["{{Address(1)}}"], timeout: 2s} }
            mounts: [{prefix: "a", sources: [eu]}]
            """);
        Process[] servers = await Task.WhenAll(
            _tool.ServeAsync($"dev --json --port {_ports[0]} --nodes 1 --data-directory data"),
            _tool.ServeAsync($"gateway --config gateway.yaml --listen {Address(2)} --http {Http(2)}"));
        await OpenAsync(2);
        using ReplicationClient client = Connect(2);
        ILocator status = Page.Locator("#sources .pill");

        await UntilAsync(status, new("Healthy"), () => client.KeyValueStore("kv").GetStringAsync("a1"));
        await Expect(Page.Locator("#throughput .legend .reads b")).ToHaveTextAsync(new Regex(@"\d"));
        servers[0].Kill();
        await UntilAsync(status, new("Failing"), () => client.KeyValueStore("kv").GetStringAsync("a1"));
        await Expect(Page.Locator("#events")).ToContainTextAsync("Source eu is failing");
        await LookAsync("gateway");
        Assert.Empty(_problems);
    }

    [GeneratedRegex("[1-9]")]
    private static partial Regex NotZero();

    private static Task<string> UntilAsync(ILocator element, Regex text, Func<Task> request) => ForAsync(
        async () =>
        {
            Assert.True(await Record.ExceptionAsync(request) is null or ReplicationException);
            return await element.InnerTextAsync();
        },
        text.IsMatch, $"the page shows '{text}'");

    private string Address(int node) => $"127.0.0.1:{_ports[node - 1]}";

    private string Http(int node) => $"127.0.0.1:{_ports[node + 2]}";

    private ReplicationClient Connect(int node) =>
        new(new() { Endpoints = { new($"http://{Address(node)}") }, CallTimeout = TimeSpan.FromSeconds(3) });

    private async Task OpenAsync(int node)
    {
        await (_page?.CloseAsync() ?? Task.CompletedTask);
        _page = await browser.OpenAsync($"http://{Http(node)}", _problems);
    }

    private async Task SignInAsync(string token)
    {
        await Page.GetByLabel("Token").FillAsync(token);
        await Page.GetByRole(AriaRole.Button, new() { Name = "Sign in" }).ClickAsync();
    }

    /// <summary>Checks that the page fits a phone and a desktop.</summary>
    private async Task LookAsync(string name)
    {
        foreach ((int width, ColorScheme colors) in new[] { (390, ColorScheme.Dark), (1280, ColorScheme.Light) })
        {
            await Page.SetViewportSizeAsync(width, 800);
            Assert.Equal(width, await Page.EvaluateAsync<int>("document.documentElement.scrollWidth"));
            if (Environment.GetEnvironmentVariable("SCREENSHOTS") is { Length: > 0 } folder)
            {
                await Page.EmulateMediaAsync(new() { ColorScheme = colors });
                await Page.ScreenshotAsync(
                    new() { Path = Path.Combine(folder, $"{name}-{width}.png"), FullPage = true });
            }
        }
    }

    private Task<Process[]> StartRegionsAsync()
    {
        string cluster = $"webshop-{Guid.NewGuid()}";
        string members = $"1={Address(1)},region=east,2={Address(2)},region=west,3={Address(3)},region=north";
        return Task.WhenAll(Enumerable.Range(1, 3).Select(async node =>
        {
            string identity = $"--node-id {node} --cluster-id {cluster} --data-directory node{node}";
            await _tool.RunAsync($"init {identity} --member {members}");
            return await _tool.ServeAsync(
                $"run {identity} --stores kv,{Markup} --http {Http(node)} --timing wan --exit-with-input true");
        }));
    }

    private sealed class Job : IScheduledJob
    {
        public Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken) =>
            Task.FromException(new InvalidOperationException("bug"));
    }
}
