using Replication.Hosting;

namespace Replication.Tests.Hosting;

/// <summary>The groups of a host share <see cref="ReplicaHostOptions.CheckpointLogBytes"/>.</summary>
[Trait("Size", "Large")]
public sealed class CheckpointShareTests
{
    private const int ValueBytes = 64 << 10;
    private const int Puts = 32;

    // The host has two groups besides those that are added.
    [Theory]
    [InlineData(0, 2)]
    [InlineData(2, 4)]
    [InlineData(10, 4)]
    public async Task Each_group_gets_an_equal_share_and_at_least_a_quarter(int added, int shares)
    {
        // The built-in engine also counts the history of each put.
        await using TestCluster cluster = await new TestCluster([.. TestCluster.InMemory(3)])
        {
            Engines = new Kv.Revisions.RevisionGateTests.CustomEngines(),
            Configure = options => options.CheckpointLogBytes = Puts * ValueBytes,
            Define = node => Enumerable.Range(0, added).ToList().ForEach(i => node.KeyValueStores.Add($"more{i}")),
        }.StartAllAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueStore store = leader.KeyValueStore(TestCluster.Store);

        SortedSet<LogIndex> checkpoints = [];
        for (int put = 0; checkpoints.Count < 9; put++)
        {
            Assert.True(put < 100 * Puts, "There are too few checkpoints.");
            Assert.Equal(WriteOutcome.Committed, (await store.PutAsync(new byte[1], new byte[ValueBytes])).Outcome);

            // The background worker gets its turn.
            await Task.Delay(1);
            checkpoints.Add(leader.Status(TestCluster.Store).CheckpointId.Index);
        }

        // The median: the first comes early by its phase, and one may wait for the one before on a busy machine.
        long[] gaps = [.. checkpoints.Zip(checkpoints.Skip(1), (earlier, later) => later - earlier).Order()];
        Assert.InRange(gaps[gaps.Length / 2], (Puts / shares) - 1, (Puts / shares) + 1);
    }
}
