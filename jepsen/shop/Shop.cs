using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.XmlEncryption;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication;

namespace ShopService;

/// <summary>The service as release 0.4 allows it: orders with events, a job and cookies.</summary>
/// <remarks>A status from 400 to 499, or 503, means that a write had no effect. After 504 its outcome is unknown.
/// </remarks>
internal class Shop<TOrder>(ShopSettings settings)
    where TOrder : Order
{
    protected const string Store = "shop";
    protected const string Log = "events";

    protected ShopSettings Settings => settings;

    public WebApplication Build(WebApplicationBuilder builder)
    {
        ReplicationNodeBuilder node = builder.Services
            .AddReplicationNode(builder.Configuration.GetSection("Replication")).AddReplicatedLog(Log);
        Array.ForEach(settings.Stores, store => node.AddKeyValueStore(store));
        builder.Services.AddSingletonJob<Ticker>(Store, "Ticker");

        // Older releases build this file too, and have no allowUnencryptedKeys.
        builder.Services.AddDataProtection().PersistKeysToReplication()
            .AddKeyManagementOptions(keys => keys.XmlEncryptor = new NullXmlEncryptor());
        builder.Services.AddAuthentication().AddCookie();
        builder.Services.AddJsonCollection<TOrder>(Store, "orders/", outbox: Log);
        Register(builder, node);

        WebApplication app = builder.Build();
        app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") });
        Map(app.MapGroup("").AddEndpointFilter(TranslateErrorsAsync));
        return app;
    }

    protected static OutboxEvent[] Event(string type, string id) => [OutboxEvent.Create(type, id)];

    /// <summary>Adds to the services, right after the collection of orders.</summary>
    protected virtual void Register(WebApplicationBuilder builder, ReplicationNodeBuilder node)
    {
    }

    protected virtual void Map(RouteGroupBuilder api)
    {
        api.MapPut("/orders/{id}", async (string id, bool geo, HttpContext http) =>
            await PlaceAsync(id, (await http.Request.ReadFromJsonAsync<TOrder>())!, geo, http.RequestServices));
        api.MapPut("/orders/{id}/ship", async (string id, JsonCollection<TOrder> orders) =>
            (await orders.UpdateAsync(id, order => order with { Shipped = true }, _ => Event("shipped", id))).Succeeded
                ? Results.Ok()
                : Results.NotFound());
        api.MapPut("/stores/{name}/{id}", async (string name, string id, HttpContext http) =>
        {
            if (!settings.Stores.Contains(name))
            {
                return Results.NotFound();
            }

            await http.RequestServices.GetRequiredKeyedService<IKeyValueStore>(name).PutStringAsync(id, "");
            return Results.Ok();
        });
        api.MapGet("/events", async (IReplicatedLog log) => await log.ReadAsync(1)
            .Select(record => $"{record.Headers[OutboxEvent.TypeHeader]}/{record.ReadJson<string>()}").ToListAsync());
        api.MapPost("/login/{name}", (string name, HttpContext http) =>
            http.SignInAsync(new(new ClaimsIdentity([new Claim(ClaimTypes.Name, name)], "password"))));
        api.MapGet("/me", (ClaimsPrincipal user) => user.Identity?.Name ?? "");
    }

    /// <summary>Responds with the order as it was stored.</summary>
    protected virtual async Task<IResult> PlaceAsync(string id, TOrder order, bool isGeo, IServiceProvider services)
    {
        if (isGeo)
        {
            return Results.BadRequest("This version has no GeoAcked orders.");
        }

        order = order with { Seat = null, Coupon = null };
        var orders = services.GetRequiredService<JsonCollection<TOrder>>();
        return (await orders.AddAsync(id, order, Event("placed", id))).Succeeded
            ? Results.Ok(order)
            : Results.Conflict();
    }

    private static async ValueTask<object?> TranslateErrorsAsync(
        EndpointFilterInvocationContext context, EndpointFilterDelegate next)
    {
        try
        {
            return await next(context);
        }
        catch (ReplicationException error)
        {
            int status = error.IsSafeToRetry ? 503 : 504;
            return Results.Text($"{error.GetType().Name}: {error.Message}", statusCode: status);
        }
    }
}
