using Replication.Groups;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Wal;
using Replication.Testing.Simulation.Invariants;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>A group's replica in one process: the production group with its state machine, as the host puts it
/// together.</summary>
internal sealed class GroupReplica
{
    private readonly LsmEngine? _tables;
    private readonly SessionedStateMachine _sessioned;

    /// <summary>Recovers the replica from disk.</summary>
    /// <param name="process">The process, whose log is open.</param>
    /// <param name="of">The group.</param>
    /// <param name="files">The disk of the node.</param>
    /// <param name="records">Opens record logs on it.</param>
    /// <param name="recovered">What the log held of the group.</param>
    /// <param name="record">The node's record of a placed group; otherwise null.</param>
    public GroupReplica(
        NodeProcess process, SimulatedGroup of, IFileSystem files, IRecordLogFactory records, RecoveredGroup recovered,
        GroupRecord? record)
    {
        SimulatedNode node = process.Node;
        SimulationConfig config = node.Cluster.Config;
        Process = process;
        Of = of;
        Subject = of.IsCatalog
            ? new SimulatedCatalog(this, files)
            : node.Cluster.Subject.Open(this, config, files, records);
        SessionedStateMachine sessioned = new(Subject.Machine, EngineSizes.SessionLimitsOf(config));
        _sessioned = sessioned;
        _tables = (sessioned.Compaction as EngineCompaction)?.Engine;
        Worker = new SimulatedWorker(process, of.Index, config.HasSlowMachine);
        IsUserCode = config.HasCustomEngine || !sessioned.HasIndex;
        ObservedMachine machine = new(sessioned, this);
        Recovered = recovered;
        GroupOrigin origin = new()
        {
            Name = of.Name,
            Record = record,
            Machine = machine,
            Duties = (IGroupDuties?)Subject.Duties ?? Subject.LogDuties,
            Guard = Subject.Guard,
            MachineQueue = Worker,
            IsUserCode = IsUserCode,
            IsWitness = config.IsWitness(node.Number),
            Files = files,
            Recovered = Recovered,
            Config = CoreConfig(config, node, record),
        };
        origin.FinishInstallation(process.Log);
        CheckpointId = machine.CheckpointId;
        InstalledAtStart = origin.Recovered == Recovered ? null : origin.Recovered.Base;
        Group = new ReplicaGroup(origin, Settings(config, node.Boots), process.Executor.Turn, process.Log.Read);

        // Simulated watchers poll, so the seed decides whether followers ask for commit notices.
        Group.Reads.Waiters.Add(() => config.Seed % 3 == 2);
        node.Cluster.Repairs.Watch(this);
    }

    public NodeProcess Process { get; }

    public FramedPuts Frames => field ??= new(this);

    /// <summary>Gets the group that this is a replica of.</summary>
    public SimulatedGroup Of { get; }

    public ReplicaGroup Group { get; }

    public SimulatedWaits Waits => field ??= new SimulatedWaits(Process);

    /// <summary>Gets the worker for state machine calls that may block.</summary>
    public SimulatedWorker Worker { get; }

    /// <summary>Gets how often its engine has read a table file, other than for an oracle.</summary>
    public long TableReads => _tables?.Store.Folder.Cache.OpenFiles.Reads - Process.OracleReads ?? 0;

    /// <summary>Gets whether the machine or its engine counts as supplied by the application.</summary>
    public bool IsUserCode { get; }

    /// <summary>Gets what runs here.</summary>
    public SubjectReplica Subject { get; }

    /// <summary>Gets what the log held of the group when the process started.</summary>
    public RecoveredGroup Recovered { get; }

    /// <summary>Gets the checkpoint that the replica started from.</summary>
    public LogId CheckpointId { get; }

    /// <summary>Gets the last entry of a snapshot by which the log began anew when the process started; null if it went
    /// on.</summary>
    public LogId? InstalledAtStart { get; }

