using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace Replication.AspNetCore.Tests;

public sealed class WebServiceTests
{
    [Fact]
    public async Task A_cart_becomes_one_order_unless_it_has_expired_or_its_coupon_was_used()
    {
        FakeTimeProvider clock = new(DateTimeOffset.UtcNow);
        await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(
            web => web.ConfigureServices(services => services.UseIsolatedReplicationNode(clock)));
        using HttpClient http = factory.CreateClient();
        foreach (char id in "123")
        {
            using var put = await http.PutAsJsonAsync($"/carts/{id}", new { Item = "tea", Customer = "ada" });
            Assert.Contains("expiresAt", await put.EnsureSuccessStatusCode().Content.ReadAsStringAsync());
        }

        await CheckOutAsync(HttpStatusCode.Created, "1/checkout?coupon=SPRING");
        await CheckOutAsync(HttpStatusCode.NotFound, "1/checkout");
        await CheckOutAsync(HttpStatusCode.Conflict, "2/checkout?coupon=spring");
        await CheckOutAsync(HttpStatusCode.Created, "2/checkout");
        clock.Advance(TimeSpan.FromHours(1));
        await CheckOutAsync(HttpStatusCode.NotFound, "3/checkout");

        Assert.Equal(["1", "2"], await OrdersOfAsync("ada"));
        Assert.Empty(await OrdersOfAsync("bob"));

        async Task CheckOutAsync(HttpStatusCode status, string path)
        {
            using HttpResponseMessage response = await http.PostAsync($"/carts/{path}", null);
            Assert.Equal(status, response.StatusCode);
        }

        async Task<IEnumerable<string>> OrdersOfAsync(string name) =>
            (await http.GetFromJsonAsync<JsonPage<object>>($"/customers/{name}/orders"))!.Items.Select(item => item.Id);
    }

    [Fact]
    public async Task A_checkout_and_the_nightly_job_send_webhooks_until_the_receiver_accepts_them()
    {
        var received = Channel.CreateUnbounded<string>();
        int calls = 0;
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        await using WebApplication receiver = builder.Build();
        receiver.Run(async call =>
        {
            using StreamReader body = new(call.Request.Body);
            received.Writer.TryWrite(await body.ReadToEndAsync());
            call.Response.StatusCode = Interlocked.Increment(ref calls) == 1 ? 503 : 204;
        });
        await receiver.StartAsync();

        FakeTimeProvider clock = new(new(2030, 1, 1, 12, 0, 0, TimeSpan.Zero));
        await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(web => web
            .UseSetting("WebhookUrl", receiver.Urls.Single())
            .ConfigureServices(services => services.UseIsolatedReplicationNode(clock).ConfigureHttpClientDefaults(
                http => http.ConfigurePrimaryHttpMessageHandler(() => new SocketsHttpHandler { UseProxy = false }))));
        using HttpClient http = factory.CreateClient();
        await BuyAsync(http);

        const string Checkout = """{"type":"checkout","id":"1","quantity":3}""";
        Assert.Equal(Checkout, await NextAsync());
        await UntilAsync(async () => (await http.GetStringAsync("/sales")).Contains("\"value\":3,"));

        // The retry waits for the fake clock too.
        await UntilAsync(() =>
        {
            clock.Advance(TimeSpan.FromMilliseconds(100));
            return received.Reader.Count > 0;
        });
        Assert.Equal(Checkout, await NextAsync());
        await UntilAsync(async () => await QueuedKeysAsync(factory.Services) == 0);
        clock.Advance(TimeSpan.FromDays(1));
        Assert.Equal(
            """{"type":"sales","id":"2030-01-01","quantity":3}""",
            await received.Reader.ReadAllAsync().FirstAsync(body => body != Checkout).AsTask().WaitAsync(Patience));

        Task<string> NextAsync() => received.Reader.ReadAsync().AsTask().WaitAsync(Patience);
    }

