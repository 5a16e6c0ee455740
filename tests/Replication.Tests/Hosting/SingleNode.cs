using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Hosting;

/// <summary>A one-node cluster in a temporary folder that can be restarted with different definitions.</summary>
internal sealed class SingleNode : IDisposable
{
    private static readonly NodeId Id = new(1);

    public string Root { get; } = Directory.CreateTempSubdirectory("replication-node-").FullName;

    public PhysicalFileSystem Files => new(Root);

    public IKeyValueEngineFactory Engines { get; set; } = ReplicaHostDefinition.DefaultEngines;

    public bool RefusesRecord { get; set; }

    public static void Configure(ReplicaHostOptions options) =>
        (options.ClusterId, options.NodeId, options.CheckpointLogBytes) = (TestCluster.ClusterId, Id, 64 << 10);

    public PhysicalFileSystem Initialize()
    {
        if (!DataDirectory.IsInitialized(Files))
        {
            DataDirectory.Initialize(Files, TestCluster.ClusterId, Id, [TestCluster.Member(1)], Guid.NewGuid());
        }

        return Files;
    }

    public Task<ReplicaHost> StartAsync(Action<ReplicaHostDefinition> define) => new TestCluster
    {
        Engines = Engines,
        Configure = options =>
        {
            Configure(options);
            options.RefusesRecord = RefusesRecord;
        },
        Define = TestCluster.DefineNothing + define,
    }.StartNodeAsync(1, Initialize());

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
                GroupKind.KeyValueStore => (await host.KeyValueStore("x").TryPutAsync(key ?? [7], value)).Outcome,
                GroupKind.ReplicatedLog => (await host.ReplicatedLog("x").TryAppendAsync(value)).Outcome,
                _ => (await host.StateMachine<CountingMachine>("x").TryProposeAsync(value)).Outcome,
            });
        }

        await Wait.UntilAsync(() => (value?.Length ?? 0) <= 64 << 10 || host.Status("x").CheckpointId != LogId.Zero);

        return kind switch
        {
            GroupKind.KeyValueStore => (await host.KeyValueStore("x").ScanAsync(default, default, 10)).Count,
            GroupKind.ReplicatedLog => await host.ReplicatedLog("x").ReadAsync(1).CountAsync(),
            _ => await host.StateMachine<CountingMachine>("x").QueryAsync(machine => machine.Commands.Count),
        };
    }

    public void Dispose() => Directory.Delete(Root, recursive: true);
}
