using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Groups.Moving;

/// <summary>How a node's record of a placed group changes when the group arrives and leaves.</summary>
internal static class PlacedRecords
{
    private const int RecoveryShift = 32;

    /// <summary>Gets a generation above all that lost nodes can have reached from a known one.</summary>
    public static long AfterRecovery(long generation) => ((generation >> RecoveryShift) + 1) << RecoveryShift;

    /// <summary>Gets the record with which a node founds, joins or keeps a group.</summary>
    /// <param name="known">The node's record; null if it never had the group.</param>
    /// <param name="wanted">The group as the catalog lists it.</param>
    /// <returns>Null if the group was deleted, or was freed by a later view of the catalog.</returns>
    public static GroupRecord? Place(GroupRecord? known, GroupRecord wanted) => known switch
    {
        null => wanted with { IsPlaced = true, IsSeeded = false, Founders = wanted.Founders ?? Membership.None },
        { IsRemoved: true } => null,
        { IsFreed: false } => known with { Generation = Math.Max(known.Generation, wanted.Generation) },
        _ when wanted.Generation < known.Generation => null,
        _ => known with
        {
            IsFreed = false,
            Generation = wanted.Generation,
            AbsentAt = AbsenceOf(known, wanted.Generation, wanted.AbsentAt),
        },
    };

    /// <summary>Gets the record of an unplaced replica that becomes placed. It keeps its ids, and is never seeded
    /// again.</summary>
    public static GroupRecord Adopt(GroupRecord known, long generation) => known with
    {
        IsPlaced = true,
        IsSeeded = false,
        Founders = known.IsSeeded ? Membership.None : known.Founders,
        Generation = generation,
    };

    /// <summary>Gets the record of a freed replica. It has no founders, so the node can only join again.</summary>
    public static GroupRecord Free(GroupRecord known, in RaftStatus raft, long generation, LogId removal) => known with
    {
        IsFreed = true,
        Founders = Membership.None,
        Generation = generation,
        AbsentAt = AbsenceOf(known, generation, removal.Index),
        Freed = known.Freed.Add(new HardState(raft.CurrentTerm, raft.VotedFor), raft.LastLogId),
    };

    // A recovery may have shortened the log, so an index from before it means nothing.
    private static LogIndex AbsenceOf(GroupRecord known, long generation, LogIndex index) =>
        generation >= AfterRecovery(known.Generation) ? index : LogIndex.Max(known.AbsentAt, index);
}
