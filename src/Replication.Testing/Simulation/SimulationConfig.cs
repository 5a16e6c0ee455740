using Replication.Hosting;
using Replication.Testing.Simulation.Clocks;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Testing.Simulation;

/// <summary>The settings of a run; together with a plan of faults they decide everything that happens in it.</summary>
internal sealed record SimulationConfig
{
    /// <summary>The largest batch that a store can be configured for.</summary>
    public const int BatchBytesMax = 3 << 20;

    /// <summary>The reserve that the free space of a full disk is drawn for.</summary>
    public const long DiskReserveBytesDefault = 64 << 10;

    /// <summary>Gets the seed of all random numbers.</summary>
    public required ulong Seed { get; init; }

    /// <summary>Gets how many nodes vote, 1 to 7.</summary>
    public int Nodes { get; init; } = 5;

    /// <summary>Gets how many groups every node hosts over its one log, 1 to 5. Each has its own keys; one at a
    /// time is busy, the others are nearly idle.</summary>
    public int Groups { get; init; } = 1;

    /// <summary>Gets for how long a group is busy before the next one is, in milliseconds.</summary>
    public long GroupPhaseMilliseconds { get; init; } = 4_000;

    /// <summary>Gets of how many operations one goes to any group instead of the busy one.</summary>
    public int GroupRatio { get; init; } = 64;

    /// <summary>Gets how many clients there are.</summary>
    public int Clients { get; init; } = 10;

    /// <summary>Gets how many operations all clients together try to start per second.</summary>
    public int OperationsPerSecond { get; init; } = 100;

    /// <summary>Gets how long faults happen and clients work, in milliseconds.</summary>
    public long SafetyMilliseconds { get; init; } = 60_000;

    /// <summary>Gets the most operations that are drawn.</summary>
    public long OperationsMax { get; init; } = long.MaxValue;

    /// <summary>Gets a value indicating whether everything that was touched is read again at the end.</summary>
    public bool HasFinalReads { get; init; } = true;

    /// <summary>Gets how many register keys there are.</summary>
    public int RegisterKeys { get; init; } = 8;

    /// <summary>Gets how many list keys there are.</summary>
    public int ListKeys { get; init; } = 8;

    /// <summary>Gets how many operations on one list there are before clients go over to a new one.</summary>
    public int ListLengthMax { get; init; } = 50;

    /// <summary>Gets the size of values beyond their number, in bytes.</summary>
    public int PaddingBytes { get; init; }

    /// <summary>Gets the size up to which register values vary; 0 if all have <see cref="PaddingBytes"/>.</summary>
    public int ValueBytesMax { get; init; }

    /// <summary>Gets the length of a prefix that all register keys share.</summary>
    public int KeyPaddingBytes { get; init; }

    /// <summary>Gets whether linked stores run in etcd mode, with clients that use it.</summary>
    public bool HasEtcdClients { get; init; }

    /// <summary>Gets whether linked clusters are rolled back, restored, unlinked and wrongly promoted.</summary>
    public bool HasLinkMishaps { get; init; }

    /// <summary>Gets whether linked clusters are a primary and its standby cluster, with several groups.</summary>
    public bool HasStandbyCluster { get; init; }

    /// <summary>Gets how many of a standby cluster's groups, the last ones, take turns under one name that is deleted
    /// and created again.</summary>
    public int ScratchGroups { get; init; }

    /// <summary>Gets what the nodes replicate.</summary>
    public SubjectKind Subject { get; init; }

    public RevisionMode Revisions { get; init; }

    public int HistoryChunkBytes { get; init; } = 4 << 10;

    public long MaxHistoryAgeMilliseconds { get; init; } = 3_600_000;

    /// <summary>Gets how much history is kept. It may be less than a host accepts, so that short runs reach it.
    /// </summary>
    public long MaxHistoryBytes { get; init; } = 256L << 20;

    public long MaxHeldHistoryBytes { get; init; } = 4L << 30;

    public int MaxLeases { get; init; } = int.MaxValue;

    /// <summary>Gets how long a client waits for an operation before its outcome is unknown to it.</summary>
    public long ClientTimeoutMilliseconds { get; init; } = 5_000;

    /// <summary>Gets how many clients write in one session together.</summary>
    public int ClientsPerSession { get; init; } = 1;

    /// <summary>Gets whether two of three calls of a store are puts, and none of them has a request id: such puts
    /// share entries.</summary>
    public bool IsMostlyPuts { get; init; }

