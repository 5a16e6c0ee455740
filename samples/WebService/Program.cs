using Microsoft.AspNetCore.Mvc;
using OpenTelemetry;
using Replication;
using Replication.Errors;

var builder = WebApplication.CreateBuilder(args);

// snippet: register
var node = builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
    .AddKeyValueStore("orders")
    .AddReplicatedLog("events");
builder.Services.AddJsonCollection<Order>(store: "orders", prefix: "orders/", outbox: "events");
// end

node.AddPrimaryHealthCheck();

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
var api = app.MapGroup("/orders").AddEndpointFilter(async (context, next) =>
{
    try
    {
        return await next(context);
    }
    catch (ArgumentException error) // An invalid id, ETag, token or page size.
    {
        return Results.Problem(error.Message, statusCode: StatusCodes.Status400BadRequest);
    }
    catch (Exception error) when (error is WriteFailedException or QuorumUnavailableException or NotPrimaryException)
    {
        return Results.Problem(error.Message, statusCode: StatusCodes.Status503ServiceUnavailable);
    }
});

// snippet: write
api.MapPut("/{id}", async (string id, Order order, [FromHeader(Name = "If-Match")] string? etag, HttpResponse http) =>
    Written(http, etag is null
        ? await orders.AddAsync(id, order, [OutboxEvent.Create("placed", order)])
        : await orders.ReplaceAsync(id, order, etag, [OutboxEvent.Create("changed", order)])));
api.MapPost("/{id}/ship", async (string id, HttpResponse http) => Written(http, await orders.UpdateAsync(
    id, order => order with { Shipped = true }, order => [OutboxEvent.Create("shipped", order)])));
// end
api.MapDelete("/{id}", async (string id, [FromHeader(Name = "If-Match")] string etag, HttpResponse http) =>
    Written(http, await orders.DeleteAsync(id, etag, [OutboxEvent.Create("canceled", id)])));

// snippet: read
api.MapGet("/{id}", async (string id, HttpResponse http, CancellationToken stop) =>
    await orders.GetAsync(id, stop) is { } item ? Found(http, item) : Results.NotFound());
api.MapGet("/", (int? size, string? next, CancellationToken stop) => orders.GetPageAsync(size ?? 100, next, stop));
// end
app.MapGet("/events", (IReplicatedLog events) => events.ReadAsync(1).Select(record => record.Headers));

// snippet: health
app.MapHealthChecks("/health/live", new() { Predicate = check => check.Tags.Contains("live") });
app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") });
app.MapHealthChecks("/health/primary", new() { Predicate = check => check.Tags.Contains("primary") });
// end

// snippet: dashboard
app.MapReplicationDashboard("/replication");
// end
app.Run();

static IResult Found(HttpResponse http, JsonItem<Order> item)
{
    http.Headers.ETag = item.ETag;
    return Results.Ok(item.Value);
}

// snippet: status
static IResult Written(HttpResponse http, JsonWriteResult<Order> result) => result.Status switch
{
    JsonWriteStatus.Succeeded => result.Item is { } item ? Found(http, item) : Results.NoContent(),
    JsonWriteStatus.AlreadyExists => Results.Conflict(),
    JsonWriteStatus.NotFound => Results.NotFound(),
    _ => Results.StatusCode(StatusCodes.Status412PreconditionFailed),
};
// end

// snippet: order
internal sealed record Order(string Item, int Quantity, bool Shipped = false);
// end
