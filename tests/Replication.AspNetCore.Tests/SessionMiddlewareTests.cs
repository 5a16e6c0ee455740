using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace Replication.AspNetCore.Tests;

[Collection(nameof(SharedCluster))]
[Trait("Size", "Large")]
public sealed class SessionMiddlewareTests(SharedCluster.Nodes cluster) : Applications
{
    private const string Header = "Replication-Session";
    private static readonly byte[] OldKey = new byte[32], NewKey = new byte[32].Select(_ => (byte)1).ToArray();
    private readonly CookieContainer _cookies = new();

    [Fact]
    public async Task A_user_reads_own_writes_on_every_node_and_a_lagging_node_refuses()
    {
        await using WebApplication one = await ServeAsync(1), two = await ServeAsync(2), three = await ServeAsync(3);
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(one, two, three);
        WebApplication[] apps = [one, two, three];
        for (int i = 1; i <= 9; i++)
        {
            await SendAsync(apps[i % 3], $"put/{i}");
            Assert.Equal($"Session {i}", (await SendAsync(apps[(i + 1) % 3], "get")).Body);
        }

        await client.TransferLeadershipAsync("orders", new(1));
        Assert.Equal(ReadLevel.Linearizable, (await Store(three).GetAsync("a")).Level);
        await three.StopAsync();
        Assert.Equal(200, (await SendAsync(one, "put/10")).Status);
        await Task.WhenAll(one.StopAsync(), two.StopAsync());
        await using WebApplication behind = await ServeAsync(3, "Replication:Host:ReadTimeout=00:00:00.3");

        Assert.Equal(503, (await SendAsync(behind, "get")).Status);
        Assert.Contains("SessionNotReady", (await SendAsync(behind, "get")).Body);
    }

    [Fact]
    public async Task A_transaction_and_a_read_of_a_partitioned_collection_use_the_session_of_the_request()
    {
        await cluster.CreatePartitionedAsync("carts", 2);
        await using WebApplication app = await ServeAsync(0, "Carts=true");

        string written = (await SendAsync(app, "cart/tea")).Body;

        Assert.Equal(written, _cookies.GetAllCookies()["replication-session"]!.Value);
        Assert.Equal("Session tea", (await SendAsync(app, "cart")).Body);
    }

    [Theory]
    [InlineData("TokenMalformed", 400)]
    [InlineData("InvalidSignature", 400)]
    [InlineData("TokenForeign", 400)]
    [InlineData("FutureRevision", 400)]
    [InlineData("SessionLost", 409)]
    public async Task A_bad_token_is_explained_changes_nothing_and_is_cleared(string code, int status)
    {
        IKeyValueStore store = await cluster.ResetAsync(true);
        StorePosition real = (await store.PutAsync("a", "1")).Position;
        string token = code == "TokenMalformed" ? "nonsense" : SessionToken.At(code switch
        {
            "TokenForeign" => real with { HistoryId = real.HistoryId ^ (1L << 50) },
            "SessionLost" => real with { HistoryId = real.HistoryId ^ 1 },
            "FutureRevision" => real with { Revision = real.Revision + 1000 },
            _ => real,
        }).ToString();
        await using WebApplication app = await ServeAsync(0, code == "InvalidSignature" ? Keys(NewKey) : []);

        foreach ((string path, string cookie) in new[] { ("get", "-read"), ("put/2", "") })
        {
            Assert.Equal(status, (await SendAsync(app, path, token)).Status);
            _cookies.GetAllCookies().ToList().ForEach(old => old.Expired = true);
            _cookies.SetCookies(new(app.Urls.Single()), $"replication-session{cookie}={token}; path=/");
            Assert.Contains($"\"code\":\"{code}\"", (await SendAsync(app, path)).Body);
            Assert.Equal(200, (await SendAsync(app, "get")).Status);
        }

        Assert.Equal("1", await store.GetStringAsync("a"));
    }

    [Fact]
    public async Task Reads_and_handler_errors_keep_the_token_of_a_write()
    {
        IKeyValueStore store = await cluster.ResetAsync(true);
        await using WebApplication app = await ServeAsync(0);
        string? written = (await SendAsync(app, "put/1")).Token;
        await store.PutAsync("a", "2");

        await Wait.UntilAsync(async () => (await SendAsync(app, "get")).Body == "Session 2");
        Assert.Equal(500, (await SendAsync(app, "future")).Status);

        Assert.Equal(written, _cookies.GetAllCookies()["replication-session"]!.Value);
    }

