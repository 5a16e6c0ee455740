using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;

namespace Recipes.Programs;

public static class HostingProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
            .AddKeyValueStore("orders")
            .AddReplicatedLog("events");
        using IHost app = builder.Build();
        await app.StartAsync();

        IKeyValueStore store = app.Services.GetRequiredService<IKeyValueStore>(); // or a constructor parameter
        await store.PutStringAsync("orders/1", "tea");
        string? order = await store.GetStringAsync("orders/1");
        Console.WriteLine(order); // tea
        await app.StopAsync();
        // end
        return order;
    }
}
