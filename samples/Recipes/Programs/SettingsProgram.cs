using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;

namespace Recipes.Programs;

public static class SettingsProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
            .AddKeyValueStore("settings");
        builder.AddKeyValueConfiguration("config/");
        using IHost app = builder.Build();
        await app.StartAsync();

        await app.Services.GetRequiredService<IKeyValueStore>().PutStringAsync("config/Shop/Currency", "EUR");
        while (builder.Configuration["Shop:Currency"] is null)
        {
            await Task.Delay(10); // A change arrives in the background.
        }

        string? currency = builder.Configuration["Shop:Currency"];
        Console.WriteLine(currency); // EUR
        await app.StopAsync();
        // end
        return currency;
    }
}
