using System.Buffers;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine.States;
using Replication.Storage.Snapshots;
using Replication.Tests.Kv.Revisions;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.StateMachines;

/// <summary>Custom state machines whose snapshots throw, or are not read to their end.</summary>
[Trait("Size", "Large")]
public sealed class FaultySnapshotTests
{
    private const string Name = "counter";
    private volatile string? _fault;

    [Fact]
    public void A_partial_restore_is_refused_at_a_start_and_in_an_installation_and_changes_no_checkpoint()
    {
        InMemoryFileSystem files = new();
        LogId id = new(new(1), new(1));
        using SnapshotFileCheckpoints source = new(new Counter(this), files, "source");
        Complete(source.CaptureCheckpoint(id, default));
        Complete(source.CaptureExport(id, default, "sent", reserveBytes: 0));
        using SnapshotFileCheckpoints target = new(new Counter(this), files, "target");

        _fault = nameof(Counter.RestoreSnapshot);
        Action[] restores = [() => Open("source"), target.CaptureInstall("sent").Run];
        Assert.All(restores, restore => Assert.Contains(
            "Counter.RestoreSnapshot left 3 bytes of snapshot", Assert.Throws<ReplicationException>(restore).Message));

        _fault = null;
        Assert.Equal((id, LogId.Zero), (Open("source"), Open("target")));

        LogId Open(string directory)
        {
            using SnapshotFileCheckpoints opened = new(new Counter(this), files, directory);
            return opened.CheckpointId;
        }

        static void Complete(IBackgroundWork work)
        {
            work.Run();
            work.Completed();
        }
    }

    [Fact]
    public void A_custom_engine_that_skips_the_records_of_a_snapshot_is_refused()
    {
        using TestReplica replica = new();
        InMemoryFileSystem files = new();
        RevisionGateTests.CustomEngine engine = new(replica.Engine) { Installs = () => new SkippingInstallation() };
        KeyValueStateFiles states = new(engine, files, KeyValueStateKind.Store);
        states.CaptureExport(new(new(1), new(1)), () => default, "sent", reserveBytes: 0).Run();

        ReplicationException error = Assert.Throws<ReplicationException>(states.CaptureInstall("sent", null).Run);

        Assert.Contains("without reading all its records", error.Message);
    }

    [Theory]
    [InlineData(nameof(Counter.CaptureSnapshot))]
    [InlineData(nameof(IStateMachineSnapshot.WriteTo))]
    public async Task A_snapshot_that_throws_stops_no_group_loses_nothing_and_is_tried_again(string fault)
    {
        _fault = fault;
        await using TestCluster cluster = await StartAsync([Member(1)]);
        ReplicaHost host = await cluster.LeaderAsync(Name);
        await ProposeAsync(host, 10);
        await UntilAsync(() => FailureOf(host) is not null);

        Assert.Equal(fault, FailureOf(host)!.InnerException!.Message);
        await ProposeAsync(host, 10);
        await host.KeyValueStore(Store).PutAsync("other", "group");
        Assert.Equal((null, LogId.Zero), (host.Fault, host.Status(Name).CheckpointId));

        await cluster.StopNodeAsync(host);
        host = await cluster.StartNodeAsync(1);
        await UntilAsync(() => FailureOf(host) is not null);
        Assert.Equal(20, await host.StateMachine<Counter>(Name).QueryAsync(machine => machine.Count));

        _fault = null;
        await UntilAsync(() => FailureOf(host) is null && host.Status(Name).CheckpointId != LogId.Zero);
    }

    [Fact]
    public async Task A_snapshot_for_a_follower_that_throws_does_not_stop_the_leader()
    {
        await using TestCluster cluster = await StartAsync(InMemory(3));
        ReplicaHost leader = await cluster.LeaderAsync(Name);
        ReplicaHost follower = cluster.Hosts.First(host => host != leader);
        await cluster.StopNodeAsync(follower);
        LogIndex missed = leader.Status(Name).Raft.CommitIndex.Next();
        await UntilAsync(async () =>
        {
            await ProposeAsync(leader, 5);
            return cluster.Hosts.All(host => host.Status(Name).Raft.CompactedIndex > missed);
        });

        _fault = nameof(IStateMachineSnapshot.WriteTo);
        await cluster.StartNodeAsync(follower.NodeId.Value);
        await UntilAsync(() => FailureOf(leader) is not null);

        await ProposeAsync(leader, 1);
        Assert.Null(leader.Fault);
    }

    private static SnapshotWriterException? FailureOf(ReplicaHost host) =>
        host.FindGroup(Name)!.Client.Snapshots!.Failure;

    private static async Task ProposeAsync(ReplicaHost host, int count)
    {
        for (int i = 0; i < count; i++)
        {
            (await host.StateMachine<Counter>(Name).ProposeAsync(new byte[10_000])).EnsureCommitted();
        }
    }

    private Task<TestCluster> StartAsync(ClusterMember[] members) => TestCluster.StartAsync(
        options => (options.CheckpointLogBytes, options.LogBytesMax) = (64 << 10, 1 << 20),
        definition => definition.StateMachines[Name] = new Counter(this),
        founders: members);

    private void Pass(string call)
    {
        if (_fault == call)
        {
            throw new IOException(call);
        }
    }

    private sealed class SkippingInstallation : IKeyValueInstallation
    {
        public void Run(
            LogId id, HybridTimestamp timestamp, ReadOnlyMemory<byte> attachment, IEnumerable<KeyValueRecord> records)
        {
        }

        public void Completed()
        {
        }
    }

    private sealed class Counter(FaultySnapshotTests test) : IStateMachine
    {
        public int Count { get; private set; }

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) => Count++;

        public IStateMachineSnapshot CaptureSnapshot()
        {
            test.Pass(nameof(CaptureSnapshot));
            return new Snapshot(test, Count);
        }

        public void RestoreSnapshot(Stream source)
        {
            using BinaryReader reader = new(source);
            Count = test._fault == nameof(RestoreSnapshot) ? reader.ReadByte() : reader.ReadInt32();
        }
    }

    private sealed class Snapshot(FaultySnapshotTests test, int count) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination)
        {
            destination.Write(BitConverter.GetBytes(count));
            test.Pass(nameof(WriteTo));
        }

        public void Dispose()
        {
        }
    }
}
