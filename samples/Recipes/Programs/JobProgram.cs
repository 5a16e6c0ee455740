using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;

namespace Recipes.Programs;

public static class JobProgram
{
    public static async Task<string> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication")).AddKeyValueStore("shop");
        builder.Services.AddJsonCollection<int>("shop", "orders/").AddJsonCollection<string>("shop", "reports/");
        builder.Services.AddSingletonJob<Reporter>("shop", name: "reporter");
        using IHost app = builder.Build();
        await app.StartAsync();

        JsonCollection<string> reports = app.Services.GetRequiredService<JsonCollection<string>>();
        string report = (await reports.WatchItemAsync("latest").SelectMany(batch => batch.Changes).FirstAsync()).Value!;
        Console.WriteLine(report); // 0 orders
        await app.StopAsync();
        // end
        return report;
    }
}

// snippet: job
public sealed class Reporter(JsonCollection<int> orders, JsonCollection<string> reports) : ISingletonJob
{
    public async Task RunAsync(LockHandle held, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            long count = await orders.CountAsync(cancellationToken);
            await reports.WithGuard(held.Guard).UpsertAsync("latest", $"{count} orders", cancellationToken);
        }
    }
}
// end
