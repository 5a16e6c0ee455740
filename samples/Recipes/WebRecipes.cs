using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Replication;

namespace Recipes;

internal static class WebRecipes
{
    public static WebApplication WithSessions(WebApplicationBuilder builder)
    {
        builder.Services.AddReplicationSessions(builder.Configuration.GetSection("Sessions"));

        var app = builder.Build();
        app.UseReplicationSessions();
        app.MapPut("/orders/{id}", (string id, Order order, IKeyValueStore store) => store.PutJsonAsync(id, order));
        app.MapGet("/orders/{id}", async (string id, IKeyValueStore store) =>
            await store.GetJsonAsync<Order>(id) is { } order ? Results.Ok(order) : Results.NotFound());
        return app;
    }
}
