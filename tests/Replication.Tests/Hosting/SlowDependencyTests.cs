using System.Buffers;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Tests.Groups;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>A dependency that blocks delays only the requests that need it.</summary>
[Trait("Size", "Large")]
public sealed class SlowDependencyTests
{
    private const string Group = "slow";
    private static readonly byte[] Large = new byte[100_000];
    private readonly Dictionary<NodeId, GatedMachine> _machines = [];

    [Theory]
    [InlineData("Apply")]
    [InlineData("Query")]
    [InlineData("CaptureSnapshot")]
    [InlineData("WriteTo")]
    [InlineData("DisposeSnapshot")]
    public async Task A_blocked_state_machine_call_stalls_neither_consensus_nor_other_groups(string call)
    {
        await using TestCluster cluster = await StartAsync(Patience);
        await cluster.LeaderAsync(Store);
        ReplicaHost leader = await cluster.LeaderAsync(Group);
        ReplicatedStateMachine<GatedMachine> slow = leader.StateMachine<GatedMachine>(Group);
        using Gate gate = _machines[leader.NodeId].Block(call);
        Task<StateMachineResult> first = slow.TryProposeAsync(Large).AsTask();
        Task<int> query = slow.QueryAsync(machine => machine.Query()).AsTask();
        await gate.Entered;

        await UntilAsync(() => leader.Status(Group).Raft.CommitIndex.Value >= 2);
        LogIndex committed = leader.Status(Group).Raft.CommitIndex;
        Task<StateMachineResult> second = slow.TryProposeAsync(Large).AsTask();
        await UntilAsync(() => leader.Status(Group).Raft.CommitIndex > committed);
        KeyValueWriteResult put = await leader.KeyValueStore(Store).TryPutAsync(Bytes("k"), Large);
        Assert.Equal(WriteOutcome.Committed, put.Outcome);
        await UntilAsync(() => leader.Status(Store).CheckpointId.Index >= put.Id.Index);

        gate.Dispose();
        await query;
        Assert.Equal([1], (await first).Result.ToArray());
        Assert.Equal([2], (await second).Result.ToArray());
        Assert.Equal(2, await slow.QueryAsync(machine => machine.Query()));
    }

    [Fact]
    public async Task A_leader_whose_machine_stays_blocked_hands_over()
    {
        await using TestCluster cluster = await StartAsync(writeTimeout: TimeSpan.FromMilliseconds(500));
        ReplicaHost leader = await cluster.LeaderAsync(Group);
        using Gate gate = _machines[leader.NodeId].Block("Apply");

        StateMachineResult result = await leader.StateMachine<GatedMachine>(Group).TryProposeAsync(Large);

        Assert.Equal(WriteOutcome.Indeterminate, result.Outcome);
        await UntilAsync(() => leader.Status(Group).Raft is { Role: RaftRole.Follower, Leader.IsNone: false });
    }

    [Fact]
    public async Task Writes_are_rejected_while_timed_out_ones_still_wait_for_the_machine()
    {
        await using TestCluster cluster = await StartAsync(writeTimeout: TimeSpan.FromMilliseconds(500), nodes: 1);
        ReplicaHost host = await cluster.LeaderAsync(Group);
        ReplicatedStateMachine<GatedMachine> slow = host.StateMachine<GatedMachine>(Group);
        using Gate gate = _machines[host.NodeId].Block("Apply");
        Assert.Equal(WriteOutcome.Indeterminate, (await slow.TryProposeAsync(Large)).Outcome);
        await gate.Entered;

        Assert.Equal(RejectReason.Overloaded, (await slow.TryProposeAsync(Large)).Reason);

        gate.Dispose();
        Assert.Equal(1, await slow.QueryAsync(machine => machine.Query()));
    }

