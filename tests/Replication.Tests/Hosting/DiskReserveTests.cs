using System.Buffers;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Tests.Log;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class DiskReserveTests
{
    private const long BelowReserve = 128 << 20;
    private const long BelowFloor = 32 << 20;
    private const long Plenty = 1L << 40;

    [Fact]
    public async Task Consumers_and_retention_use_the_reserve()
    {
        await using TestCluster cluster = await StartAsync(founders: [Member(1)]);
        ReplicatedLog log = (await cluster.LeaderAsync("audit")).ReplicatedLog("audit");
        await log.AppendStringAsync("old");
        SetFree(cluster.DiskOf(1), BelowReserve);
        await UntilAsync(async () =>
            (await log.TryAppendBatchAsync(LogStreams.Batch(1))).Reason == RejectReason.DiskFull);

        await log.ConsumeAllAsync();
        await log.SetRetentionAsync(new() { MaxAge = TimeSpan.FromMilliseconds(100), WaitUpToBytes = 1 << 20 });

        await UntilAsync(() => log.LocalInfo!.Count == 0);
        Assert.True(await log.DeleteConsumerAsync("c"));
    }

    [Fact]
    public async Task Deletes_use_the_reserve_down_to_its_floor()
    {
        await using TestCluster cluster = await StartAsync(founders: [Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        await store.TryPutAsync(Bytes("old"), Bytes("value"));
        SetFree(cluster.DiskOf(1), BelowReserve);
        await UntilAsync(async () => (await PutAsync(store)).Reason == RejectReason.DiskFull);

        // A put that arrives together with a delete must not slip in behind it.
        Task<KeyValueWriteResult> delete, put;
        using (ReplicaHost.HoldCalls())
        {
            (delete, put) = (store.TryDeleteAsync(Bytes("old")).AsTask(), PutAsync(store));
        }

        Assert.Equal((WriteOutcome.Committed, RejectReason.DiskFull), ((await delete).Outcome, (await put).Reason));
        SetFree(cluster.DiskOf(1), BelowFloor);
        await UntilAsync(async () => (await store.TryDeleteAsync(Bytes("old"))).Reason == RejectReason.DiskFull);
        Assert.False((await store.GetAsync(Bytes("old"))).Found);
        SetFree(cluster.DiskOf(1), Plenty);
        await UntilAsync(async () => (await PutAsync(store)).Outcome == WriteOutcome.Committed);
    }

    [Fact]
    public async Task Full_followers_stop_writes_and_a_full_cluster_keeps_its_leader()
    {
        await using TestCluster cluster = await StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueStore store = leader.KeyValueStore(Store);
        foreach (ReplicaHost follower in cluster.Hosts.Except([leader]))
        {
            SetFree(cluster.DiskOf(follower.NodeId.Value), BelowReserve);
        }

        await UntilAsync(async () => (await PutAsync(store)).Reason == RejectReason.DiskFull);
        Term term = leader.Status(Store).Raft.CurrentTerm;
        SetFree(cluster.DiskOf(leader.NodeId.Value), BelowReserve);
        await Task.Delay(TimeSpan.FromSeconds(1.5));

        KeyValueWriteResult delete = await store.TryDeleteAsync(Bytes("key"));
        Assert.Equal((WriteOutcome.Committed, term), (delete.Outcome, delete.Id.Term));
    }

    [Fact]
    public async Task A_follower_below_the_floor_stops_storing_and_catches_up_when_it_has_space()
    {
        await using TestCluster cluster = await StartAsync();
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        ReplicaHost follower = await cluster.FollowerAsync();
        SetFree(cluster.DiskOf(follower.NodeId.Value), 4 << 20);
        await UntilAsync(async () => (await PutAsync(store)).Id.Index - follower.Status(Store).AppliedId.Index > 100);

        KeyValueWriteResult last = default;
        for (int i = 0; i < 8; i++)
        {
            last = await store.TryPutAsync(Bytes("large"), new byte[1 << 20]);
        }

        Assert.Equal(WriteOutcome.Committed, last.Outcome);
        Assert.Null(follower.Fault);
        SetFree(cluster.DiskOf(follower.NodeId.Value), Plenty);
        await UntilAsync(() => follower.Status(Store).AppliedId.Index >= last.Id.Index);
    }

    [Fact]
    public async Task An_absent_voter_neither_counts_as_having_space_nor_holds_the_log_of_a_full_node()
    {
        await using TestCluster cluster = await StartAsync(options => options.CheckpointLogBytes = 64 << 10);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        await cluster.StopNodeAsync(await cluster.FollowerAsync());
        ReplicaHost follower = await cluster.FollowerAsync();
        for (int i = 0; i < 100; i++)
        {
            await store.TryPutAsync(Bytes("key"), new byte[10_000]);
        }

        Assert.True(follower.Status(Store).LogBytes > 900_000);
        SetFree(cluster.DiskOf(follower.NodeId.Value), BelowReserve);

        await UntilAsync(async () => (await PutAsync(store)).Reason == RejectReason.DiskFull);
        await UntilAsync(() => follower.Status(Store).LogBytes < 200_000);
    }

    [Fact]
    public async Task A_snapshot_that_would_not_fit_rejects_commands_instead_of_stopping_the_node()
    {
        await using TestCluster cluster = await StartAsync(
            options => (options.CheckpointLogBytes, options.DiskReserveBytes) = (64 << 10, 16 << 20),
            definition => definition.StateMachines["large"] = new LargeMachine(),
            founders: [Member(1)]);
        ReplicaHost host = await cluster.LeaderAsync("large");
        ReplicatedStateMachine<LargeMachine> machine = host.StateMachine<LargeMachine>("large");
        LogId first = (await machine.ProposeAsync(new byte[30_000])).Id;
        await UntilAsync(() => host.Status("large").CheckpointId == first);

        SetFree(cluster.DiskOf(1), 18 << 20);

        await UntilAsync(async () => (await machine.TryProposeAsync(new byte[1])).Reason == RejectReason.DiskFull);
        Assert.True(cluster.DiskOf(1).GetFreeBytes() > 16 << 20);
        Assert.Null(host.Fault);
    }

    private static Task<KeyValueWriteResult> PutAsync(KeyValueStore store) =>
        store.TryPutAsync(Bytes("key"), Bytes("value")).AsTask();

    private static void SetFree(InMemoryFileSystem disk, long bytes) =>
        disk.CapacityBytes += bytes - disk.GetFreeBytes();

    private sealed class LargeMachine : IStateMachine, IStateMachineSnapshot
    {
        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
        {
        }

        public IStateMachineSnapshot CaptureSnapshot() => this;

        public void RestoreSnapshot(Stream source) => source.CopyTo(Stream.Null);

        public void WriteTo(Stream destination) => destination.Write(new byte[20 << 20]);

        public void Dispose()
        {
        }
    }
}
