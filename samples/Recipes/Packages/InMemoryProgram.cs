using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Recipes.Packages;

public static class InMemoryProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        (Guid cluster, NodeId node) = (Guid.NewGuid(), new NodeId(1));
        InMemoryFileSystem files = new();
        DataDirectory.Initialize(files, cluster, node, [new(node, new Uri("http://node1:7001"))], Guid.NewGuid());

        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplication(options => (options.ClusterId, options.NodeId) = (cluster, node))
            .UseInMemory(new InMemoryNetwork(), files).AddKeyValueStore("orders");
        using IHost app = builder.Build();
        await app.StartAsync();

        IKeyValueStore orders = app.Services.GetRequiredService<ReplicaHostAccess>().Host.KeyValueStore("orders");
        await orders.PutStringAsync("42", "tea");
        string? order = await orders.GetStringAsync("42");
        Console.WriteLine(order); // tea
        await app.StopAsync();
        // end
        return order;
    }
}
