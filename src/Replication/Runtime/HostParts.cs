using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Geo.Shell;
using Replication.Groups;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Storage.Records;

namespace Replication.Runtime;

/// <summary>What the running parts of a host are made from.</summary>
internal sealed class HostParts
{
    // Of many groups most are idle: smaller shares would only slow the busy ones.
    private const int CheckpointSharesMax = 4;

    // A start reads this much log quickly, and less would turn short outages into snapshots.
    private const long MinAbsentLogBytes = 256L << 20;

    public required ReplicaHostOptions Options { get; init; }

    public required DataDirectory Directory { get; init; }

    public required IRecordLogFactory Records { get; init; }

    public required ITransport Transport { get; init; }

    public ILinkTransport? LinkTransport { get; init; }

    /// <summary>Gets the groups that there are at the start.</summary>
    public required IReadOnlyList<HostedGroup> Groups { get; init; }

    /// <summary>Gets the groups that were created or removed while a host ran.</summary>
    public required HostCatalog Catalog { get; init; }

    public required TimeProvider TimeProvider { get; init; }

    public required ILoggerFactory LoggerFactory { get; init; }

    public required ReplicationMetrics Metrics { get; init; }

    public NodeId NodeId => Options.NodeId;

    public required MemoryBudget Memory { get; init; }

    public IFileSystem Files => Directory.View;

    public IFileSystem LogFiles => Directory.FilesFor(Records is IBuiltInRecordLogFactory);

    /// <summary>Gets where the write-ahead log is and how it is cut into files.</summary>
    public RecordLogOptions LogOptions => new()
    {
        Directory = DirectoryLayout.Log, GrowthBytes = 512 << 10, DirectWrites = Options.DirectLogWrites,
        BegunFlushesMax = Options.LogFlushesMax > 1 ? Options.LogFlushesMax : 0,
    };

    /// <summary>Gets the settings of a group's core. The seed differs per group, node and start, so that no two draw
    /// alike.</summary>
    /// <param name="group">The group.</param>
    /// <param name="seed">The host's seed.</param>
    /// <param name="bootId">The number of this start.</param>
    /// <returns>The settings.</returns>
    public RaftConfig Config(GroupRecord group, ulong seed, int bootId) => new()
    {
        NodeId = NodeId,
        Founders = FoundersOf(group),
        Seed = Mix(Mix(Mix(seed, (ulong)group.Id.Value), (ulong)NodeId.Value), (ulong)bootId),
        HeartbeatInterval = Options.HeartbeatInterval,
        IdleHeartbeatInterval = Options.IdleHeartbeatIntervalOf(group.Partition.Count),
        ElectionTimeoutMin = Options.ElectionTimeoutMin,
        ElectionTimeoutMax = Options.ElectionTimeoutMax,
        LeaseDuration = Options.LeaseDuration,
        ClockDriftMax = Options.ClockDriftMax,
        CommitRule = Options.GroupCommitRules.TryGetValue(KeptName.Trim(group.OptionsName), out CopyRule? rule)
            ? rule
            : Options.CommitRule,
    };

    /// <summary>Gets the settings of a group.</summary>
    /// <param name="group">The group.</param>
    /// <param name="bootId">The number of this start.</param>
    /// <param name="groups">How many groups the host has had since its start, with this one.</param>
    /// <returns>The settings.</returns>
    public GroupSettings Settings(GroupRecord group, int bootId, long groups) => new()
    {
        BootId = bootId,
        ForwardWrites = Options.ForwardWrites,
        OwnCommitRule = Options.GroupCommitRules.TryGetValue(KeptName.Trim(group.OptionsName), out CopyRule? rule)
            && !CopyRule.Majority.Equals(rule) ? rule : null,
        WriteTimeout = Options.WriteTimeout,
        ReadTimeout = Options.ReadTimeout,
        LeaderWait = 2 * Options.ElectionTimeoutMax,
        PendingBytesMax = Memory.PendingBytes,
        WaitingBytesMax = Memory.WaitingBytes,
        EntryCacheBytesMax = Options.EntryCacheBytesMax,
        CheckpointLogBytes = CheckpointShare(groups),
        LogBytesMax = Options.LogBytesMax,
        IsLogLimitSoft = !Options.HasLogLimit,
        MaxAbsentLogBytes = Math.Max(MinAbsentLogBytes, 4 * Options.CheckpointLogBytes),
        MaxReplayBytes = Options.CheckpointLogBytes,
        ScrubInterval = Options.ScrubInterval,
        TrailingBytesMax = CheckpointShare(groups) / 8,
        Snapshots = new SnapshotSettings
        {
            BytesPerSecondMax = Options.SnapshotBytesPerSecondMax, DiskReserveBytes = Options.DiskReserveBytes,
            MaxMoveBytesPerSecond = Options.MaxMoveBytesPerSecond,
        },
    };

    private long CheckpointShare(long groups) => Memory.CheckpointLogBytes / Math.Min(groups, CheckpointSharesMax);

    // A node that is not among them waits until a leader takes it in.
    private Membership FoundersOf(GroupRecord group) => group.IsSeeded ? Membership.None
        : group.Founders is null ? new Membership(Directory.Founders.Select(founder => founder.InGroup()))
        : group.FoundersOn(NodeId);

    // The finalizer of SplitMix64: close numbers in, far ones out.
    private static ulong Mix(ulong left, ulong right)
    {
        ulong mixed = unchecked(left + 0x9E3779B97F4A7C15UL + (right * 0xBF58476D1CE4E5B9UL));
        mixed = unchecked((mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9UL);
        mixed = unchecked((mixed ^ (mixed >> 27)) * 0x94D049BB133111EBUL);
        return mixed ^ (mixed >> 31);
    }
}