    /// <summary>Gets whether snapshots travel slowly, in small ranges, and a silent end of a transfer is soon given
    /// up: by the defaults they are one range or two, over before faults come, and no fault lasts that long.</summary>
    public bool HasSmallSnapshotRanges { get; init; }

    public long HeartbeatMilliseconds { get; init; } = 50;

    /// <summary>Gets the time between two heartbeats of an idle group; 0 as of others.</summary>
    public long IdleHeartbeatMilliseconds { get; init; }

    public long ElectionTimeoutMinMilliseconds { get; init; } = 300;

    public long ElectionTimeoutMaxMilliseconds { get; init; } = 600;

    /// <summary>Gets the duration of leaders' leases, by which linearizable reads are then served; 0 for
    /// none.</summary>
    public long LeaseMilliseconds { get; init; }

    public int AppendEntriesMax { get; init; } = 1024;

    public int AppendBytesMax { get; init; } = 1 << 20;

    public int InflightMessagesMax { get; init; } = 256;

    public bool ForwardWrites { get; init; } = true;

    /// <summary>Gets after how long a node tells the caller of a write that its outcome is unknown.</summary>
    public long WriteTimeoutMilliseconds { get; init; } = 10_000;

    public long ReadTimeoutMilliseconds { get; init; } = 5_000;

    /// <summary>Gets how many bytes of proposals may be under way before further ones wait.</summary>
    public long PendingBytesMax { get; init; } = 64L << 20;

    /// <summary>Gets how many bytes of proposals may wait before further ones are rejected.</summary>
    public long WaitingBytesMax { get; init; } = long.MaxValue;

    /// <summary>Gets the memory quota for keys on the smallest data node; 0 for none.</summary>
    public long IndexBytesMax { get; init; }

    /// <summary>Gets a node's limit for values that wait for a checkpoint.</summary>
    public long UnwrittenBytesMax { get; init; } = long.MaxValue;

    /// <summary>Gets the size of each budget for which a node's groups wait in turn.</summary>
    public long MaxSharedBytes { get; init; } = long.MaxValue;

    /// <summary>Gets whether nodes have so little memory that ordinary entries spill to files.</summary>
    public bool Spills { get; init; }

    /// <summary>Gets whether logs are in the newest format, and put even small records into payload files.</summary>
    public bool HasPayloadFiles { get; init; }

    /// <summary>Gets whether an operator purges the groups again and again.</summary>
    public bool HasPurges { get; init; }

    /// <summary>Gets whether clients without a session stamp their writes and resend them.</summary>
    public bool HasStampingClients { get; init; }

    /// <summary>Gets whether they resend under a new stamp. The checkers must catch that.</summary>
    public bool HasCarelessClients { get; init; }

    /// <summary>Gets whether the puts of stamping clients reach a store in frames.</summary>
    public bool HasFrames { get; init; }

    public long DiskReserveBytes { get; init; } = DiskReserveBytesDefault;

    /// <summary>Gets whether some state machine calls take up to seconds.</summary>
    public bool HasSlowMachine { get; init; }

    /// <summary>Gets whether the engine is treated as the application's, so that all calls are offloaded.</summary>
    public bool HasCustomEngine { get; init; }

    /// <summary>Gets whether the run ends with the resource drill.</summary>
    public bool HasResourceDrill { get; init; }

    /// <summary>Gets after how much log time without a write a client session expires, 1,000 ms at least.</summary>
    public long SessionTimeoutMilliseconds { get; init; } = 600_000;

    public long CheckpointLogBytes { get; init; } = 64 << 10;

    public long LogBytesMax { get; init; } = 8L << 30;

    public long TrailingEntries { get; init; } = 64;

    public long EntryCacheBytesMax { get; init; } = 32 << 10;

    /// <summary>Gets the size of a node's block cache.</summary>
    public long ValueCacheBytesMax { get; init; } = 256 << 20;

    public int ApplyEntriesMax { get; init; } = 1024;

    /// <summary>Gets the page size of the record logs as a power of two.</summary>
    public int PageSizeBits { get; init; } = 14;

    /// <summary>Gets the segment size of the record logs as a power of two.</summary>
    public int SegmentSizeBits { get; init; } = 17;

    /// <summary>Gets the bytes that a segment grows by ahead of small flushes.</summary>
    public int GrowthBytes { get; init; }

    /// <summary>Gets how many flushes of a write-ahead log may be under way at once, on a slow disk.</summary>
    public int LogFlushesMax { get; init; } = 1;

