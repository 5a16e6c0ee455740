using Replication.Access;
using Replication.Grpc;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Embedded.Federated;

/// <summary>Compares the throughput of two clusters with mutual TLS, of which one enforces a policy.</summary>
internal static class PolicyBenchmark
{
    private const int WarmUpPasses = 12, Passes = 15, InFlight = 256;

    // All 100 rules apply to the caller and its store.
    private static readonly string Policy = """
        version: 1
        principals:
          load: [{certificate: load}]
        rules:
          - {principals: [load], stores: [a], prefixes: [orders/], allow: [read, write]}
          - {principals: [load], stores: [a], prefixes: [orders/secret/], deny: [read, write]}

        """ + string.Concat(Enumerable.Range(0, 98).Select(n =>
            $"  - {{principals: [load], stores: [a], prefixes: [team{n}/], allow: [read], mask: [card]}}\n"));

    public static async Task RunAsync(TimeSpan pass)
    {
        await using RemoteCluster open = await RemoteCluster.StartAsync(3, useTls: true);
        await using RemoteCluster guarded = await RemoteCluster.StartAsync(3, useTls: true, Policy);
        RemoteKeyValueStore[] stores = [open.Connect().KeyValueStore("a"), guarded.Connect().KeyValueStore("a")];
        try
        {
            await stores[1].GetAsync("orders/secret/1");
            throw new InvalidOperationException("The policy is not enforced.");
        }
        catch (AccessDeniedException)
        {
            Comparison.ShowHeader();
        }

        ReadOnlyMemory<byte>[] keys = [.. RemoteCluster.Keys("", RemoteCluster.HotKeys)];
        await CompareAsync<KeyValueReadResult>("Gets/s", stores, pass,
            new((store, n) => store.GetAsync(keys[n % keys.Length]), result => result.Found));
        await CompareAsync<KeyValueWriteResult>("Puts/s", stores, pass,
            new((store, n) => store.PutAsync(keys[n % keys.Length], RemoteCluster.Value),
                result => result.Outcome == WriteOutcome.Committed));
    }

    private static async Task CompareAsync<T>(
        string name, RemoteKeyValueStore[] stores, TimeSpan duration, Call<RemoteKeyValueStore, T> call)
    {
        List<double>[] rates = [[], []];
        for (int pass = 0; pass < WarmUpPasses + Passes; pass++)
        {
            foreach (int i in (int[])[pass % 2, 1 - (pass % 2)])
            {
                LoadResult result = await Loads.RunAsync([stores[i]], InFlight, duration, 8 * InFlight, call);
                rates[i].Add(result.PerSecond * result.AsAsked);
            }
        }

        List<double> without = rates[0][WarmUpPasses..], with = rates[1][WarmUpPasses..];
        List<double> ratios = [.. with.Zip(without, (a, b) => a / b)];
        Comparison.Show(
            $"{name}: without and with a policy (quartiles {ratios.Quantile(0.25):N2} to {ratios.Quantile(0.75):N2})",
            without.Quantile(0.5), with.Quantile(0.5), 0.95, isMinimum: true);
    }
}