    /// <summary>Computes a digest of the applied state and of the client sessions beside it.</summary>
    public ulong StateDigest()
    {
        StateHash hash = default;
        hash.Add(Subject.StateDigest());
        hash.Add(StateHash.Of(SessionAccounts.Written(_sessioned.Sessions, _sessioned.Deduplicator.Table).Span));
        return hash.Value;
    }

    /// <summary>Finds out what is wrong with the client sessions; null if nothing is.</summary>
    public string? WrongSessions() => SessionAccounts.Check(_sessioned.Sessions);

    private RaftConfig CoreConfig(SimulationConfig config, SimulatedNode node, GroupRecord? record) => new()
    {
        NodeId = new NodeId(node.Number),
        Founders = record is { IsPlaced: true } or { IsSeeded: true } or { Founders: not null }
            ? record.FoundersOn(new NodeId(node.Number))
            : Of.Founders.Find(new NodeId(node.Number)) is null ? Membership.None : Of.Founders,
        Seed = config.Seed + ((ulong)node.Number * 1_000_003) + ((ulong)node.Boots * 7_919)
            + ((ulong)Of.Index * 15_485_863),
        HeartbeatInterval = TimeSpan.FromMilliseconds(config.HeartbeatMilliseconds),
        IdleHeartbeatInterval = TimeSpan.FromMilliseconds(config.IdleHeartbeatMilliseconds),
        ElectionTimeoutMin = TimeSpan.FromMilliseconds(config.ElectionTimeoutMinMilliseconds),
        ElectionTimeoutMax = TimeSpan.FromMilliseconds(config.ElectionTimeoutMaxMilliseconds),
        LeaseDuration = TimeSpan.FromMilliseconds(config.LeaseMilliseconds),
        ClockDriftMax = config.ClockDriftMax,
        CommitRule = config.CommitRule,
        AppendEntriesMax = config.AppendEntriesMax,
        AppendBytesMax = config.AppendBytesMax,
        InflightMessagesMax = config.InflightMessagesMax,
    };

    private static GroupSettings Settings(SimulationConfig config, int boots) => new()
    {
        BootId = boots,
        ForwardWrites = config.ForwardWrites,
        WriteTimeout = TimeSpan.FromMilliseconds(config.WriteTimeoutMilliseconds),
        ReadTimeout = TimeSpan.FromMilliseconds(config.ReadTimeoutMilliseconds),
        PendingBytesMax = config.PendingBytesMax,
        WaitingBytesMax = config.WaitingBytesMax,
        LeaderWait = TimeSpan.FromMilliseconds(2 * config.ElectionTimeoutMaxMilliseconds),
        WriteRecordAge = TimeSpan.FromSeconds(3),
        EntryCacheBytesMax = config.EntryCacheBytesMax,
        CheckpointLogBytes = config.CheckpointLogBytes,
        LogBytesMax = config.LogBytesMax,
        IsLogLimitSoft = config.HasTightDisks && config.Seed % 3 == 0,
        ScrubInterval = TimeSpan.FromMilliseconds(config.ScrubIntervalMilliseconds),
        TrailingEntries = config.TrailingEntries,
        MergedBytesMax = 1 << (config.PageSizeBits - 1),
        ApplyEntriesMax = config.ApplyEntriesMax,
        Snapshots = !config.HasSmallSnapshotRanges ? new() { DiskReserveBytes = config.DiskReserveBytes } : new()
        {
            DiskReserveBytes = config.DiskReserveBytes,

            // The state grows with its values: a transfer takes about as long whatever their size.
            BytesPerSecondMax = (8 << 10) + (256L * config.PaddingBytes),
            MaxMoveBytesPerSecond = 64 << 10,
            ChunkBytes = 1 << 10,
            StepBytes = 8 << 10,
            OfferInterval = TimeSpan.FromMilliseconds(config.ElectionTimeoutMinMilliseconds),
            SilenceMax = TimeSpan.FromMilliseconds(3 * config.ElectionTimeoutMaxMilliseconds),
        },
    };
}
