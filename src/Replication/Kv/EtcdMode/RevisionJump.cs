using Replication.Cluster.Levels;
using Replication.Kv.History;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Kv.EtcdMode;

/// <summary>Moves a store past the revisions of lost writes; see <see cref="RevisionGaps"/>. In etcd mode it also
/// compacts: those clients have no history id, so only a compacted revision makes them list again.</summary>
internal static class RevisionJump
{
    /// <summary>Jumps in an epoch that has just begun, and so has recorded its cut.</summary>
    /// <remarks>A restore is no log entry, so it need not wait for the gate. Every release reads such a gap.</remarks>
    public static void AfterLoss(in ApplyContext context, StoreHead head, HistoryWriter history, bool isRestore = false)
    {
        // Staged pages may be among the lost writes.
        head.Import = head.Import with { Id = 0 };
        if (head.IsEtcd)
        {
            // The last epoch is followed by itself.
            Jump(context, head, history, Math.Max(1, head.Epoch - head.JumpEpoch));
        }
        else if (isRestore || head.Has(Feature.RevisionSkips))
        {
            // The empty record carries the gap to readers of the history.
            int cutEpoch = HistoryIds.EpochOf(head.OriginOf(head.Revision));
            head.Revision = RevisionGaps.After(head.Revision, cutEpoch, head.Epoch);
            history.Append(context, [], 0);
        }
    }

    /// <summary>Makes up for earlier epochs when the mode is turned on. Clients may know a deleted store of this name,
    /// or a later state than the backup that was restored.</summary>
    public static void AfterEnabling(in ApplyContext context, StoreHead head, HistoryWriter history)
    {
        if (head.Epoch > head.JumpEpoch)
        {
            long skipped = head.Has(Feature.RevisionSkips) ? head.Revision / RevisionGaps.Step : 0;
            Jump(context, head, history, head.Epoch - head.JumpEpoch - skipped);
        }
    }

    private static void Jump(in ApplyContext context, StoreHead head, HistoryWriter history, long steps)
    {
        long target = head.Revision + Math.Max(1, steps * RevisionGaps.Step);
        (head.Revision, head.JumpEpoch) = (target - 1, head.Epoch);
        history.Restart(context);
        head.OldestRevision = target;

        // The target has an empty record, because clients watch from the revision that they have just read.
        head.Revision = target;
        history.Append(context, [], 0);
    }
}
