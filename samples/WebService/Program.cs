using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Mvc;
using OpenTelemetry;
using Replication;

var builder = WebApplication.CreateBuilder(args);

// snippet: register
var node = builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
    .AddKeyValueStore("orders")
    .AddReplicatedLog("events");
builder.Services.AddJsonCollection(store: "orders", prefix: "orders/", ShopJson.Default.Order, outbox: "events")
    .HasIndex<Order>("by-customer", order => order.Customer)
    .HasUniqueIndex<Order>("coupon", order => order.Coupon, ignoreCase: true);
// end

builder.Services.AddJsonCollection<Cart>(store: "orders", prefix: "carts/", new JsonCollectionOptions
{
    ExpiresAfter = TimeSpan.FromMinutes(30),
    SerializerOptions = ShopJson.Default.Options,
});

// snippet: consume
builder.Services.AddJsonCollection(store: "orders", prefix: "sales/", ShopJson.Default.Int64);
builder.Services.AddInboxConsumer<DailySales>(log: "events", name: "daily-sales", store: "orders");
// end

// snippet: background
builder.Services.AddHttpClient()
    .AddJsonQueue(store: "orders", name: "webhooks", ShopJson.Default.Webhook).AddHandler<WebhookSender>()
    .AddScheduledJob<SalesReport>(store: "orders", name: "sales-report", cron: "0 2 * * *");
// end

builder.Services.AddSeedJob<EventRetention>(store: "orders", name: "event-retention");
builder.Services.AddProblemDetails()
    .ConfigureHttpJsonOptions(json => json.SerializerOptions.TypeInfoResolverChain.Add(ShopJson.Default));

// This stands for a later version of the service, which needs one more store.
if (builder.Configuration["ExtraStore"] is { } extra)
{
    node.AddKeyValueStore(extra);
}

if (builder.Configuration["OTEL_EXPORTER_OTLP_ENDPOINT"] is not null)
{
    builder.Logging.AddOpenTelemetry(logs => logs.IncludeFormattedMessage = true);
    builder.Services.AddOpenTelemetry().UseOtlpExporter()
        .WithMetrics(metrics => metrics.AddMeter("Replication", "Microsoft.AspNetCore.Hosting"))
        .WithTracing(traces => traces.AddSource("Replication", "Microsoft.AspNetCore"));
}

var app = builder.Build();
var orders = app.Services.GetRequiredService<JsonCollection<Order>>();
var carts = app.Services.GetRequiredService<JsonCollection<Cart>>();
var webhooks = app.Services.GetRequiredService<JsonQueue<Webhook>>();
var api = app.MapGroup("").AddEndpointFilter(async (context, next) =>
{
    try
    {
        return await next(context);
    }
    catch (ArgumentException error) // An invalid id, ETag, token or page size.
    {
        return Results.Problem(error.Message, statusCode: StatusCodes.Status400BadRequest);
    }
    catch (Exception error) when (error is WriteFailedException or ReplicationException { IsSafeToRetry: true })
    {
        return Results.Problem(error.Message, statusCode: StatusCodes.Status503ServiceUnavailable);
    }
});

// snippet: write
api.MapPut("/orders/{id}", async (
    string id, Order order, [FromHeader(Name = "If-Match")] string? etag, HttpResponse http) =>
    Written(http, etag is null
        ? await orders.AddAsync(id, order, Event("placed", order))
        : await orders.ReplaceAsync(id, order, etag, Event("changed", order))));
api.MapPost("/orders/{id}/ship", async (string id, HttpResponse http) => Written(http, await orders.UpdateAsync(
    id, order => order with { Shipped = true }, order => Event("shipped", order))));

static OutboxEvent[] Event(string type, Order order) => [OutboxEvent.Create(type, order, ShopJson.Default.Order)];
// end
api.MapDelete("/orders/{id}", async (string id, [FromHeader(Name = "If-Match")] string etag, HttpResponse http) =>
    Written(http, await orders.DeleteAsync(id, etag, [OutboxEvent.Create("canceled", id, ShopJson.Default.String)])));