    [Fact]
    public async Task Without_a_receiver_the_service_calls_nobody_and_logs_no_warning()
    {
        using LoggedEvents log = new();
        await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(web => web
            .ConfigureServices(services => services.UseIsolatedReplicationNode().AddSingleton<ILoggerProvider>(log)
                .ConfigureHttpClientDefaults(http => http.ConfigurePrimaryHttpMessageHandler(() => new NoNetwork()))));
        using HttpClient http = factory.CreateClient();

        await BuyAsync(http);

        await UntilAsync(async () => Problems().Any() || await QueuedKeysAsync(factory.Services) == 0);
        Assert.Empty(Problems());

        // A starved machine causes the warnings of a paused process and of a slow thread pool.
        IEnumerable<(int Id, string Text)> Problems() => log.Problems.Where(each => each.Id is not (1017 or 1019));
    }

    [Fact]
    public async Task The_order_service_answers_conflicts_and_bad_input_with_their_status()
    {
        await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(
            web => web.ConfigureServices(services => services.UseInMemoryReplicationNode()));
        using HttpClient http = factory.CreateClient();

        string? placed = await ExpectAsync(HttpStatusCode.OK, "PUT", "/1");
        await ExpectAsync(HttpStatusCode.Conflict, "PUT", "/1");
        await ExpectAsync(HttpStatusCode.OK, "PUT", "/1", placed);
        await ExpectAsync(HttpStatusCode.PreconditionFailed, "PUT", "/1", placed);
        await ExpectAsync(HttpStatusCode.BadRequest, "PUT", "/1", "\"7\"");
        await ExpectAsync(HttpStatusCode.BadRequest, "GET", "?next=abc");
        await ExpectAsync(HttpStatusCode.BadRequest, "GET", "?size=0");
        await ExpectAsync(HttpStatusCode.BadRequest, "PUT", $"/{new string('x', 5000)}");
        string? shipped = await ExpectAsync(HttpStatusCode.OK, "POST", "/1/ship");
        await ExpectAsync(HttpStatusCode.NoContent, "DELETE", "/1", shipped);

        await Wait.UntilAsync(async () => (await http.GetStringAsync("/events")).Contains("canceled"));
        Assert.Matches("placed.*changed.*shipped.*canceled", await http.GetStringAsync("/events"));

        await Wait.UntilAsync(async () => (await http.GetStringAsync("/sales")).Contains("\"value\":2,"));

        Assert.Equal("Healthy", await Wait.RetryAsync(() => http.GetStringAsync("/health/primary"), _ => true));

        IReplicatedLog events = factory.Services.GetRequiredService<IReplicatedLog>();
        await Wait.UntilAsync(async () => (await events.GetInfoAsync()).Retention.MaxAge is not null);
        await events.TrimAsync(2);
        Assert.DoesNotContain("placed", await http.GetStringAsync("/events"));

        async Task<string?> ExpectAsync(HttpStatusCode status, string method, string path, string? etag = null)
        {
            using HttpRequestMessage request = new(new(method), $"/orders{path}");
            request.Content = JsonContent.Create(new { Item = "tea", Quantity = 2 });
            request.Headers.IfMatch.ParseAdd(etag);
            using HttpResponseMessage response = await http.SendAsync(request);
            Assert.Equal(status, response.StatusCode);
            return response.Headers.ETag?.Tag;
        }
    }

    private static async Task BuyAsync(HttpClient http)
    {
        using var put = await http.PutAsJsonAsync("/carts/1", new { Item = "tea", Quantity = 3, Customer = "ada" });
        using HttpResponseMessage checkout = await http.PostAsync("/carts/1/checkout", null);
        Assert.Equal(HttpStatusCode.Created, checkout.StatusCode);
    }

    private static async Task<long> QueuedKeysAsync(IServiceProvider services) =>
        await services.GetRequiredService<IKeyValueStore>().CountAsync("_queues/webhooks/v1/msg/");

    private sealed class NoNetwork : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken token) =>
            throw new InvalidOperationException($"The service called {request.RequestUri}.");
    }
}