    [Fact]
    public async Task Removal_ends_waiting_queries_and_disposes_the_machine_only_after_its_call()
    {
        await using TestCluster cluster = await StartAsync(Patience, nodes: 1);
        ReplicaHost host = await cluster.LeaderAsync(Group);
        ReplicatedStateMachine<GatedMachine> slow = host.StateMachine<GatedMachine>(Group);
        using Gate gate = _machines[host.NodeId].Block("Apply");
        Task<StateMachineResult> write = slow.TryProposeAsync(Large).AsTask();
        await gate.Entered;
        Task<int> query = slow.QueryAsync(machine => machine.Query(), ReadConsistency.ConsistentPrefix).AsTask();

        Task removal = host.RemoveGroupAsync(Group);

        await Assert.ThrowsAsync<GroupRemovedException>(() => query.WaitAsync(Patience));
        Assert.Equal(WriteOutcome.Indeterminate, (await write).Outcome);
        Assert.False(_machines[host.NodeId].IsDisposed);
        gate.Dispose();
        await removal.WaitAsync(Patience);
        Assert.True(_machines[host.NodeId].IsDisposed);
    }

    [Fact]
    public async Task A_condition_or_delete_that_waits_for_the_disk_does_not_stall_consensus()
    {
        await using TestCluster cluster = await StartAsync(Patience, nodes: 1);
        ReplicaHost host = await cluster.LeaderAsync();
        KeyValueWriteResult put = await host.KeyValueStore(Store)
            .WriteAsync(new KeyValueBatch().Put(Bytes("a"), Large).Put(Bytes("b"), Large));
        await UntilAsync(() => host.Status(Store).CheckpointId.Index >= put.Id.Index);
        await cluster.StopNodeAsync(host);
        FaultyDisk disk = new(cluster.DiskOf(1));
        host = await cluster.StartNodeAsync(1, disk);
        KeyValueStore store = host.KeyValueStore(Store);
        await UntilAsync(() => host.Groups.All(group => host.Status(group).AppliedId.Term.Value >= 2));

        disk.ReadsGoOn.Reset();
        Task<KeyValueWriteResult> swap;
        try
        {
            LogIndex deleted = host.Status(Store).Raft.CommitIndex.Next();
            Task<KeyValueWriteResult> delete = store.TryDeleteAsync(Bytes("b")).AsTask();
            await UntilAsync(() => host.Status(Store).Raft.CommitIndex >= deleted);
            swap = store.TryCompareAndSetAsync(Bytes("a"), Large, Bytes("new")).AsTask();
            await UntilAsync(() => host.Status(Store).Raft.CommitIndex > deleted);
            Assert.False(swap.IsCompleted || delete.IsCompleted);
        }
        finally
        {
            disk.ReadsGoOn.Set();
        }

        Assert.Equal(WriteOutcome.Committed, (await swap).Outcome);
        Assert.Equal("new", Text((await store.GetAsync(Bytes("a"))).Value));
    }

    private Task<TestCluster> StartAsync(TimeSpan writeTimeout, int nodes = 3) => TestCluster.StartAsync(
        options => (options.CheckpointLogBytes, options.WriteTimeout, options.ReadTimeout) =
            (64 << 10, writeTimeout, Patience),
        definition => definition.StateMachines[Group] = _machines[definition.Options.NodeId] = new GatedMachine(),
        founders: InMemory(nodes));

    private sealed class GatedMachine : IStateMachine, IDisposable
    {
        private volatile Tuple<string, Gate>? _blocked;
        private byte _count;

        public bool IsDisposed { get; private set; }

        public Gate Block(string call) => (_blocked = Tuple.Create(call, new Gate())).Item2;

        public int Query()
        {
            Pass("Query");
            return _count;
        }

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
        {
            Pass("Apply");
            result.Write([++_count]);
        }

        public IStateMachineSnapshot CaptureSnapshot()
        {
            Pass("CaptureSnapshot");
            return new Snapshot(this, _count);
        }

        public void RestoreSnapshot(Stream source) => _count = (byte)source.ReadByte();

        public void Dispose() => IsDisposed = true;

        private void Pass(string call)
        {
            if (_blocked?.Item1 == call)
            {
                _blocked.Item2.Pass();
            }
        }

        private sealed class Snapshot(GatedMachine machine, byte count) : IStateMachineSnapshot
        {
            public void WriteTo(Stream destination)
            {
                machine.Pass("WriteTo");
                destination.WriteByte(count);
            }

            public void Dispose() => machine.Pass("DisposeSnapshot");
        }
    }
}
