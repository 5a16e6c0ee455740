using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;
using Replication.Coordination;
using Replication.Kv;

namespace Recipes.Programs;

public static class JobProgram
{
    public static async Task<string> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication")).AddKeyValueStore("shop");
        builder.Services.AddSingletonJob<Reporter>("shop", name: "reporter");
        using IHost app = builder.Build();
        await app.StartAsync();

        IKeyValueStore store = app.Services.GetRequiredService<IKeyValueStore>();
        string report = (await store.WatchKeyAsync("report").FirstAsync()).Item.ValueAsString();
        Console.WriteLine(report); // 0 orders
        await app.StopAsync();
        // end
        return report;
    }
}

// snippet: job
public sealed class Reporter(IKeyValueStore store) : ISingletonJob
{
    public async Task RunAsync(LockHandle held, CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            long orders = await store.CountAsync("orders/", cancellationToken: cancellationToken);
            var save = new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put("report", $"{orders} orders"));
            await store.CommitAsync(save, default, cancellationToken);
        }
    }
}
// end
