using Replication.Invoking.Routing;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Placement;

public sealed class RoutedHandleTests
{
    [Fact]
    public async Task A_handle_follows_its_group_away_and_back_and_fails_when_cut_off()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(2);
        await cluster.CreatePlacedAsync("a", replicas: 1);
        int owner = cluster.NodesOf("a")[0], other = 3 - owner;
        IKeyValueStore store = cluster.Node(other).OpenStore("a");
        using CancellationTokenSource patience = new(TimeSpan.FromMinutes(2));
        await using var changes = store.WatchAsync(new ChangeQuery(KeyRange.All) { FromRevision = 1 }, patience.Token)
            .SelectMany(batch => batch.Changes).GetAsyncEnumerator(patience.Token);

        await WriteAndSeeAsync(1);
        await cluster.MoveAsync("a", owner, other);
        await WriteAndSeeAsync(2);
        await cluster.MoveAsync("a", other, owner);
        await WriteAndSeeAsync(3);

        var misuse = Assert.Throws<GroupNotFoundException>(() => cluster.Node(other).KeyValueStore("a"));
        Assert.Contains("Use OpenStore", misuse.Message, StringComparison.Ordinal);
        cluster.Network.Isolate(new(owner));
        Assert.Throws<QuorumUnavailableException>(() => cluster.Node(other).Router.BackupSourceOf("a"));

        // The write waits for a replica, and must not see the caller's buffer change.
        byte[] value = [4];
        var waiting = store.TryCommitAsync(new KeyValueTransaction().Then(TxnOperation.Put("k", value))).AsTask();
        value[0] = 9;
        cluster.Network.Heal();
        Assert.Equal(WriteOutcome.Committed, (await waiting).Outcome);
        Assert.Equal(4, (await store.GetAsync("k")).Value.Span[0]);

        async Task WriteAndSeeAsync(byte key)
        {
            byte[] bytes = [key];
            KeyValueTransaction once =
                new KeyValueTransaction().If(TxnCondition.Absent(bytes)).Then(TxnOperation.Put(bytes, bytes));
            await Wait.UntilAsync(
                async () =>
                    (await store.TryCommitAsync(once, default, patience.Token)).Outcome == WriteOutcome.Committed);

            Assert.True(await changes.MoveNextAsync());
            Assert.Equal(key, changes.Current.Item.Key.Span[0]);
        }
    }

    [Fact]
    public async Task A_stream_that_never_opens_fails_instead_of_waiting()
    {
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(1, options => options.WriteTimeout = TimeSpan.FromSeconds(1));
        using CancellationTokenSource patience = new(Wait.Patience);

        IAsyncEnumerable<int> stream = CallsOf(cluster).StreamAsync<int>(
            (_, _) => throw new QuorumUnavailableException("", RejectReason.NotLeader, default), true, patience.Token);

        await Assert.ThrowsAsync<QuorumUnavailableException>(async () => await stream.AnyAsync());
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(7, 2)]
    public async Task An_unknown_outcome_is_retried_only_with_an_id_and_never_becomes_a_rejection(int id, int attempts)
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        int made = 0;

        WriteOutcome outcome = await CallsOf(cluster).WriteAsync<WriteOutcome>(
            (_, _, _) => new(++made == 1 ? WriteOutcome.Indeterminate : WriteOutcome.Rejected), new(id, id, id),
            new(result => (result, RejectReason.NoQuorum), (failed, _) => failed), default);

        Assert.Equal((WriteOutcome.Indeterminate, attempts), (outcome, made));
    }

    [Fact]
    public async Task A_later_attempt_ends_at_the_deadline_of_the_call()
    {
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(1, options => options.WriteTimeout = TimeSpan.FromSeconds(1));
        int made = 0;

        ValueTask<WriteOutcome> write = CallsOf(cluster).WriteAsync<WriteOutcome>(
            async (_, _, end) =>
            {
                await Task.Delay(++made == 1 ? 0 : Timeout.Infinite, end);
                return WriteOutcome.Rejected;
            },
            default, new(result => (result, RejectReason.NotLeader), (failed, _) => failed), default);

        Assert.Equal(WriteOutcome.Rejected, await write.AsTask().WaitAsync(Wait.Patience));
    }

    private static RoutedCalls<string> CallsOf(TestCluster cluster) => new(cluster.Node(1).Router, "a", (_, _) => "");
}
