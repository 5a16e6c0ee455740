using System.Text;
using Replication.Hosting;
using Replication.Kv.Duties;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Simulation.Revisions;
using Replication.Simulation.Workloads;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Subjects;

/// <summary>The key-value store, with its engine on the node's disk.</summary>
internal sealed class KeyValueSubject : SimulationSubject
{
    private static readonly KeyValueLimits LargestLimits = new()
    {
        KeyBytesMax = KeyValueFormat.KeyBytesMax,
        ValueBytesMax = KeyValueFormat.ValueBytesMax,
        BatchBytesMax = SimulationConfig.BatchBytesMax,
    };

    /// <summary>Gets what runs when a process has opened its store.</summary>
    public Action<GroupReplica, KeyValueStore, KvStateMachine>? Opened { get; init; }

    public override ClientWorkload CreateWorkload(SimulatedCluster cluster, IReadOnlyList<PlannedCall>? calls)
    {
        CallScript? script = calls is null ? null : new CallScript(calls, cluster.Config.Clients);
        return cluster.Config.Subject == SubjectKind.History
            ? new StoreClients(cluster, script) : new KeyValueWorkload(cluster, script);
    }

    public override SubjectReplica Open(
        GroupReplica replica, SimulationConfig config, IFileSystem files, IRecordLogFactory records)
    {
        IKeyValueEngine engine = OpenEngine(replica, config, files, records);
        KvStateMachine machine = new(engine, files);
        Replica opened = new(
            replica, engine, machine,
            replica.Process.Node.Cluster.Upgrade.HasGate ? DutiesOf(replica, machine, config) : null);
        Opened?.Invoke(replica, opened.Store, machine);
        return opened;
    }

    /// <summary>Recovers the engine of a replica.</summary>
    public static IKeyValueEngine OpenEngine(
        GroupReplica replica, SimulationConfig config, IFileSystem files, IRecordLogFactory records)
    {
        SimulatedNode node = replica.Process.Node;
        KeyValueEngineOptions options = OptionsOf(config);
        options.SharedCache = replica.Process.Cache;
        options.ApplyBudget = EngineSizes.BudgetOf(config, node.Number, node.Boots);
        LsmEngineFactory factory = new(EngineSizes.TablesOf(config, node.Number, node.Boots))
        {
            MaxRecordBytes = NodeProcess.Options(config, "log").RecordBytesMax,
        };
        IKeyValueEngine engine = factory.Open(files, records, replica.Of.Directory, options);
        EngineProbes.Note(node.Cluster.Probes, ((LsmEngine)engine).Store);
        if (((LsmEngine)engine).Store.Current.IsPurging)
        {
            node.Cluster.Probes.Reached(Probe.PurgeResumed);
        }

        return engine;
    }

    /// <summary>Computes a digest of all keys, values and versions, and of history, leases and metadata.</summary>
    public static ulong DigestOf(IKeyValueEngine engine, SimulatedCluster cluster)
    {
        StateHash hash = default;
        long valueBytes = 0;
        using IKeyValueSnapshot snapshot = engine.CaptureSnapshot();
        foreach (KeyValueRecord record in snapshot.Scan(default, default))
        {
            hash.Add(StateHash.Of(record.Key.Span));
            hash.Add(StateHash.Of(record.Value.Span));
            hash.Add(record.Version.Value);
            valueBytes += record.Value.Length;
        }

        if (snapshot is EngineSnapshot { Metadata: { } metadata } state)
        {
            hash.Add(StateHash.Of(metadata.Encode()));
            hash.Add(DigestOf(state, KeySpace.User));
            hash.Add(DigestOf(state, KeySpace.System));
        }

        EngineProbes.Note(cluster.Probes, ((LsmEngine)engine).Store);
        if (valueBytes > 4 * cluster.Config.ValueCacheBytesMax)
        {
            cluster.Probes.Reached(Probe.DataExceedsCache);
        }

        return hash.Value;
    }

    /// <summary>Gets the store of a running node's first group.</summary>
    public static KeyValueStore StoreOf(SimulatedNode node) => ((Replica)node.Process!.Replicas[0].Subject).Store;

    /// <summary>Gets the keys of that store.</summary>
    public static IEnumerable<byte[]> KeysOf(SimulatedNode node)
    {
        using IKeyValueSnapshot snapshot = ((Replica)node.Process!.Replicas[0].Subject).Engine.CaptureSnapshot();
        return [.. snapshot.Scan(default, default).Select(record => record.Key.ToArray())];
    }

