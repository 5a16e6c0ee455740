using Replication.Groups;
using Replication.Hosting;
using Replication.Runtime;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>A few callers of large batches, whom a running leader answers one by one.</summary>
public sealed class LargeBatchTests
{
    private const int Callers = 4;
    private const int Rounds = 50;

    [Fact]
    public async Task Each_caller_reads_its_batch_at_once_and_a_stop_leaves_nobody_waiting()
    {
        await using TestCluster cluster = await StartAsync(options => options.AllowSynchronousContinuations = true);
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueStore store = leader.KeyValueStore(Store);
        for (int round = 0; round < Rounds; round++)
        {
            await Task.WhenAll(Together(caller => WriteAndReadAsync(store, caller, (byte)round))).WaitAsync(Patience);
        }

        Task<KeyValueWriteResult>[] last = Together(caller => store.TryWriteAsync(BatchOf(caller, Rounds)).AsTask());
        await Task.Run(() => cluster.StopNodeAsync(leader));

        KeyValueWriteResult[] results = await Task.WhenAll(last).WaitAsync(Patience);
        KeyValueStore next = (await Task.Run(() => cluster.LeaderAsync())).KeyValueStore(Store);
        for (byte caller = 0; caller < Callers; caller++)
        {
            byte found = (await next.GetAsync(new[] { caller })).Value.Span[0];
            Assert.True(
                results[caller].Outcome == WriteOutcome.Indeterminate
                    || found == (results[caller].Outcome == WriteOutcome.Committed ? Rounds : Rounds - 1),
                $"Caller {caller} was told {results[caller].Outcome}, and round {found} is there.");
        }
    }

    private static T[] Together<T>(Func<byte, T> call)
    {
        using HeldCalls held = ReplicaHost.HoldCalls();
        return [.. Enumerable.Range(0, Callers).Select(caller => call((byte)caller))];
    }

    private static KeyValueBatch BatchOf(byte caller, byte round) => new KeyValueBatch().Put(
        new[] { caller }, Enumerable.Repeat(round, GroupSettings.AnswerFirstBytesMin).ToArray());

    // Goes on where the answer is given: between two turns of the leader.
    private static async Task WriteAndReadAsync(KeyValueStore store, byte caller, byte round)
    {
        KeyValueWriteResult write = await store.TryWriteAsync(BatchOf(caller, round)).ConfigureAwait(false);
        KeyValueReadResult read =
            await store.GetAsync(new[] { caller }, ReadConsistency.ConsistentPrefix).ConfigureAwait(false);
        Assert.Equal(
            (WriteOutcome.Committed, write.Id.Index, round), (write.Outcome, read.Version, read.Value.Span[0]));
    }
}
