using System.Collections.Immutable;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Groups.Recovering;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Recovery;

/// <summary>What recovery agents tell each other.</summary>
/// <param name="Run">A random number for one execution of the command.</param>
internal abstract record RecoveryPacket(long Run);

/// <summary>Asks a node that is said to be lost for a sign of life.</summary>
internal sealed record LifeProbe(long Run, bool IsReply) : RecoveryPacket(Run);

/// <summary>Asks a survivor to complete a stage. It is repeated until the survivor has.</summary>
/// <param name="Run">The run.</param>
/// <param name="Round">Rises with each new request of the run.</param>
/// <param name="Stage">The stage.</param>
/// <param name="Number">The recovery's number.</param>
/// <param name="Lost">The lost nodes.</param>
/// <param name="KnownChanges">How many of the catalog's changes the sender knows.</param>
internal sealed record StageRequest(
    long Run, long Round, RecoveryStage Stage, long Number, ImmutableSortedSet<NodeId> Lost, int KnownChanges)
    : RecoveryPacket(Run)
{
    public IReadOnlyList<GroupId> Held { get; init; } = [];

    public RecoveryPlan? Plan { get; init; }

    public bool IsCancel => Stage >= RecoveryStage.Review;

    public bool FollowsPlan => Stage is >= RecoveryStage.Prepare and <= RecoveryStage.Finish;

    public bool WantsInventory => Stage is <= RecoveryStage.Hold or RecoveryStage.Review;
}

/// <summary>The reply to a <see cref="StageRequest"/>.</summary>
/// <param name="Run">That of the request.</param>
/// <param name="Round">That of the request.</param>
/// <param name="Outcome">How far the survivor is.</param>
/// <param name="Detail">Why it refuses, or the group that it waits for.</param>
/// <param name="Inventory">What it holds, at the end of a stage before the plan.</param>
internal sealed record StageReply(
    long Run, long Round, StageOutcome Outcome, string Detail = "", NodeInventory? Inventory = null)
    : RecoveryPacket(Run);

/// <summary>What a survivor holds and knows.</summary>
/// <param name="Progress">Its part in recoveries.</param>
/// <param name="Replicas">Its running replicas.</param>
/// <param name="Freed">The placed groups that have left it.</param>
/// <param name="Dormant">The groups whose log it keeps without running them.</param>
/// <param name="AppliedChanges">How many changes its replica of the catalog has applied.</param>
/// <param name="Changes">The catalog's changes that the asking node does not know.</param>
/// <param name="Placement">The newest placement that it knows.</param>
internal sealed record NodeInventory(
    RecoveryProgress Progress, IReadOnlyList<ReplicaFacts> Replicas, IReadOnlyList<GroupId> Freed,
    IReadOnlyList<GroupId> Dormant, int AppliedChanges, IReadOnlyList<CatalogChange> Changes, PlacementState Placement);

/// <summary>Every survivor completes a stage before any starts the next. The numbers are sent between nodes.</summary>
internal enum RecoveryStage : byte
{
    /// <summary>Report, and probe the named nodes. Nothing changes.</summary>
    Survey = 1,

    /// <summary>Refuse the named nodes, pause the controller, and report.</summary>
    Fence = 2,

    /// <summary>Hold the replicas of the groups without a majority, and report.</summary>
    Hold = 3,

    /// <summary>Save the plan, and restart the logs of witnesses.</summary>
    Prepare = 4,

    /// <summary>Continue each group from its source.</summary>
    Continue = 5,

    /// <summary>Free or promote the other replicas, and record the recovery in the catalog.</summary>
    Rebuild = 6,

    /// <summary>Resume the controller.</summary>
    Finish = 7,

    /// <summary>The first stage of a cancel: report, unless it is too late. Nothing changes.</summary>
    Review = 8,

    /// <summary>Join a higher number, unless it is too late. No earlier run can hold a replica after that.</summary>
    Revoke = 9,

    /// <summary>Admit the named nodes again, and resume the controller.</summary>
    Lift = 10,
}

internal enum StageOutcome : byte
{
    Working = 1,
    Done = 2,
    Refused = 3,
}