    /// <summary>Tells whether that store must read its disk to look a key up.</summary>
    public static bool NeedsDisk(SimulatedNode node, byte[] key)
    {
        using IKeyValueSnapshot snapshot = ((Replica)node.Process!.Replicas[0].Subject).Engine.CaptureSnapshot();
        return snapshot.NeedsDisk(key);
    }

    private static ulong DigestOf(EngineSnapshot state, KeySpace space)
    {
        StateHash hash = default;
        Span<byte> revisions = stackalloc byte[KeyRevisions.Bytes];
        foreach (Row row in state.Rows(space, default, default))
        {
            row.Revisions.Write(revisions);
            hash.Add(StateHash.Of(revisions));
            if (space == KeySpace.System)
            {
                hash.Add(StateHash.Of(row.Key.Span));
                hash.Add(StateHash.Of(state.RecordOf(row).Value.Span[DiscardedBytesOf(state, row)..]));
                hash.Add(row.Timestamp.Value);
            }
        }

        return hash.Value;
    }

    // Each replica's purge clears them up to where the history started at its own checkpoint.
    private static int DiscardedBytesOf(EngineSnapshot state, Row row) =>
        state.Metadata is StoreHead { PurgeIndex: > 0 } head
        && row.Key.Span.SequenceEqual(SystemRows.KeyOf(SystemTable.History, head.FirstChunk))
            ? head.DiscardedBytes
            : 0;

    private static StoreDuties DutiesOf(GroupReplica replica, KvStateMachine machine, SimulationConfig config)
    {
        SimulatedNode node = replica.Process.Node;
        KeyValueStoreOptions options = new()
        {
            ChunkBytes = config.HistoryChunkBytes,
            MaxHistoryAge = TimeSpan.FromMilliseconds(config.MaxHistoryAgeMilliseconds),
            MaxHistoryBytes = config.MaxHistoryBytes,
            MaxHeldHistoryBytes = config.MaxHeldHistoryBytes,
            MaxLeases = config.MaxLeases,
            LeasesInMemory = config.Seed % 2 == 0 ? 4 : Kv.Leases.LeaseTimers.DefaultCapacity,
        };

        // Groups that take turns under one name need different history ids.
        long stream = ((long)node.Boots << 32) + (replica.Of.IsScratch ? replica.Of.Index << 16 : 0) + node.Number;
        RandomStream entropy = new(config.Seed, RandomPurpose.HistoryId, stream);
        StoreEnvironment environment = new(new NodeId(node.Number), entropy.Below(long.MaxValue))
        {
            ClockDrift = config.ClockDriftMax,
            DiskReserveBytes = config.DiskReserveBytes,
        };
        return new StoreDuties(machine, options, environment) { Gate = { Level = node.Cluster.Upgrade.LevelOf(node) } };
    }

    private static KeyValueEngineOptions OptionsOf(SimulationConfig config) => new()
    {
        ValueCacheBytesMax = config.ValueCacheBytesMax,
        VersionWindow = TimeSpan.FromMilliseconds(config.VersionWindowMilliseconds),
        CompactionDeadRatio = config.CompactionDeadPercent / 100.0,
        IsRepairedByOwner = true,
    };

    private sealed class Replica(
        GroupReplica replica, IKeyValueEngine engine, KvStateMachine machine, StoreDuties? duties) : SubjectReplica
    {
        private static readonly byte[] ProgressKey = Encoding.UTF8.GetBytes("progress");
        private readonly KeyValueStore _store = new(
            new SimulatedGroupClient(replica), engine, LargestLimits, new NodeId(replica.Process.Node.Number),
            TimeSpan.FromMilliseconds(replica.Process.Node.Cluster.Config.SessionTimeoutMilliseconds), duties);

        public KeyValueStore Store => _store;

        public IKeyValueEngine Engine => engine;

        public override ICheckpointedStateMachine Machine => machine;

        public override StoreDuties? Duties => duties;

        public override ulong StateDigest() => DigestOf(engine, replica.Process.Node.Cluster);

        public override ValueTask<ClientSession> OpenSessionAsync() => _store.OpenSessionAsync();

        // A delete passes the memory quota.
        public override async ValueTask WriteAnythingAsync() =>
            _ = replica.Process.Node.Cluster.Config.IndexBytesMax > 0
                ? await _store.TryDeleteAsync(ProgressKey).ConfigureAwait(false)
                : await _store.TryPutAsync(ProgressKey, KeyValueForms.OneByte).ConfigureAwait(false);

        public override ValueTask<ClientAnswer> ExecuteAsync(ClientCall call, int attempt) =>
            call.Record is StoreOperation
                ? StoreClients.ExecuteAsync(replica.Process.Node, _store, call, attempt)
                : StoreCalls.ExecuteAsync(replica, _store, call, attempt);
    }
}
