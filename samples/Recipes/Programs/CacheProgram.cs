using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;

namespace Recipes.Programs;

public static class CacheProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
            .AddKeyValueStore("cache");
        builder.Services.AddKeyValueCache(storeName: "cache");
        using IHost app = builder.Build();
        await app.StartAsync();

        IDistributedCache cache = app.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync(
            "cart/7", "tea", new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(20) });
        string? cart = await cache.GetStringAsync("cart/7");
        Console.WriteLine(cart); // tea
        await app.StopAsync();
        // end
        return cart;
    }
}
