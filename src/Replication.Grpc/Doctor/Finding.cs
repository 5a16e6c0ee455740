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
}

/// <summary>The tool prints these names, so they must not change.</summary>
internal enum FindingKind
{
    DataMismatch,
    DamagedData,
    InaccessibleFile,
    NoLeader,
    UnreachableNode,
    NoFaultTolerance,
    SlowDisk,
    LaggingReplica,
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
    OverdueBackup,
    FailingBackup,
    BackupSettings,
    LostBackup,
    BackupLineage,
    UnfinishedRestore,
    MixedEncryption,
    NoCatalogQuorum,
    UnderReplicated,
    StuckMove,
    BlockedDrain,
    MisplacedReplica,
    Imbalance,
    ConflictingGroup,
    DormantGroup,
    PinnedGroup,
    ConcentratedVoters,
    UnfinishedRecovery,
    DeletedStore,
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
