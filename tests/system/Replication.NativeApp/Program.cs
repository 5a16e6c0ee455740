using System.Text.Json.Serialization;
using Microsoft.Extensions.Options;
using Recipes;
using Replication;

WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(args);
builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
    .AddKeyValueStore("orders")
    .AddReplicatedLog("events")
    .AddStateMachine<Counter>("counter");
builder.Services.AddReplicationSessions(builder.Configuration.GetSection("Sessions"));

WebApplication app = builder.Build();
app.UseReplicationSessions();
app.MapPut("/orders/{id}", async Task (string id, string item, IKeyValueStore store) =>
{
    await store.PutJsonAsync(id, new Order(item), ShopJson.Default.Order);
});
app.MapHealthChecks("/health");
app.MapReplicationDashboard("/replication").AllowAnonymous();
app.MapGet("/settings", (IOptions<ReplicationNodeOptions> node, IOptions<ReplicationSessionOptions> sessions) =>
    string.Join(
        ' ',
        node.Value.Host.Engine.ValueCacheBytesMax,
        node.Value.Host.StoreOverrides["orders"].MaxWatchers,
        node.Value.Host.GroupCommitRules["text"].DataCopiesMin,
        node.Value.Host.GroupCommitRules["object"].Regions[0],
        node.Value.Host.Standby.MaxLag?.TotalSeconds,
        node.Value.Transport.PeerAddresses[new(2)].Port,
        sessions.Value.Cookie.Name,
        sessions.Value.SigningKeys.Count));

// The client has a container of its own, as in a second application.
HostApplicationBuilder remote = Host.CreateEmptyApplicationBuilder(null);
remote.Services.AddReplicationClient(builder.Configuration.GetSection("Client"))
    .AddKeyValueStore("orders").AddReplicatedLog("events");
remote.Services.AddJsonCollection("orders", "typed/", ShopJson.Default.Order, outbox: "events");
using IHost client = remote.Build();
IKeyValueStore orders = client.Services.GetRequiredService<IKeyValueStore>();
app.MapGet("/remote/{id}", async Task<string> (string id) =>
    (await orders.GetJsonAsync(id, ShopJson.Default.Order))!.Item);
var typed = client.Services.GetRequiredService<JsonCollection<Order>>();
app.MapGet("/typed", async Task<string> () =>
{
    await typed.AddAsync("1", new Order("tea"), [OutboxEvent.Create("added", new("tea"), ShopJson.Default.Order)]);
    await typed.UpdateAsync("1", order => new Order($"green {order.Item}"));
    return (await typed.GetPageAsync()).Items[0].Value.Item;
});
app.MapGet("/event", async Task<string> () =>
    (await typed.Outbox!.SubscribeAsync(1).FirstAsync()).ReadJson(ShopJson.Default.Order)!.Item);

// An older type updates what a newer one, with other casing, has stored.
JsonCollection<Account> accounts = new(orders, "accounts/", AccountJson.Default.Account);
app.MapGet("/account", async Task<string> () =>
{
    await orders.PutAsync("accounts/1", """{"balance":5,"payments":[5],"owner":"Ada"}""");
    await accounts.UpdateAsync("1", account => account.Pay(2));
    return (await orders.GetStringAsync("accounts/1"))!;
});

await app.StartAsync();
await client.Services.GetRequiredService<ReplicationClient>().BootstrapAsync();
await client.StartAsync();
Console.WriteLine("""{"event":"ready"}""");
await app.WaitForShutdownAsync();

internal sealed record Order(string Item);

[JsonSerializable(typeof(Order))]
internal sealed partial class ShopJson : JsonSerializerContext;

internal sealed class Account
{
    public int Balance { get; private set; }

    public List<int> Payments { get; } = [];

    public bool IsEmpty => Balance == 0;

    public Account Pay(int amount)
    {
        Balance += amount;
        Payments.Add(amount);
        return this;
    }
}

[JsonSerializable(typeof(Account))]
internal sealed partial class AccountJson : JsonSerializerContext;