    [Fact]
    public async Task A_signed_header_survives_key_rotation()
    {
        await cluster.ResetAsync(true);
        await using WebApplication old = await ServeAsync(0, [.. Keys(OldKey), "Sessions:UseCookie=false"]);
        await using WebApplication rotated = await ServeAsync(0, Keys(NewKey, OldKey));

        var read = await SendAsync(rotated, "get", (await SendAsync(old, "put/1")).Token);

        Assert.Equal(("Session 1", 0), (read.Body, _cookies.Count));
        Assert.False(new SessionTokenSigner(NewKey).Verify(read.Token!).IsEmpty);
        Assert.Equal(400, (await SendAsync(old, "get", read.Token)).Status);
    }

    [Theory]
    [InlineData("SigningKeys:0=secret", "SigningKeys")]
    [InlineData("SigningKeys=secret", "SigningKeys")]
    [InlineData("SigningKey=secret", "SigningKey")]
    [InlineData("Cookie:Name=a b", "'a b'")]
    public async Task A_bad_option_fails_the_start(string setting, string message) => Assert.Contains(
        message,
        (await Assert.ThrowsAsync<InvalidOperationException>(() => ServeAsync(0, $"Sessions:{setting}"))).Message);

    [Fact]
    public void Any_edit_invalidates_a_signed_token()
    {
        SessionTokenSigner signer = new(NewKey, OldKey);
        Random random = new(1);
        for (int i = 0; i < 2000; i++)
        {
            var token = SessionToken.At(new(random.NextInt64(), 1, random.NextInt64(), default));
            string text = signer.Sign(token);
            int at = random.Next(text.Length);
            string edited = i % 4 == 0 ? text[..at] : text.Remove(at, i % 2).Insert(at, $"{(char)random.Next(200)}");
            Assert.Equal(token, signer.Verify(text));
            Assert.Equal(edited == text, signer.TryVerify(edited, out _));
        }

        Assert.Throws<ArgumentException>(() => new SessionTokenSigner(new byte[31]));
    }

    private static string[] Keys(params byte[][] keys) =>
        [.. keys.Select((key, i) => $"Sessions:SigningKeys:{i}={Convert.ToBase64String(key)}")];

    private async Task<(int Status, string Body, string? Token)> SendAsync(
        WebApplication app, string path, string? header = null)
    {
        using HttpClient http = new(new SocketsHttpHandler { CookieContainer = _cookies, UseProxy = false });
        if (header is not null)
        {
            http.DefaultRequestHeaders.Add(Header, header);
        }

        using HttpResponseMessage response = await http.PostAsync($"{app.Urls.Single()}/{path}", null);
        response.Headers.TryGetValues(Header, out IEnumerable<string>? tokens);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync(), tokens?.Single());
    }

    /// <summary>Starts a web server with its own node, or for node 0 with a client of the shared cluster.</summary>
    private async Task<WebApplication> ServeAsync(int node, params string[] settings)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Root.Path });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        string own = node == 0 ? $"Endpoints={cluster.Endpoint}" : SettingsOf(node);
        builder.Configuration.AddCommandLine([.. own.Split(' ').Select(pair => $"Replication:{pair}"), .. settings]);
        IConfiguration section = builder.Configuration.GetSection("Replication");
        IServiceCollection services = node == 0
            ? builder.Services.AddReplicationClient(section).AddKeyValueStore("orders").Services
            : builder.Services.AddReplicationNode(section).AddKeyValueStore("orders").Services;
        if (builder.Configuration["Carts"] is not null)
        {
            services.AddJsonCollection<string>("carts", "carts/", partitioned: true);
        }

        services.AddRouting().AddReplicationSessions(builder.Configuration.GetSection("Sessions"));
        WebApplication app = builder.Build();
        app.UseReplicationSessions();
        app.MapPost("/put/{value}", (string value, IKeyValueStore store) => store.PutStringAsync("a", value));
        app.MapPost("/cart/{item}", async (string item, [FromServices] JsonCollection<string> carts) =>
            (await carts.TransactAsync(async tx =>
            {
                tx.Upsert(carts, "ada", item);
                return tx.Commit();
            })).SessionToken.ToString());
        app.MapPost("/cart", async ([FromServices] JsonCollection<string> carts) =>
            await carts.GetAsync("ada") is { } cart ? $"{cart.Level} {cart.Value}" : "");
        app.MapPost("/future", (IKeyValueStore store) => store.GetStringAsync("a", ReadConsistency.Snapshot(1 << 30)));
        app.MapPost("/get", async (IKeyValueReader store) =>
        {
            KeyValueReadResult read = await store.GetAsync("a");
            return $"{read.Level} {read.ValueAsString()}";
        });
        await app.StartAsync();
        return app;
    }
}
