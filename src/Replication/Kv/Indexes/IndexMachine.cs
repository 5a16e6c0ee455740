using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Indexes;

/// <summary>Executes the commands that add, build and drop indexes.</summary>
/// <remarks>Adding, enforcing and dropping one each take a revision without changes. So links and backups notice
/// them, and a position tells whether a copy has them.</remarks>
internal sealed class IndexMachine(IRevisionEngine engine, StoreHead head, HistoryWriter history, IndexRows rows)
{
    /// <summary>The most keys, and about the most bytes, that one step reads. Part of the format.</summary>
    public const int StepKeys = 2048;
    public const int StepBytes = 2 << 20;

    /// <summary>Gets the next step of the first index that needs one; null if none does.</summary>
    /// <remarks>A step of a build names the key from which it goes on, so a repeated one has no effect.</remarks>
    public static StoreCommand? NextStep(StoreHead head)
    {
        if (Array.Find(head.Indexes, static index => index.Phase == IndexPhase.Building) is { } building)
        {
            return StoreCommand.Of(StoreCommandKind.BuildIndex, [building.Slot, .. building.Cursor]);
        }

        // A restore can leave an index that only lacks the end of an entry.
        return Array.Find(head.Indexes, static index => index.Phase == IndexPhase.Dropped) is { } dropped
            ? StoreCommand.Of(StoreCommandKind.SweepIndex, dropped.Slot)
            : head.IsPrimary && Array.Exists(head.Indexes, static index => index.AwaitsEnforcement)
                ? StoreCommand.Of(StoreCommandKind.Tick)
            : null;
    }

    /// <summary>Returns null if the command is malformed.</summary>
    public (StoreError, long)? Execute(in ApplyContext context, in StoreCommand command)
    {
        if (command.Kind is StoreCommandKind.CreateIndex or StoreCommandKind.DropIndex)
        {
            return IndexDefinition.TryDecode(command.Body) is not { } definition ? null
                : command.Kind == StoreCommandKind.CreateIndex ? Create(context, definition)
                : Drop(context, definition);
        }

        if (command.ReadNumbers() is not [long slot, .. var cursor])
        {
            return null;
        }

        switch (command.Kind, Array.Find(head.Indexes, index => index.Slot == slot))
        {
            case (StoreCommandKind.BuildIndex, { Phase: IndexPhase.Building } index)
                when cursor.SequenceEqual(index.Cursor.Select(each => (long)each)):
                Build(index);
                break;
            case (StoreCommandKind.SweepIndex, { Phase: IndexPhase.Dropped } index):
                Sweep(index);
                break;
        }

        return (StoreError.None, 0);
    }

    /// <summary>Starts to enforce the indexes that the entry has made ready. Only the primary decides that.
    /// </summary>
    public void EndEntry(in ApplyContext context, bool hasRevision)
    {
        if (!head.IsPrimary || !Array.Exists(head.Indexes, static index => index.AwaitsEnforcement))
        {
            return;
        }

        if (!hasRevision)
        {
            TakeRevision(context);
        }

        head.Indexes = Array.ConvertAll(
            head.Indexes, index => index.AwaitsEnforcement ? index with { ReadyAt = head.Revision } : index);
    }

    /// <summary>Adds the entries of the next keys.</summary>
    public void Build(StoreIndex index)
    {
        KeyRange all = KeyRange.Prefix(index.Definition.PrefixBytes);
        (int keys, long bytes, byte[]? next) = (0, 0, null);
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (Row row in state.Rows(KeySpace.User, index.Cursor is [] ? all.From : index.Cursor, all.To))
        {
            if (keys == StepKeys || bytes >= StepBytes)
            {
                next = row.Key.ToArray();
                break;
            }

            (keys, bytes) = (keys + 1, bytes + row.Key.Length + row.ValueBytes);
            index = rows.Move(index, row.Key.Span, before: default, engine.BorrowValue(row).Span);
        }

        IndexSet.Update(head, index with
        {
            Phase = next is null ? IndexPhase.Complete : IndexPhase.Building,
            Cursor = next ?? [],
            Scanned = index.Scanned + keys,
        });
    }

    private (StoreError, long) Create(in ApplyContext context, IndexDefinition definition)
    {
        if (head.FindIndex(definition) is not null)
        {
            return (StoreError.None, 0);
        }

        if (definition.Version == 2 && !head.AllowsIndexRules)
        {
            return (StoreError.UpgradePending, StoreErrors.ForIndexRules);
        }

        if (!head.AllowsIndexes)
        {
            return (StoreError.UpgradePending, StoreErrors.ForIndexes);
        }

        if (definition.IsUnique && head.Geo.Mesh?.Overlaps(KeyRange.Prefix(definition.PrefixBytes)) == true)
        {
            return (StoreError.NotMergeable, (long)MergeRefusal.UniqueIndex);
        }

        if (!ShippedIndexes.HasRoom(head.Indexes, definition))
        {
            return (StoreError.TooManyIndexes, IndexDefinition.MaxPerStore);
        }

        TakeRevision(context);
        Build(IndexSet.Add(head, new(definition, Slot: 0, head.Revision)));
        return (StoreError.None, 1);
    }

    private (StoreError, long) Drop(in ApplyContext context, IndexDefinition definition)
    {
        if (head.FindIndex(definition) is not { } dropped)
        {
            return (StoreError.None, 0);
        }

        TakeRevision(context);
        IndexSet.Drop(head, index => index.Slot == dropped.Slot);
        return (StoreError.None, 1);
    }

    // The cursor spares each step the tombstones of the earlier ones.
    private void Sweep(StoreIndex index)
    {
        (int keys, long bytes) = (0, 0);
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (SystemTable table in IndexRows.Tables
            .Where(table => index.Cursor is [] || (byte)table >= index.Cursor[0]))
        {
            byte[] from = index.Cursor is [var at, ..] && at == (byte)table
                ? index.Cursor
                : SystemRows.KeyOf(table, index.Slot);
            foreach (Row row in state.Rows(KeySpace.System, from, SystemRows.KeyOf(table, index.Slot + 1)))
            {
                if (keys == 2 * StepKeys || bytes >= StepBytes)
                {
                    IndexSet.Update(head, index with { Cursor = row.Key.ToArray() });
                    return;
                }

                (keys, bytes) = (keys + 1, bytes + row.Key.Length);
                engine.ReplaceMark(row.Key, exists: true, fields: null);
            }
        }

        head.Indexes = Array.FindAll(head.Indexes, each => each.Slot != index.Slot);
    }

    private void TakeRevision(in ApplyContext context)
    {
        head.Revision++;
        history.Append(context, [], 0);
    }
}