// snippet: checkout
api.MapPut("/carts/{id}", async (string id, Cart cart) => (await carts.UpsertAsync(id, cart)).Item);
api.MapPost("/carts/{id}/checkout", async (string id, string? coupon) =>
{
    JsonTransactionResult result = await carts.TransactAsync(async tx =>
    {
        if (await tx.GetAsync(carts, id) is not { Value: var cart })
        {
            return tx.Abort("The cart has expired or was checked out.");
        }

        Order order = new(cart.Item, cart.Quantity, cart.Customer, coupon);
        tx.Delete(carts, id);
        tx.Add(orders, id, order, Event("placed", order));
        tx.Enqueue(webhooks, new("checkout", id, order.Quantity));
        return tx.Commit();
    });
    return result.Succeeded ? Results.Created($"/orders/{id}", null) : Refused(result.Status, result.Reason);
});
// end

// snippet: read
api.MapGet("/orders/{id}", async (string id, HttpResponse http, CancellationToken stop) =>
    await orders.GetAsync(id, stop) is { } item ? Found(http, item) : Results.NotFound());
api.MapGet("/orders", (int? size, string? next, CancellationToken stop) =>
    orders.GetPageAsync(size ?? 100, next, stop));
// end

// snippet: lookup
api.MapGet("/customers/{name}/orders", (string name, string? next, CancellationToken stop) =>
    orders.Index("by-customer").GetPageAsync([name], continuationToken: next, cancellationToken: stop));
// end
api.MapGet("/sales", (string? next, JsonCollection<long> sales) => sales.GetPageAsync(continuationToken: next));
app.MapGet("/events", async (IReplicatedLog events) =>
    events.ReadAfterAsync(await events.SeekAsync(LogStart.Beginning)).Select(record => record.Headers));

// snippet: health
app.MapHealthChecks("/health/live", new() { Predicate = check => check.Tags.Contains("live") });
app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") });
app.MapHealthChecks("/health/primary", new() { Predicate = check => check.Tags.Contains("primary") });
// end

// snippet: dashboard
// Outside Development, the page stays closed until you call dashboard.RequireAuthorization().
var dashboard = app.MapReplicationDashboard("/replication");
// end

// A demonstration shows it to everyone.
if (app.Configuration["PublicDashboard"] == "true")
{
    dashboard.AllowAnonymous();
}

app.Run();

static IResult Found(HttpResponse http, JsonItem<Order> item)
{
    http.Headers.ETag = item.ETag;
    return Results.Ok(item.Value);
}

static IResult Written(HttpResponse http, JsonWriteResult<Order> result) =>
    !result.Succeeded ? Refused(result.Status) : result.Item is { } item ? Found(http, item) : Results.NoContent();

static IResult Refused(JsonWriteStatus status, string? reason = null) => status switch
{
    JsonWriteStatus.AlreadyExists => Results.Problem("The order exists.", statusCode: 409),
    JsonWriteStatus.UniqueViolation => Results.Problem("The coupon was already used.", statusCode: 409),
    JsonWriteStatus.ETagMismatch => Results.Problem("The order has changed.", statusCode: 412),
    _ => Results.Problem(reason, statusCode: 404),
};

internal sealed record Order(
    string Item, int Quantity, string? Customer = null, string? Coupon = null, bool Shipped = false);

internal sealed record Cart(string Item, int Quantity, string Customer);

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
[JsonSerializable(typeof(JsonPage<Order>))]
[JsonSerializable(typeof(JsonPage<long>))]
[JsonSerializable(typeof(JsonItem<Cart>))]
[JsonSerializable(typeof(Webhook))]
[JsonSerializable(typeof(IAsyncEnumerable<IReadOnlyDictionary<string, string>>))]
internal sealed partial class ShopJson : JsonSerializerContext;
