using Replication.Hosting;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>Lists the items of a query from one state of a store, in the order of the index.</summary>
internal sealed class IndexLookup(string store, EngineSnapshot state, IndexQuery query, CancellationToken token)
{
    private readonly IndexDefinition _definition = query.Index;

    /// <summary>Lists lazily, and at least one item beyond the query's limit if there is one.</summary>
    /// <param name="range">The positions that the query selects.</param>
    /// <param name="past">The earlier state to read instead, if any.</param>
    public IEnumerable<KeyValueItem> List(KeyRange range, PastState? past)
    {
        StoreIndex index = (state.Metadata as StoreHead)?.FindIndex(_definition) ?? throw Fail(
            StoreError.IndexNotFound, "does not exist. Create it, or compare it with 'replication index list'.");
        if (query.ProblemsOnly)
        {
            return Duplicated(index, range).Concat(IndexEncoding.ProblemMarks)
                .SelectMany(values => Entries(index, Intersect(range, KeyRange.Prefix(values)))).Select(ItemOf);
        }

        if (index is { Phase: IndexPhase.Building } or { AwaitsEnforcement: true })
        {
            throw Fail(StoreError.IndexNotReady, "is still being built. Retry later.");
        }

        if (index is { Outdated: > 0, Unreadable: 0, Oversized: 0 } and ({ Duplicates: 0 } or { ReadyAt: > 0 }))
        {
            throw Fail(StoreError.IndexNotReady, "has items that still lack an upgrade. Retry later.");
        }

        return index is { Oversized: > 0 } or { HasUnknown: true } or { ReadyAt: 0 } ? throw Invalid()
            : past is null ? Entries(index, range).Select(ItemOf)
            : InPast(index, range, past);
    }

    private static KeyRange Intersect(KeyRange open, KeyRange inner) =>
        open.From.Span.SequenceCompareTo(inner.From.Span) > 0 ? inner with { From = open.From } : inner;

    private static ReadOnlyMemory<byte> PositionOf(in Row entry) => entry.Key[SystemRows.PrefixBytes..];

    private IEnumerable<byte[]> Duplicated(StoreIndex index, KeyRange range)
    {
        // The last page may have ended among the items of one value, which sorts before their positions.
        byte[] first = SystemRows.KeyOf(SystemTable.IndexDuplicates, index.Slot);
        byte[] from = [.. first, .. range.From.Span];
        return state.Rows(KeySpace.System, first, from, reverse: true).Take(range.From.IsEmpty ? 0 : 1)
            .Concat(state.Rows(KeySpace.System, from, SystemRows.KeyOf(SystemTable.IndexDuplicates, index.Slot + 1)))
            .Select(row => PositionOf(row).ToArray());
    }

    private IEnumerable<Row> Entries(StoreIndex index, KeyRange range)
    {
        byte[] from = SystemRows.KeyOf(SystemTable.IndexEntries, index.Slot, range.From.Span);
        byte[] before = range.To.IsEmpty
            ? SystemRows.KeyOf(SystemTable.IndexEntries, index.Slot + 1)
            : SystemRows.KeyOf(SystemTable.IndexEntries, index.Slot, range.To.Span);
        return from.SequenceCompareTo(before) < 0 ? state.Rows(KeySpace.System, from, before, query.Reverse) : [];
    }

    private KeyValueItem ItemOf(Row entry)
    {
        token.ThrowIfCancellationRequested();
        byte[] key = [.. _definition.PrefixBytes, .. PositionOf(entry).Span[(int)entry.Revisions.Create..]];
        return state.TryGet(key, out KeyValueRecord record) ? KeyValueItem.Of(record) : throw new ReplicationException(
            $"Store '{store}': index {_definition} has an entry without an item on this node. Run 'replication "
            + "doctor', and drop and create the index.");
    }

    // An item that has not changed since has its current entry. The others are encoded from the history.
    private IEnumerable<KeyValueItem> InPast(StoreIndex index, KeyRange range, PastState past)
    {
        Queue<(byte[] Position, PastKey Key)> changed = FirstChanged(range, past);
        foreach (Row entry in Entries(index, range))
        {
            while (changed.TryPeek(out var next) && Compare(next.Position, PositionOf(entry).Span) < 0)
            {
                yield return past.Load(changed.Dequeue().Key, withValue: true);
            }

            if (ItemOf(entry) is var item && item.ModRevision <= past.Revision)
            {
                yield return item;
            }
        }

        foreach ((_, PastKey key) in changed)
        {
            yield return past.Load(key, withValue: true);
        }
    }

    private Queue<(byte[], PastKey)> FirstChanged(KeyRange range, PastState past)
    {
        int limit = Math.Min(query.Limit, KeyValuePage.MaxBytes / KeyValuePage.ItemOverheadBytes);
        SortedSet<(byte[] Position, PastKey Key)> first =
            new(Comparer<(byte[], PastKey)>.Create((left, right) => Compare(left.Item1, right.Item1)));
        ChangedKeys changes = past.ChangesIn(new(KeyRange.Prefix(_definition.PrefixBytes)), token);
        while (changes.TryTake(through: default, out PastKey change))
        {
            byte[]? position = change.Length == 0
                ? null
                : IndexEncoding.PositionOf(_definition, change.Key.Span, past.Load(change, withValue: true).Value.Span);
            if (IndexEncoding.IsProblem(position))
            {
                throw Fail(StoreError.IndexInvalid, "could not index an item at that revision. Read a later one.");
            }

            if (position is not null && range.Contains(position) && first.Add((position, change))
                && first.Count > limit + 1)
            {
                first.Remove(first.Max);
            }
        }

        return new(first);
    }

    private int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) =>
        query.Reverse ? right.SequenceCompareTo(left) : left.SequenceCompareTo(right);

    private KeyValueStoreException Invalid() => Fail(
        StoreError.IndexInvalid,
        "is invalid, because items have values that it cannot read, that are too large, or that are duplicates. List "
        + "them with 'replication index inspect', and write them again, change them or delete them.");

    private KeyValueStoreException Fail(StoreError error, string text) =>
        new(error, $"Store '{store}': index {_definition} {text}") { IndexName = _definition.Name };
}
