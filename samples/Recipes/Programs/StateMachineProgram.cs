using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication;
using Replication.Hosting;

namespace Recipes.Programs;

public static class StateMachineProgram
{
    public static async Task<long> RunAsync(string[] args)
    {
        // snippet: program
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Services.AddReplicationNode(builder.Configuration.GetSection("Replication"))
            .AddStateMachine<Counter>("counter");
        using IHost app = builder.Build();
        await app.StartAsync();

        ReplicaHost host = await app.Services.GetRequiredService<ReplicationNode>().WaitForStartAsync();
        ReplicatedStateMachine<Counter> counter = host.StateMachine<Counter>("counter");
        await counter.ProposeAsync(BitConverter.GetBytes(5L));
        long total = await counter.QueryAsync(machine => machine.Total);
        Console.WriteLine(total); // 5
        await app.StopAsync();
        // end
        return total;
    }
}
