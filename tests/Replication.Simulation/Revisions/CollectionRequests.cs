using System.Globalization;
using System.Text;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Revisions;

/// <summary>Draws transactions on a collection, and checks that each commits only in the state that it read. Their keys
/// are hidden from the history's checkers.</summary>
/// <remarks>The simulator has one thread. So a transaction reads its items one by one, writes only one of them, and has
/// no time for a second run, which would wait for a real timer.</remarks>
internal sealed class CollectionRequests(SimulatedCluster cluster, ReferenceStore reference)
{
    private const string Prefix = "items/";
    private const int Items = 64;

    private long _values;

    public ClientRequest Transact(RandomStream random)
    {
        SizeDraw sizes = new(random.Below);
        int first = random.Below(Items);
        string[] ids = [.. Enumerable.Range(first, sizes.Count(Items)).Select(number => Text(number % Items))];
        string written = ids[sizes.Position(ids.Length)];

        // Clients seldom overlap by chance.
        string? contested = random.Chance(0.5) ? ids[sizes.Position(ids.Length)] : null;
        return new("transact", ids.Length, SendAsync) { IsWrite = true };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            JsonCollection<long> items = new(store, Prefix);
            List<long?> seen = [];
            try
            {
                JsonTransactionResult result = await store.TransactAsync(RunAsync, TimeSpan.Zero).ConfigureAwait(false);
                Check(ids, seen, result.SessionToken.Positions.ToArray().Single().Revision);
                return new();
            }
            catch (WriteFailedException error) when (error.Outcome == WriteOutcome.ConditionFailed)
            {
                cluster.Probes.Reached(Probe.CollectionTransactionConflicted);
                return new() { Kind = AnswerKind.Refused };
            }

            async Task<JsonTransactionDecision> RunAsync(JsonTransaction transaction)
            {
                foreach (string id in ids)
                {
                    seen.Add((await transaction.GetAsync(items, id).ConfigureAwait(false))?.Value);
                }

                if (contested is not null)
                {
                    byte[] value = Encoding.UTF8.GetBytes(Text(++_values));
                    (await store.TryPutAsync(KeyOf(contested), value).ConfigureAwait(false)).EnsureCommitted();
                }

                transaction.Upsert(items, written, ++_values);
                return transaction.Commit();
            }
        }
    }

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static byte[] KeyOf(string id) => Encoding.UTF8.GetBytes(Prefix + id);

    private void Check(string[] ids, List<long?> seen, long revision)
    {
        cluster.Probes.Reached(Probe.CollectionTransactionCommitted);
        foreach ((int index, string id) in ids.Index())
        {
            long? actual = reference.ItemAt(KeyOf(id), revision - 1) is { } item
                ? long.Parse(item.Value.Span, CultureInfo.InvariantCulture)
                : null;
            if (seen[index] != actual)
            {
                cluster.Violate(
                    "transaction-reads",
                    $"revision {revision} committed although read {index + 1} of its {ids.Length} was out of date");
            }
        }
    }
}
