using Replication;
using WebService;

var builder = WebApplication.CreateBuilder(args);
builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
    .AddKeyValueStore("orders")
    .AddReplicatedLog("events");
builder.Services.AddHostedService<LeaderWorker>();

// snippet: sessions
builder.Services.AddReplicationSessions(builder.Configuration.GetSection("Sessions"));

var app = builder.Build();
app.UseReplicationSessions();
app.MapPut("/orders/{id}", (string id, Order order, IKeyValueStore store) => store.PutJsonAsync(id, order));
app.MapGet("/orders/{id}", async (string id, IKeyValueStore store) =>
    await store.GetJsonAsync<Order>(id) is { } order ? Results.Ok(order) : Results.NotFound());
// end
app.MapGet("/orders", (IKeyValueReader store) => store.EnumerateJsonAsync<Order>(""));
app.MapGet("/events", ([FromKeyedServices("events")] IReplicatedLog log) =>
    log.ReadAsync(1).Select(record => record.ReadJson<string>()));

// snippet: health
app.MapHealthChecks("/health/live", new() { Predicate = check => check.Tags.Contains("live") });
app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") });
// end

// snippet: dashboard
app.MapReplicationDashboard("/replication");
// end
app.Run();

internal sealed record Order(string Item, int Quantity);
