using Replication.Kv.History;
using Replication.StateMachines;

namespace Replication.Kv.EtcdMode;

/// <summary>Keeps a store in etcd mode from reusing the revisions of lost writes. Its clients have no history id, so
/// only a compacted revision makes them list again.</summary>
/// <remarks>A revision is the number of writes plus one step for each epoch before that of the last jump. A jump thus
/// passes every history of a lower epoch that is less than a step ahead, however often either has jumped.</remarks>
internal static class RevisionJump
{
    /// <summary>All epochs together add less than 2^52, so revisions stay exact for clients that use doubles.</summary>
    public const long Step = 1L << 36;

    /// <summary>Jumps in an epoch that has just begun, and so has recorded its cut.</summary>
    public static void AfterLoss(in ApplyContext context, StoreHead head, HistoryWriter history)
    {
        // Staged pages may be among the lost writes.
        head.Import = head.Import with { Id = 0 };
        if (head.IsEtcd)
        {
            Jump(context, head, history);
        }
    }

    /// <summary>Makes up for earlier epochs when the mode is turned on. Clients may know a deleted store of this name,
    /// or a later state than the backup that was restored.</summary>
    public static void AfterEnabling(in ApplyContext context, StoreHead head, HistoryWriter history)
    {
        if (head.Epoch > head.JumpEpoch)
        {
            Jump(context, head, history);
        }
    }

    /// <summary>Removes the jumps from the distance between two revisions.</summary>
    public static long? WritesIn(long? distance) => distance - ((distance + (Step / 2)) & -Step);

    private static void Jump(in ApplyContext context, StoreHead head, HistoryWriter history)
    {
        // The last epoch is followed by itself.
        long target = head.Revision + (Math.Max(1, head.Epoch - head.JumpEpoch) * Step);
        (head.Revision, head.JumpEpoch) = (target - 1, head.Epoch);
        history.Restart(context);
        head.OldestRevision = target;

        // The target has an empty record, because clients watch from the revision that they have just read.
        head.Revision = target;
        history.Append(context, [], 0);
    }
}
