using Replication.Indexing;
using Replication.Kv.History;

namespace Replication.Kv.Indexes;

/// <summary>Changes which indexes a store has. It touches no row: later steps build and delete those.</summary>
internal static class IndexSet
{
    public static StoreIndex? FindIndex(this StoreHead head, IndexDefinition definition) =>
        Array.Find(head.Indexes, index => index.IsLive && index.Definition.Equals(definition));

    /// <summary>Adds an index without rows, in a slot of its own.</summary>
    public static StoreIndex Add(StoreHead head, StoreIndex index, IndexPhase phase = IndexPhase.Building)
    {
        long slot = head.Indexes is [.., var last] ? last.Slot + 1 : 1;
        head.Indexes =
            [.. head.Indexes, new(index.Definition, slot, index.CreatedAt) { Phase = phase, ReadyAt = index.ReadyAt }];
        return head.Indexes[^1];
    }

    public static void Update(StoreHead head, StoreIndex index) =>
        head.Indexes = Array.ConvertAll(head.Indexes, each => each.Slot == index.Slot ? index : each);

    public static void Drop(StoreHead head, Predicate<StoreIndex> isDropped) => head.Indexes = Array.ConvertAll(
        head.Indexes, index => isDropped(index) ? index with { Phase = IndexPhase.Dropped, Cursor = [] } : index);

    public static void DropStaged(StoreHead head) => Drop(head, static index => index.Phase == IndexPhase.Staged);

    /// <summary>Takes the indexes of the store that this one copies, and keeps the rows of those it has.</summary>
    public static void Adopt(StoreHead head, StoreIndex[] wanted)
    {
        Drop(head, own => own.IsLive && !Array.Exists(wanted, other => other.Definition.Equals(own.Definition)));
        foreach (StoreIndex index in wanted)
        {
            StoreIndex own = head.FindIndex(index.Definition) ?? Add(head, index);
            Update(head, own with { CreatedAt = index.CreatedAt, ReadyAt = index.ReadyAt });
        }
    }

    /// <summary>Follows the exchange of the user keys and the staged keys.</summary>
    public static void Switch(StoreHead head)
    {
        Drop(head, static index => index.IsLive);
        head.Indexes = Array.ConvertAll(head.Indexes, index =>
            index.Phase == IndexPhase.Staged ? index with { Phase = IndexPhase.Complete } : index);
    }

    /// <summary>Builds every index again, because keys have changed without their entries.</summary>
    public static void Rebuild(StoreHead head)
    {
        StoreIndex[] live = Array.FindAll(head.Indexes, static index => index.IsLive);
        Drop(head, static _ => true);
        Array.ForEach(live, index => Add(head, index));
    }

    public static IndexInfo Describe(StoreIndex index)
    {
        IndexState state = index.Phase == IndexPhase.Building ? IndexState.Building
            : index.HasProblems ? IndexState.Invalid : IndexState.Ready;
        return new(index.Definition, state)
        {
            IsEnforced = index.IsEnforced,
            ScannedKeys = index.Scanned,
            DuplicateValues = index.Duplicates,
            OversizedItems = index.Oversized,
            UnreadableItems = index.Unreadable,
            OutdatedItems = index.Outdated,
        };
    }
}
