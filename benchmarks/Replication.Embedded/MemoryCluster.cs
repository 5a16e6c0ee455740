using System.Buffers;
using System.Net;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Transport.InMemory;

namespace Replication.Embedded;

/// <summary>Three nodes within this process, over disks and a network in memory, whose state machine only counts: what
/// the framework itself takes.</summary>
internal sealed class MemoryCluster : IAsyncDisposable
{
    private const string Group = "counter";
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly List<ReplicaHost> _hosts = [];

    public static async Task<MemoryCluster> StartAsync()
    {
        MemoryCluster cluster = new();
        InMemoryNetwork network = new();
        Guid clusterId = Guid.NewGuid();
        ClusterMember[] members = [.. Enumerable.Range(1, 3).Select(id =>
            new ClusterMember(new NodeId(id), new Uri($"http://{IPAddress.Loopback}:{id}")))];
        foreach (ClusterMember member in members)
        {
            InMemoryFileSystem disk = new();
            DataDirectory.Initialize(disk, clusterId, member.NodeId, members, Guid.NewGuid());
            ReplicaHostDefinition definition = new()
            {
                Options = new ReplicaHostOptions
                {
                    ClusterId = clusterId, NodeId = member.NodeId, AllowSynchronousContinuations = true,
                },
                Directory = DataDirectory.Open(disk, clusterId, member.NodeId),
                Records = new SegmentRecordLogFactory(),
                Transport = network.CreateTransport(member.NodeId),
            };
            definition.StateMachines.Add(Group, new Counter());
            cluster._hosts.Add(await ReplicaHost.StartAsync(definition));
        }

        return cluster;
    }

    public async Task<ReplicatedStateMachine<Counter>> LeaderAsync()
    {
        using CancellationTokenSource deadline = new(Patience);
        ReplicaHost? leader;
        while ((leader = _hosts.Find(host => host.Status(Group).Raft.Role == RaftRole.Leader)) is null)
        {
            await Task.Delay(10, deadline.Token);
        }

        return leader.StateMachine<Counter>(Group);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ReplicaHost host in _hosts)
        {
            await host.DisposeAsync();
        }
    }

    /// <summary>A state machine that does as little as one can.</summary>
    internal sealed class Counter : IStateMachine
    {
        private long _count;

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) => _count++;

        public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(_count);

        public void RestoreSnapshot(Stream source)
        {
            byte[] count = new byte[sizeof(long)];
            source.ReadExactly(count);
            _count = BitConverter.ToInt64(count);
        }

        private sealed class Snapshot(long count) : IStateMachineSnapshot
        {
            public void WriteTo(Stream destination) => destination.Write(BitConverter.GetBytes(count));

            public void Dispose()
            {
            }
        }
    }
}
