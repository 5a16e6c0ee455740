using System.Diagnostics;
using KvProcesses.Processes;
using Replication;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace ScaleOut;

/// <summary>The operator's steps. The client is told only of the first three nodes.</summary>
internal sealed class Scenario(NodeCluster nodes, CancellationToken token) : IDisposable
{
    private static readonly NodeId Killed = new(2);
    private static readonly NodeId Replaced = new(3);
    private static readonly NodeId Drained = new(1);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ReplicationClient _client =
        new(new() { Endpoints = { nodes.Addresses[1], nodes.Addresses[2], nodes.Addresses[3] } });

    /// <summary>Returns whether every acknowledged write is still there.</summary>
    public async Task<bool> RunAsync(bool sabotage)
    {
        ClusterAdmin cluster = _client.Cluster;
        StoreLayout layout = new() { Partitions = 12, Replicas = 3 };
        await RepeatAsync(() => _client.CreateStoreAsync("orders", GroupKind.KeyValueStore, layout, token));
        PartitionedStore orders = await _client.OpenPartitionedStoreAsync("orders", token);
        await using Writers writers = new(orders);
        await PrintAsync("Created 12 partitions on three nodes", orders, writers);

        for (int added = 0; added < 3; added++)
        {
            Uri address = await nodes.StartEmptyAsync();
            await RepeatAsync(() => cluster.AddNodeAsync(address, cancellationToken: token));
        }

        await RepeatAsync(() => cluster.RebalanceAsync(cancellationToken: token));
        await PrintAsync("Added three nodes and rebalanced", orders, writers);

        await nodes.RetireAsync(Killed.Value);
        Directory.Delete(nodes.DataDirectory(Killed.Value), recursive: true);
        await RepeatAsync(async () =>
        {
            while ((await cluster.GetPlacementAsync(token)).Groups.Any(group => group.Nodes.Contains(Killed)))
            {
                await Task.Delay(500, token);
            }
        });
        await RepeatAsync(() => cluster.RemoveNodeAsync(Killed, token));
        await PrintAsync($"Killed node {Killed} and deleted its data; self-healing replaced it", orders, writers);

        Uri empty = await nodes.StartEmptyAsync();
        await RepeatAsync(() => cluster.ReplaceNodeAsync(Replaced, empty, cancellationToken: token));
        await nodes.RetireAsync(Replaced.Value);
        await PrintAsync($"Replaced node {Replaced} with an empty node", orders, writers);

        await RepeatAsync(() => cluster.DrainNodeAsync(Drained, cancellationToken: token));
        await RepeatAsync(() => cluster.RemoveNodeAsync(Drained, token));
        await nodes.RetireAsync(Drained.Value);
        await PrintAsync($"Drained, removed and stopped node {Drained}", orders, writers);

        if (sabotage)
        {
            await orders.DeleteAsync(writers.Keys.First(), token);
        }

        int lost = await writers.CountLostAsync(token);
        Console.WriteLine($"Lost {lost} of {writers.Acknowledged:N0} acknowledged writes.");
        return lost == 0;
    }

    public void Dispose() => _client.Dispose();

    // These calls are idempotent, and may fail during an election.
    private async Task RepeatAsync(Func<Task> call)
    {
        while (true)
        {
            try
            {
                await call();
                return;
            }
            catch (ReplicationException e)
                when (e is QuorumUnavailableException or CatalogException { Error: CatalogError.MembersNotReady })
            {
                Console.WriteLine($"Repeating a call: {e.Message}");
                await Task.Delay(1000, token);
            }
        }
    }

    private async Task PrintAsync(string step, PartitionedStore store, Writers writers)
    {
        await writers.WaitForAsync(300, token);
        Console.WriteLine(
            $"{step} ({_clock.Elapsed.TotalSeconds:0} s, {writers.Acknowledged:N0} writes, {writers.Failed} failed)");
        await RepeatAsync(async () =>
        {
            ClusterPlacement placement = await _client.Cluster.GetPlacementAsync(token);
            Dictionary<string, GroupPlacement> groups = placement.Groups.ToDictionary(group => group.Group);
            Console.WriteLine("  partition" + string.Concat(store.Partitions.Select((_, index) => $"{index,3}")));
            foreach (ClusterNode node in placement.Nodes)
            {
                IEnumerable<string> marks =
                    store.Partitions.Select(each => groups[each.Name].Nodes.Contains(node.Id) ? "  x" : "  .");
                Console.WriteLine($"  node {node.Id}   {string.Concat(marks)}   {node.Replicas} replicas");
            }

            Console.WriteLine();
        });
    }
}
