using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;

namespace Recipes.Programs;

public static class QueueProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication")).AddKeyValueStore("shop");
        builder.Services.AddJsonCollection<string>("shop", "holds/");
        builder.Services.AddJsonQueue<Release>("shop", "releases").AddHandler<Releaser>(concurrency: 16);
        using IHost app = builder.Build();
        await app.StartAsync();

        JsonCollection<string> holds = app.Services.GetRequiredService<JsonCollection<string>>();
        JsonQueue<Release> releases = app.Services.GetRequiredService<JsonQueue<Release>>();
        await holds.TransactAsync(tx =>
        {
            tx.Add(holds, "12", "ada");
            tx.Enqueue(releases, new(Seat: "12"), id: "12", delay: TimeSpan.FromSeconds(1));
            return Task.FromResult(tx.Commit());
        });

        while (await holds.GetAsync("12") is not null)
        {
            await Task.Delay(100); // The handler releases the seat after a second.
        }

        string? released = await app.Services.GetRequiredService<IKeyValueStore>().GetStringAsync("released");
        Console.WriteLine(released); // 1
        await app.StopAsync();
        // end
        return released;
    }
}

// snippet: handler
public sealed record Release(string Seat);

public sealed class Releaser(JsonCollection<string> holds) : IQueueHandler<Release>
{
    public async ValueTask HandleAsync(QueueMessage<Release> message, CancellationToken cancellationToken) =>
        await holds.TransactAsync(async tx =>
        {
            if (await tx.GetAsync(holds, message.Value.Seat) is not null)
            {
                tx.Delete(holds, message.Value.Seat);
                tx.Increment("released");
            }

            tx.Complete(message); // So the transaction commits once.
            return tx.Commit();
        }, cancellationToken);
}
// end
