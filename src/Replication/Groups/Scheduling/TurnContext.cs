using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups.Clocks;
using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Repair;
using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Scheduling;

/// <summary>What the groups of one executor share: the moment of the turn, the batch that it fills, and the ways
/// out.</summary>
internal sealed class TurnContext
{
    /// <summary>Gets the moment of the current turn.</summary>
    public Instant Now { get; set; }

    /// <summary>Gets the wall clock of the current turn, in milliseconds since 1970-01-01 UTC, as far as
    /// <see cref="Clock"/> accepts it.</summary>
    public long UtcUnixMilliseconds { get; set; }

    /// <summary>Gets or sets the wall clock of the current turn, whether or not <see cref="Clock"/> accepts it.
    /// </summary>
    public long WallUnixMilliseconds { get; set; }

    /// <summary>Gets the clock guard that all executors of the node share.</summary>
    public ClockGuard Clock { get; init; } = new();

    /// <summary>Gets or sets the batch that this turn fills.</summary>
    public PersistBatch Batch { get; set; } = null!;

    /// <summary>Gets or sets whether less than a fifth of the disk is free, or it is below its reserve.</summary>
    public bool IsDiskLow { get; set; }

    /// <summary>Gets or sets whether the disk is below its reserve.</summary>
    public bool IsDiskFull { get; set; }

    /// <summary>Gets or sets whether the disk is below the floor of its reserve, where deletes stop too.</summary>
    public bool IsDiskExhausted { get; set; }

    /// <summary>Gets or sets the disk space that a checkpoint may take beyond the unwritten values; negative if even
    /// those don't fit.</summary>
    public long CheckpointSpaceBytes { get; set; } = long.MaxValue;

    /// <summary>Gets the memory account that all executors of the node share.</summary>
    public NodeMemory Memory { get; init; } = new();

    /// <summary>Gets the observations of the disk that all executors of the node share.</summary>
    public DiskHealth Disk { get; init; } = new();

    /// <summary>Gets the read budget that all scrubs of the node share.</summary>
    public ScrubBudget Scrubs { get; init; } = new();

    /// <summary>Gets where measurements of free space are posted; they must not wait behind a checkpoint.</summary>
    public IInbox Measurements { get => field ?? Background; init; }

    /// <summary>Gets where compaction steps are posted; they neither delay a checkpoint nor wait for one.</summary>
    public IInbox Compactions { get => field ?? Background; init; }

    /// <summary>Gets or sets whether the host is stopping.</summary>
    public bool IsStopping { get; set; }

    /// <summary>Gets the network.</summary>
    public required ITransport Transport { get; init => (field, Messages) = (value, new TurnMessages(value)); }

    /// <summary>Gets what this turn sends to other nodes.</summary>
    /// <remarks>It must exist before the first turn, because a new group reads it on another thread.</remarks>
    public TurnMessages Messages { get; private init; } = null!;

    /// <summary>Gets who is told the members of a group at its start and whenever they change.</summary>
    public required Action<GroupId, Membership> MembersChanged { get; init; }

    /// <summary>Gets where background work is posted.</summary>
    public required IInbox Background { get; init; }

    /// <summary>Gets the executor's own inbox.</summary>
    public required IInbox Home { get; init; }

    /// <summary>Gets the measures.</summary>
    public required ReplicationMetrics Metrics { get; init; }

    /// <summary>Gets where log lines go.</summary>
    public required ILogger Logger { get; init; }

    /// <summary>Gets what has proposals share entries.</summary>
    public ProposalMerger Merger { get; } = new();
}