    /// <summary>Gets how long, in log time, the store keeps overwritten values.</summary>
    public long VersionWindowMilliseconds { get; init; } = 1_000;

    /// <summary>Gets the share of garbage from which tables are compacted, in percent.</summary>
    public int CompactionDeadPercent { get; init; } = 50;

    public SchedulingKind Scheduling { get; init; }

    /// <summary>Gets how many changes of priority or long delays a schedule has.</summary>
    public int SchedulingDepth { get; init; } = 5;

    public NetworkMode Network { get; init; }

    /// <summary>Gets the least time of a message on its way within a region, in microseconds.</summary>
    public long LatencyMicroseconds { get; init; } = 150;

    /// <summary>Gets the mean of what a message takes beyond the least time, in microseconds.</summary>
    public long LatencyTailMicroseconds { get; init; } = 100;

    /// <summary>Gets over how many regions the nodes are spread; between two of them messages take much
    /// longer.</summary>
    public int Regions { get; init; } = 1;

    /// <summary>Gets the mean time of a flush, in microseconds.</summary>
    public long FlushMicroseconds { get; init; } = 400;

    /// <summary>Gets how many nodes may lose or damage their disks for good: always a minority.</summary>
    public int DamagedNodesMax { get; init; }

    /// <summary>Gets the mean time between two damaged files of an engine, in milliseconds; 0 for none.</summary>
    public long TableDamageMilliseconds { get; init; }

    /// <summary>Gets whether members that need the group's state lack the room for a second copy.</summary>
    public bool HasTightDisks { get; init; }

    /// <summary>Gets the mean time between two flipped bits in a node's log, in milliseconds; 0 for none.</summary>
    public long LogDamageMilliseconds { get; init; }

    /// <summary>Gets whether most nodes encrypt their files.</summary>
    public bool HasEncryption { get; init; }

    /// <summary>Gets how long a pass of the scrub takes, in milliseconds.</summary>
    public long ScrubIntervalMilliseconds { get; init; } = 60_000;

    /// <summary>Gets which classes of faults a plan draws from.</summary>
    public FaultClasses Faults { get; init; } = FaultClasses.All;

    /// <summary>Gets whether some processes are killed again and again when kills are drawn.</summary>
    public bool HasCrashLoops { get; init; }

    /// <summary>Gets whether some faults are drawn in pairs that meet at a leader.</summary>
    public bool HasPairs { get; init; }

    /// <summary>Gets the mean time between two faults, in milliseconds.</summary>
    public long FaultIntervalMilliseconds { get; init; } = 4_000;

    /// <summary>Gets whether at each acknowledgement the disks are recovered from their worst-case images.</summary>
    public bool IsDeep { get; init; }

    /// <summary>Gets how many of the nodes, the last ones, vote without holding data; as many as can be, if there are
    /// too few nodes.</summary>
    public int Witnesses { get; init; }

    /// <summary>Gets on how many nodes with data an entry must be before it is committed; on as many as there are, if
    /// those are fewer.</summary>
    public int DataCopiesMin { get; init; } = 1;

    /// <summary>Gets on how many nodes with data an entry must be before its client is answered; 1 for no matter
    /// how many.</summary>
    public int AcknowledgedCopies { get; init; } = 1;

    /// <summary>Gets how many regions the members name, each node the next one in turn; 0 for none. How long messages
    /// take is a matter of <see cref="Regions"/>.</summary>
    public int NamedRegions { get; init; }

    /// <summary>Gets in which regions an entry must be before it is committed.</summary>
    public RegionRule CommitRegions { get; init; }

    /// <summary>Gets in which regions an entry must be before its client is answered.</summary>
    public RegionRule AcknowledgedRegions { get; init; }

    /// <summary>Gets whether members have the priorities of <see cref="PriorityOf"/>; otherwise all have 1.</summary>
    public bool HasPriorities { get; init; }

    public SelfHealingMode SelfHealing { get; init; }

    public long ReplaceVoterAfterMilliseconds { get; init; } = 600_000;

    public long MoveLeaderAfterMilliseconds { get; init; } = 60_000;

    /// <summary>Gets how many of the data nodes, the last ones, an operator turns into learners at the start.</summary>
    public int Spares { get; init; }

    /// <summary>Gets the node that a residency rule excludes; 0 for none.</summary>
    public int ExcludedNode { get; init; }

