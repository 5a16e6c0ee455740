using System.Diagnostics;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class ReplicaHostTests
{
    [Theory]
    [InlineData(true, 50)]
    [InlineData(true, 500)]
    [InlineData(false, 500)]
    public async Task Puts_that_come_together_share_entries_and_each_key_has_versions_of_its_own(
        bool isAtLeader, int keys)
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        KeyValueStore store =
            (await (isAtLeader ? cluster.LeaderAsync() : cluster.FollowerAsync())).KeyValueStore(Store);
        Task<KeyValueWriteResult>[] puts;
        using (ReplicaHost.HoldCalls())
        {
            puts = [.. Enumerable.Range(0, 500)
                .Select(i => store.TryPutAsync(Bytes($"{i % keys}"), Bytes($"{i}")).AsTask())];
        }

        KeyValueWriteResult[] results = await Task.WhenAll(puts);

        Assert.All(results, put => Assert.Equal((WriteOutcome.Committed, 1), (put.Outcome, put.Operations.Count)));
        Assert.True(results.DistinctBy(put => put.Id).Count() < results.Length);
        foreach (IGrouping<int, int> ofKey in Enumerable.Range(0, results.Length).GroupBy(i => i % keys))
        {
            Assert.Distinct(ofKey.Select(i => results[i].Id));
            int last = ofKey.MaxBy(i => results[i].Id.Index);
            foreach (ReplicaHost host in cluster.Hosts)
            {
                KeyValueReadResult read = await host.KeyValueStore(Store).GetAsync(Bytes($"{ofKey.Key}"));
                Assert.Equal(($"{last}", results[last].Id.Index), (Text(read.Value), read.Version));
            }
        }
    }

    [Fact]
    public async Task What_one_node_writes_every_node_reads()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();

        KeyValueWriteResult written = await leader.KeyValueStore(Store).TryPutAsync(Bytes("k"), Bytes("v"));

        Assert.Equal(WriteOutcome.Committed, written.Outcome);
        foreach (ReplicaHost host in cluster.Hosts)
        {
            KeyValueReadResult read = await host.KeyValueStore(Store).GetAsync(Bytes("k"));
            Assert.Equal("v", Text(read.Value));
        }
    }

    [Fact]
    public async Task A_write_called_on_a_follower_is_committed_by_the_leader()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost follower = await cluster.FollowerAsync();

        KeyValueWriteResult written = await follower.KeyValueStore(Store).TryPutAsync(Bytes("k"), Bytes("v"));

        Assert.Equal(WriteOutcome.Committed, written.Outcome);
        Assert.Equal("v", Text((await follower.KeyValueStore(Store).GetAsync(Bytes("k"))).Value));
    }

    [Fact]
    public async Task Without_forwarding_a_follower_rejects_and_names_the_leader()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options => options.ForwardWrites = false);
        ReplicaHost leader = await cluster.LeaderAsync();
        ReplicaHost follower = await cluster.FollowerAsync();

        KeyValueWriteResult written = await follower.KeyValueStore(Store).TryPutAsync(Bytes("k"), Bytes("v"));

        Assert.Equal(WriteOutcome.Rejected, written.Outcome);
        Assert.Equal(RejectReason.NotLeader, written.Reason);
        Assert.Equal(leader.NodeId, written.Leader);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_caller_goes_on_within_a_step_of_the_host_only_if_that_is_allowed(bool isAllowed)
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync(options => options.AllowSynchronousContinuations = isAllowed);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        int withinAStep = 0;
        for (int i = 0; i < 100; i++)
        {
            // From the pool: a write must not begin on the thread that ended the one before.
            withinAStep += await Task.Run(() => EndsWithinAStepOfTheHostAsync(store)) ? 1 : 0;
        }

        Assert.Equal(isAllowed, withinAStep > 0);
    }

    [Fact]
    public async Task Many_concurrent_writes_all_commit_and_each_gets_its_own_result()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        KeyValueStore[] stores = [.. cluster.Hosts.Select(host => host.KeyValueStore(Store))];
        await cluster.LeaderAsync();

        KeyValueWriteResult[] results = await Task.WhenAll(Enumerable.Range(0, 3000).Select(async i =>
            await stores[i % 3].TryWriteAsync(new KeyValueBatch().Put(Bytes($"k{i}"),
                Bytes($"v{i}")).Get(Bytes($"k{i}")))));

        Assert.All(results, result => Assert.Equal(WriteOutcome.Committed, result.Outcome));
        Assert.Equal(Enumerable.Range(0, 3000).Select(i => $"v{i}"), results.Select(result =>
            Text(result.Operations[^1].Value)));
        Assert.Equal(3000, results.Select(result => result.Id.Index).Distinct().Count());
    }

    [Fact]
    public async Task A_host_that_stops_hands_leadership_over_and_refuses_new_writes()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueStore store = leader.KeyValueStore(Store);
        await store.TryPutAsync(Bytes("k"), Bytes("v"));

        await cluster.StopNodeAsync(leader);

        ReplicaHost next = await cluster.LeaderAsync();
        Assert.NotEqual(leader.NodeId, next.NodeId);
        Assert.Equal("v", Text((await next.KeyValueStore(Store).GetAsync(Bytes("k"))).Value));
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await store.TryPutAsync(Bytes("k"), Bytes("w")));
    }

    [Fact]
    public async Task A_leader_that_stops_passes_writes_on_to_the_next_one_and_says_who_it_is()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueStore store = leader.KeyValueStore(TestCluster.Store);
        Task stopping = cluster.StopNodeAsync(leader);
        KeyValueWriteResult result;
        do
        {
            result = await store.TryPutAsync(TestCluster.Bytes("a"), TestCluster.Bytes("b"));
            Assert.Equal(WriteOutcome.Committed, result.Outcome);
        }
        while (result.Leader == leader.NodeId);

        await stopping;
    }

    [Fact]
    public async Task A_stop_does_not_wait_for_a_successor_that_is_gone()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options => options.ElectionTimeoutMax =
            options.NodeId.Value == 1 ? TimeSpan.FromSeconds(60) : options.ElectionTimeoutMax);
        ReplicaHost first = cluster.Hosts.Single(host => host.NodeId.Value == 1);
        ReplicaHost leader = await cluster.LeaderAsync();
        Assert.True(leader == first || await leader.TransferLeadershipAsync(TestCluster.Store, first.NodeId));
        Assert.Same(first, await cluster.LeaderAsync());
        await Task.WhenAll(cluster.Hosts.Where(host => host != first).ToArray().Select(cluster.StopNodeAsync));
        Assert.Equal(RaftRole.Leader, first.Status(TestCluster.Store).Raft.Role);

        // It believes in its peers, and in a hand-over to one of them, for a minute.
        await cluster.StopNodeAsync(first).WaitAsync(TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task A_restarted_host_has_what_it_had()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost follower = await cluster.FollowerAsync();
        await follower.KeyValueStore(Store).PutAsync(Bytes("k"), Bytes("v"));
        await cluster.StopNodeAsync(follower);

        ReplicaHost again = await cluster.StartNodeAsync(follower.NodeId.Value);

        Assert.Equal("v", Text((await again.KeyValueStore(Store).GetAsync(Bytes("k"))).Value));
    }

    [Fact]
    public async Task Leadership_goes_to_the_node_that_is_named()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        ReplicaHost follower = await cluster.FollowerAsync();
        await leader.KeyValueStore(Store).PutAsync(Bytes("k"), Bytes("v"));

        Assert.True(await leader.TransferLeadershipAsync(Store, follower.NodeId));

        Assert.Equal(follower.NodeId, (await cluster.LeaderAsync()).NodeId);
    }

    [Fact]
    public async Task A_read_without_a_majority_fails_and_may_be_tried_again()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
            options.ReadTimeout = TimeSpan.FromMilliseconds(200));
        ReplicaHost follower = await cluster.FollowerAsync();
        cluster.Network.Isolate(follower.NodeId);

        QuorumUnavailableException error = await Assert.ThrowsAsync<QuorumUnavailableException>(
            async () => await follower.KeyValueStore(Store).GetAsync(Bytes("k")));

        Assert.True(error.IsSafeToRetry);
        Assert.Equal(RejectReason.NoQuorum, error.Reason);
    }

    [Fact]
    public async Task A_write_cancelled_before_it_is_posted_did_nothing_and_one_cancelled_later_is_indeterminate()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.KeyValueStore(Store).GetAsync(Bytes("k"));
        cluster.Network.Isolate(leader.NodeId);
        using CancellationTokenSource cancelled = new();
        LogIndex end = leader.Status(Store).Raft.LastLogId.Index;
        Task<KeyValueWriteResult> pending = leader.KeyValueStore(Store).TryPutAsync(Bytes("k"), Bytes("v"), default,
            cancelled.Token).AsTask();
        while (leader.Status(Store).Raft.LastLogId.Index == end && !pending.IsCompleted)
        {
            await Task.Yield();
        }

        await cancelled.CancelAsync();

        Assert.Equal(WriteOutcome.Indeterminate, (await pending).Outcome);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            async () =>
                await leader.KeyValueStore(Store).TryPutAsync(Bytes("k"), Bytes("v"), default, cancelled.Token));
    }

    private static async Task<bool> EndsWithinAStepOfTheHostAsync(KeyValueStore store)
    {
        await store.TryPutAsync(Bytes("k"), Bytes("v")).ConfigureAwait(false);

        // Not the thread's name: a step also runs on the thread that brings its work (docs/adr/0010). One of these
        // frames is left in optimized code, too.
        return new StackTrace().GetFrames().Any(frame => frame.GetMethod()?.DeclaringType is { } type
            && (type == typeof(ExecutorLoop) || type == typeof(StepLoop)));
    }
}
