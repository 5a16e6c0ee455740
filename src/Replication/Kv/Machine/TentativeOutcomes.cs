using Replication.Kv.History;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Machine;

/// <summary>The outcomes of the most recent tentative writes, as system rows.</summary>
internal static class TentativeOutcomes
{
    // The entry limit follows the nodes' memory. At its maximum this keeps 131,072 outcomes.
    private const int EntryBytesPerOutcome = 512;

    public static void Record(IRevisionEngine engine, StoreHead head, in ApplyContext context, bool succeeded)
    {
        TentativeState state = succeeded ? TentativeState.Committed : TentativeState.ConditionFailed;
        engine.PutRow(
            SystemRows.KeyOf(SystemTable.TentativeOutcomes, context.Id.Index.Value),
            new KeyRevisions(context.Id.Term.Value, head.Revision, (long)state, head.HistoryId));
        if (++head.TentativeOutcomes <= head.Limits.EntryBytes / EntryBytesPerOutcome)
        {
            return;
        }

        using (EngineSnapshot rows = engine.CaptureApplied())
        {
            head.TentativeFloor =
                SystemRows.NumberOf(rows.Rows(SystemTable.TentativeOutcomes, head.TentativeFloor + 1).First());
        }

        engine.DeleteRow(SystemRows.KeyOf(SystemTable.TentativeOutcomes, head.TentativeFloor));
        head.TentativeOutcomes--;
    }

    /// <summary>Looks up a write in a state that was captured after <paramref name="applied"/> was read.</summary>
    public static TentativeOutcome Find(EngineSnapshot state, LogId applied, TentativeWrite write, long storeId)
    {
        if (state.Row(SystemTable.TentativeOutcomes, write.Index)
            is { Revisions: var (term, revision, outcome, id) } row
            && term == write.Term && id == write.HistoryId)
        {
            return new((TentativeState)outcome, new StorePosition(storeId, id, revision, row.Timestamp));
        }

        // Terms never fall along the log, so an earlier entry of a later term also rules the write out.
        return new(state.Metadata is not StoreHead head ? TentativeState.Pending
            : head.HistoryId != write.HistoryId || write.Index <= head.TentativeFloor ? TentativeState.Unknown
            : applied.Index.Value >= write.Index || applied.Term.Value > write.Term ? TentativeState.Lost
            : TentativeState.Pending);
    }
}