    /// <summary>Gets the replicas per group, if a catalog places the groups as partitions; otherwise 0.</summary>
    public int PlacedReplicas { get; init; }

    /// <summary>Gets whether an operator changes the replica count of the placed groups.</summary>
    public bool ChangesReplicas { get; init; }

    /// <summary>Gets whether the only group runs on every node until the first such change.</summary>
    public bool StartsUnplaced { get; init; }

    public int MaxConcurrentMoves { get; init; } = 4;

    /// <summary>Gets how many of the groups, the last ones, a catalog leaves unplaced. If any, the cluster gets the
    /// record, starts with three nodes, and changes them.</summary>
    public int UnplacedGroups { get; init; }

    /// <summary>Gets whether the nodes pass the gate by themselves, and deploys declare the unplaced groups.</summary>
    public bool Declares { get; init; }

    /// <summary>Gets whether one founder of such a cluster first starts long after the others.</summary>
    public bool HasLateFounder { get; init; }

    /// <summary>Gets how many groups are placed. A shrunk run keeps at least one.</summary>
    public int Partitions => IsPlaced ? Math.Max(1, Groups - UnplacedGroups) : 0;

    public bool ChangesNodes => IsPlaced && Partitions < Groups;

    public bool IsPlaced => PlacedReplicas > 0;

    /// <summary>Gets whether the faults are those of <c>OutagePlan</c>.</summary>
    public bool HasOutages { get; init; }

    /// <summary>Gets by how much a node's monotonic clock runs fast or slow at most when the run begins.</summary>
    public int ClockDriftPartsPerMillion { get; init; } = 50;

    /// <summary>Gets the drift that the nodes are configured to allow for.</summary>
    public double ClockDriftMax => Math.Max(NodeClock.DriftMax, ClockDriftPartsPerMillion / 1e6);

    /// <summary>Gets whether values are <see cref="Workloads.SizedValues"/>.</summary>
    public bool HasSizedValues => ValueBytesMax > 0;

    /// <summary>Gets an upper bound for the keys and headers in the record of a compare-and-set.</summary>
    public int CommandOverheadBytes => (2 * KeyPaddingBytes) + 256;

    /// <summary>Gets the largest command with sized values. A page of the logs must hold it.</summary>
    public int CommandBytesMax => Math.Min(BatchBytesMax, (2 * ValueBytesMax) + CommandOverheadBytes);

    /// <summary>Gets how many votes make a majority.</summary>
    public int Majority => (Nodes / 2) + 1;

    /// <summary>Gets the commit rule of the groups.</summary>
    public CopyRule CommitRule => RuleOf(Math.Min(DataCopiesMin, DataNodes), CommitRegions);

    /// <summary>Gets the rule by which writes are answered; null for none.</summary>
    public CopyRule? Acknowledgement => AcknowledgedCopies > 1 || AcknowledgedRegions != RegionRule.None
        ? RuleOf(AcknowledgedCopies, AcknowledgedRegions) : null;

    private int DataNodes => Nodes - Math.Min(Witnesses, (Nodes - 1) / 2);

    /// <summary>Gets whether a node is a witness.</summary>
    public bool IsWitness(int node) => node > DataNodes;

    /// <summary>Gets whether a node is a spare. A shrunk run keeps enough voters for its witnesses and its rule.
    /// </summary>
    public bool IsSpare(int node) => node <= DataNodes
        && node > Math.Max(DataNodes - Spares, Math.Max(DataCopiesMin, Nodes - DataNodes + 1));

    /// <summary>Gets the memory quota of a node. That of a witness is the smallest, and must not count.</summary>
    public long IndexBytesMaxOf(int node) =>
        IndexBytesMax == 0 ? long.MaxValue : IsWitness(node) ? 1 : IndexBytesMax * node;

    /// <summary>Gets the region that a node names.</summary>
    public string RegionOf(int node) => NamedRegions == 0 ? string.Empty : $"region{node % NamedRegions}";

    /// <summary>Gets the priority of a node: by its region first, and within it odd nodes before even ones. Even ones
    /// of region 0 have 0.</summary>
    public int PriorityOf(int node) => HasPriorities ? (2 * (node % Math.Max(1, NamedRegions))) + (node % 2) : 1;

    private CopyRule RuleOf(int copies, RegionRule regions) => new(
        copies,
        regions == RegionRule.Two && NamedRegions > 1 && DataNodes > 1 ? 2 : 1,
        regions == RegionRule.Named ? [RegionOf(1)] : null);
}
