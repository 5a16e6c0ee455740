using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Tests.StateMachines;
using Replication.Transport.InMemory;

namespace Replication.Tests.Hosting;

/// <summary>A one-node cluster in a temporary folder that can be restarted with different definitions.</summary>
internal sealed class SingleNode : IDisposable
{
    private static readonly NodeId Id = new(1);

    public string Root { get; } = Directory.CreateTempSubdirectory("replication-node-").FullName;

    public PhysicalFileSystem Files => new(Root);

    public IKeyValueEngineFactory Engines { get; set; } = ReplicaHostDefinition.DefaultEngines;

    public bool EnableRevisions { get; set; } = true;

    public ClusterLevel MaxLevel { get; set; } = ClusterLevel.Record;

    public static void Configure(ReplicaHostOptions options) =>
        (options.ClusterId, options.NodeId, options.CheckpointLogBytes) = (HostCluster.ClusterId, Id, 64 << 10);

    public PhysicalFileSystem Initialize()
    {
        if (!DataDirectory.IsInitialized(Files))
        {
            DataDirectory.Initialize(Files, HostCluster.ClusterId, Id, [HostCluster.Member(1)], Guid.NewGuid());
        }

        return Files;
    }

    public Task<ReplicaHost> StartAsync(Action<ReplicaHostDefinition> define)
    {
        ReplicaHostDefinition definition = new()
        {
            Options = new ReplicaHostOptions(),
            Directory = DataDirectory.Open(Initialize(), HostCluster.ClusterId, Id),
            Records = new SegmentRecordLogFactory(),
            Engines = Engines,
            Transport = new InMemoryNetwork().CreateTransport(Id),
        };
        Configure(definition.Options);
        definition.Options.StoreDefaults.EnableRevisions = EnableRevisions;
        definition.Options.MaxLevel = MaxLevel;
        define(definition);
        return ReplicaHost.StartAsync(definition);
    }

    /// <summary>Starts group "x", writes a value if one is given, and stops. A large value is checkpointed.</summary>
    /// <returns>The number of keys, records or commands that the group holds.</returns>
    public async Task<int> RunAsync(GroupKind kind, byte[]? value = null, byte[]? key = null)
    {
        await using ReplicaHost host = await StartAsync(kind switch
        {
            GroupKind.KeyValueStore => definition => definition.KeyValueStores.Add("x"),
            GroupKind.ReplicatedLog => definition => definition.ReplicatedLogs.Add("x"),
            _ => definition => definition.StateMachines.Add("x", new CountingMachine()),
        });
        if (value is not null)
        {
            Assert.Equal(WriteOutcome.Committed, kind switch
            {
                GroupKind.KeyValueStore => (await host.KeyValueStore("x").PutAsync(key ?? [7], value)).Outcome,
                GroupKind.ReplicatedLog => (await host.ReplicatedLog("x").AppendAsync(value)).Outcome,
                _ => (await host.StateMachine<CountingMachine>("x").ProposeAsync(value)).Outcome,
            });
        }

        using CancellationTokenSource limit = new(HostCluster.Patience);
        while (value?.Length > 64 << 10 && host.Status("x").CheckpointId == LogId.Zero)
        {
            await Task.Delay(5, limit.Token);
        }

        return kind switch
        {
            GroupKind.KeyValueStore => (await host.KeyValueStore("x").ScanAsync(default, default, 10)).Count,
            GroupKind.ReplicatedLog => await host.ReplicatedLog("x").ReadAsync(1).CountAsync(),
            _ => await host.StateMachine<CountingMachine>("x").QueryAsync(machine => machine.Commands.Count),
        };
    }

    public void Dispose() => Directory.Delete(Root, recursive: true);
}
