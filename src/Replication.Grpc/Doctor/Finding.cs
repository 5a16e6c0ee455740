namespace Replication.Grpc.Doctor;

/// <summary>A problem of a cluster.</summary>
/// <param name="Kind">What it is.</param>
/// <param name="Severity">How urgent it is.</param>
/// <param name="Evidence">What was observed, with its numbers.</param>
/// <param name="Remedy">What to do.</param>
internal sealed record Finding(FindingKind Kind, Severity Severity, string Evidence, string Remedy)
{
    /// <summary>Gets the nodes at fault; empty if it concerns a whole group.</summary>
    public IReadOnlyList<int> Nodes { get; init; } = [];

    /// <summary>Gets the affected groups; empty if it concerns whole nodes.</summary>
    public IReadOnlyList<string> Groups { get; init; } = [];

    /// <summary>Gets the nodes that the remedy stops or restarts, one at a time.</summary>
    public IReadOnlyList<int> Stops { get; init; } = [];

    /// <summary>Gets whether the remedy changes nodes, replicas or stores, which needs the catalog.</summary>
    public bool ChangesCluster { get; init; }

    /// <summary>Gets the part of the remedy that still applies when <see cref="Precautions"/> withholds the rest.
    /// </summary>
    public string Meanwhile { get; init; } = "";
}

/// <summary>The tool prints these names, so they must not change.</summary>
internal enum FindingKind
{
    DataMismatch,
    DamagedData,
    InaccessibleFile,
    FailingSnapshot,
    NoLeader,
    UnreachableNode,
    BrokenConnection,
    NoFaultTolerance,
    SlowDisk,
    LaggingReplica,
    StoppedStandby,
    FencedCluster,
    UnreachableCluster,
    StandbyProblem,
    UnprotectedGroup,
    UnprotectedOutbox,
    LaggingStandby,
    LaggingLink,
    MemoryQuota,
    DiskQuota,
    CatchUpSpace,
    ClockSkew,
    ClockJump,
    ExpiringCertificate,
    UnusableStartupFile,
    OpenEtcdPort,
    MixedVersions,
    UpgradePending,
    NotAMember,
    TrimmedConsumer,
    LaggingConsumer,
    HeldRetention,
    LaggingOutbox,
    LaggingQueue,
    DeadMessages,
    InvalidIndex,
    OverdueBackup,
    FailingBackup,
    BackupSettings,
    LostBackup,
    BackupLineage,
    UnfinishedRestore,
    MixedEncryption,
    StalledEncryption,
    NoCatalogQuorum,
    UnderReplicated,
    StuckMove,
    BlockedDrain,
    MisplacedReplica,
    Imbalance,
    NoRoomForReplica,
    ConflictingGroup,
    DormantGroup,
    PinnedGroup,
    ConcentratedVoters,
    UnfinishedRecovery,
    DeletedStore,
    UnusedSetting,
    TwoClusters,
}

internal enum Severity
{
    /// <summary>Data is wrong, or a node or group is not serving.</summary>
    Critical,
    Warning,
}

/// <summary>A check that was not made.</summary>
/// <param name="Reason">Which check, and why.</param>
/// <param name="IsExpected">Whether it does not apply or was turned off, rather than failed.</param>
internal sealed record SkippedCheck(string Reason, bool IsExpected)
{
    public IReadOnlyList<int> Nodes { get; init; } = [];

    public IReadOnlyList<string> Groups { get; init; } = [];
}
