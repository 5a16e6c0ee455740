using Replication.Testing.Simulation.Randomness;
using Replication.Tests.Kv.Revisions;

namespace Replication.Tests.Collections;

/// <summary>Compares transactions on a collection with a dictionary, while another writer changes one item between
/// their reads and their commit.</summary>
public sealed class CollectionTransactionModelTests
{
    // Above 511 items, a commit has no room to compare their values as well as their revisions.
    private const int MaxReads = 900;
    private const int MaxWrites = 64;

    [Fact]
    public async Task A_transaction_runs_again_exactly_if_an_item_that_it_read_has_changed()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        JsonCollection<string> items = new(store, "items/");
        Random random = new(1);
        SizeDraw sizes = new(random.Next);
        string[] ids = sizes.Keys(MaxReads + 1, maxLength: 1024);
        Dictionary<string, string> model = [];
        for (int step = 0; step < 60; step++)
        {
            random.Shuffle(ids);
            string[] read = ids[..(step == 59 ? MaxReads : sizes.Count(MaxReads))];
            Dictionary<string, string> writes = random.GetItems(read, sizes.Count(MaxWrites)).Distinct()
                .ToDictionary(id => id, _ => sizes.Text(16 << 10));
            string changed = random.Next(4) == 0 ? ids[^1] : read[sizes.Position(read.Length)];
            int runs = 0;

            JsonTransactionResult result = await store.TransactAsync(async tx =>
            {
                JsonItem<string>?[] found = await Task.WhenAll(read.Select(id => tx.GetAsync(items, id)));
                Assert.Equal(read.Select(id => model.GetValueOrDefault(id)), found.Select(item => item?.Value));
                if (++runs == 1)
                {
                    await ChangeAsync(changed);
                }

                foreach ((string id, string value) in writes)
                {
                    tx.Upsert(items, id, value);
                }

                return tx.Commit();
            });

            int position = Array.IndexOf(read, changed);
            Assert.True(
                result.Succeeded && runs == (position < 0 ? 1 : 2),
                $"Step {step}: {result} after {runs} runs, with a change to read {position} of {read.Length}.");
            writes.ToList().ForEach(write => model[write.Key] = write.Value);
        }

        // A transaction's function cannot use a collection directly.
        async Task ChangeAsync(string id)
        {
            if (random.Next(3) == 0 && model.Remove(id))
            {
                await store.DeleteAsync(TestCluster.Bytes($"items/{id}"));
                return;
            }

            model[id] = sizes.NearMiss(model.GetValueOrDefault(id, ""));
            await store.PutJsonAsync($"items/{id}", model[id]);
        }
    }
}
