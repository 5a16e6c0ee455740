using Replication;
using Replication.Hosting;

namespace Recipes;

public static class StateMachineRecipes
{
    public static async Task<long> UseEmbeddedAsync(ReplicaHost host)
    {
        ReplicatedStateMachine<Counter> counter = host.StateMachine<Counter>("counter");
        await counter.ProposeAsync(BitConverter.GetBytes(5L));
        long total = await counter.QueryAsync(machine => machine.Total);
        return total;
    }

    public static async Task<long> UseRemoteAsync(ReplicationClient client)
    {
        // snippet: remote
        RemoteStateMachine counter = client.StateMachine("counter");
        await counter.ProposeAsync(BitConverter.GetBytes(5L));
        long total = BitConverter.ToInt64((await counter.QueryAsync(ReadOnlyMemory<byte>.Empty)).Span);
        // end
        return total;
    }
}
