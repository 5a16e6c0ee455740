using Replication.Grpc.Tests.Continuity;
using Replication.Hosting;
using static Replication.Grpc.Tests.Streams.StreamCalls;

namespace Replication.Grpc.Tests.Streams;

/// <summary>A producer and a consumer run through an event that loses the response to a committed batch.</summary>
[Trait("Size", "Large")]
public sealed class StreamFailoverTests
{
    [Fact(Timeout = Limit)]
    public async Task A_leader_change_repeats_and_reorders_nothing()
    {
        ClusterMember[] members = TestCluster.OnLoopback(3);
        await using TestCluster cluster = new(members) { Define = host => host.ReplicatedLogs.Add("log") };
        await cluster.StartNodesAsync(1, 2, 3);
        ReplicationClientOptions options = new() { CallTimeout = Wait.Patience };
        Array.ForEach(members, member => options.Endpoints.Add(member.Address));
        using ReplicationClient client = new(options);
        InterceptedLog log = new(client.ReplicatedLog("log"));
        await using LogProducer producer = log.CreateProducer();
        await using RunningConsumer consumer = new(log);
        await producer.SendAsync("0");
        await consumer.ExpectAsync("0");
        LoseNextResponse(log, result => cluster[Math.Max(result.Leader.Value, 1)].DisposeAsync().AsTask());

        var results = await Task.WhenAll(Enumerable.Range(1, 200).Select(i => producer.SendAsync($"{i}")));

        Assert.Equal(Enumerable.Range(2, 200), results.Select(result => (int)result.Position));
        await consumer.ExpectAsync(string.Join(' ', Enumerable.Range(0, 201)));
    }

    [Theory(Timeout = Limit)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_history_gets_no_unresolved_append_and_the_consumer_continues(bool isRestore)
    {
        await using Scene scene = new(1);
        await scene.StartAsync();
        IReplicatedLog real = isRestore ? scene.Primary.Client.ReplicatedLog(Scene.LogName) : scene.Log;
        InterceptedLog log = new(real);
        await using LogProducer producer = log.CreateProducer();
        await using LogProducer idle = real.CreateProducer();
        await using RunningConsumer consumer = new(real);
        await idle.SendAsync("a");
        await Wait.UntilAsync(async () => (await real.GetInfoAsync()).Consumers is [{ Lag: 0 }]);
        LoseNextResponse(log, async _ =>
        {
            await scene.CopyAsync();
            await scene.OnStandbyAsync(links => links.PauseAsync(Scene.Link));
            await Scene.RetryAsync(() => scene.Primary.Client.BackupAsync(scene.Backups));
            await idle.SendAsync("lost");
            await consumer.ExpectAsync("a b lost");
            await scene.Primary.StopAllAsync();
            await (isRestore
                ? scene.Primary.RestoreAsync(scene.Backups)
                : scene.PromoteAsync(links => links.FailoverAsync(Scene.Link)));
        });

        Assert.Equal(WriteOutcome.Indeterminate, (await producer.SendAsync("b")).Outcome);
        (await producer.SendAsync("c")).EnsureCommitted();
        (await idle.SendAsync("d")).EnsureCommitted();

        Assert.Equal("a b c d", await real.TextAsync());
        await UntilAsync(() => consumer.Seen.EndsWith('d') || consumer.Run.IsCompleted);
        await consumer.StopAsync();
        Assert.Matches("^a b lost( b| lost)* c d$", consumer.Seen);
    }

    [Fact(Timeout = Limit)]
    public async Task Batches_in_flight_during_a_failover_reach_the_new_primary_once_and_in_order()
    {
        await using Scene scene = new(1);
        await scene.StartAsync();
        InterceptedLog log = new(scene.Log);
        ChainedBatchTests.ManualClock time = new();
        await using LogProducer producer = log.CreateProducer(new() { TimeProvider = time });
        await Wait.UntilAsync(async () => (await producer.SendAsync("0")).IsChained);
        await scene.CopyAsync();
        TaskCompletionSource promoted = Signal();
        List<Task<LogAppendResult>> appends = [];
        foreach (string record in (string[])["a", "b", "c"])
        {
            TaskCompletionSource sent = Signal();
            log.OnBatch = async send =>
            {
                sent.TrySetResult();
                await promoted.Task;
                return await send();
            };
            time.Advance();
            appends.Add(producer.SendAsync(record));
            await sent.Task;
        }

        await scene.Primary.StopAllAsync();
        await scene.PromoteAsync(links => links.FailoverAsync(Scene.Link));
        await Scene.RetryAsync(() => scene.Log.GetInfoAsync().AsTask());
        promoted.SetResult();

        Assert.All(await Task.WhenAll(appends), result => result.EnsureCommitted());
        Assert.Matches("^(0 )+a b c$", await log.TextAsync());
    }

    private static void LoseNextResponse(InterceptedLog log, Func<LogAppendResult, Task> happen) =>
        log.OnBatch = async send =>
        {
            log.OnBatch = next => next();
            await happen((await send()).EnsureCommitted());
            return NoResponse;
        };
}
