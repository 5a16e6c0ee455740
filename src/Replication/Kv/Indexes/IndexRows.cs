using Replication.Hosting;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Indexes;

/// <summary>Keeps the rows of a store's indexes equal to what their items give. Called by the state machine only.
/// </summary>
internal sealed class IndexRows(IRevisionEngine engine, StoreHead head)
{
    private static readonly SystemTable[] AllTables =
        [SystemTable.IndexEntries, SystemTable.IndexClaims, SystemTable.IndexDuplicates];

    public static IReadOnlyList<SystemTable> Tables => AllTables;

    public static bool IsOne(ReadOnlySpan<byte> systemKey) =>
        (SystemTable)systemKey[0] is >= SystemTable.IndexEntries and <= SystemTable.IndexDuplicates;

    /// <summary>Lists the rows of all indexes from a system key on, so that replicas can compare them.</summary>
    public static IEnumerable<KeyValueRecord> Scan(IKeyValueSnapshot snapshot, ReadOnlyMemory<byte> from)
    {
        (byte[] first, byte[] end) = ([(byte)AllTables[0]], [(byte)(AllTables[^1] + 1)]);
        from = from.Span.SequenceCompareTo(first) > 0 ? from : first;
        return snapshot is EngineSnapshot state && from.Span.SequenceCompareTo(end) < 0
            ? state.Rows(KeySpace.System, from, end).Select(state.RecordOf)
            : [];
    }

    /// <summary>Counts the items that have the same values, none of them null, in a unique index.</summary>
    public long CountOf(StoreIndex index, ReadOnlySpan<byte> values) =>
        engine.Find(KeySpace.System, SystemRows.KeyOf(SystemTable.IndexClaims, index.Slot, values))?.Revisions.Create
        ?? 0;

    /// <summary>Follows a change of a user key, before it reaches the engine.</summary>
    /// <param name="key">The key.</param>
    /// <param name="before">Its current row; null if it is absent.</param>
    /// <param name="after">Its new value; empty if it is deleted.</param>
    /// <param name="isStaged">Whether the key is in the staging key space.</param>
    public void Move(ReadOnlySpan<byte> key, in Row? before, ReadOnlySpan<byte> after, bool isStaged = false)
    {
        ReadOnlyMemory<byte>? old = null;
        for (int i = 0; i < head.Indexes.Length; i++)
        {
            StoreIndex index = head.Indexes[i];
            if (isStaged ? index.Phase == IndexPhase.Staged && key.StartsWith(index.Definition.PrefixBytes)
                : index.Covers(key))
            {
                old ??= before is { } row ? engine.BorrowValue(row) : ReadOnlyMemory<byte>.Empty;
                if (Move(index, key, old.Value.Span, after) is var changed && !ReferenceEquals(changed, index))
                {
                    head.Indexes = [.. head.Indexes[..i], changed, .. head.Indexes[(i + 1)..]];
                }
            }
        }
    }

    /// <summary>Moves an item within one index. Returns the index with its new counts.</summary>
    public StoreIndex Move(
        StoreIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> before, ReadOnlySpan<byte> after)
    {
        IndexedValues old = IndexEncoding.Encode(index.Definition, before, stackalloc byte[IndexEncoding.MaxBytes]);
        IndexedValues now = IndexEncoding.Encode(index.Definition, after, stackalloc byte[IndexEncoding.MaxBytes]);
        ReadOnlySpan<byte> id = key[index.Definition.PrefixBytes.Length..];
        return old.Bytes.SequenceEqual(now.Bytes) ? index : Write(Write(index, old, id, added: -1), now, id, added: 1);
    }

    private StoreIndex Write(StoreIndex index, in IndexedValues values, ReadOnlySpan<byte> id, int added)
    {
        if (values.Kind == IndexedKind.None)
        {
            return index;
        }

        byte[] entry = SystemRows.KeyOf(SystemTable.IndexEntries, index.Slot, values.Bytes, id);
        engine.ReplaceMark(entry, exists: added < 0, added < 0 ? null : new(values.Bytes.Length, 0, 0, 0));
        return values.Kind switch
        {
            IndexedKind.Oversized => index with { Oversized = index.Oversized + added },
            IndexedKind.Unreadable => index with { Unreadable = index.Unreadable + added },
            IndexedKind.Outdated => index with { Outdated = index.Outdated + added },
            IndexedKind.Complete when index.Definition.IsUnique => Claim(index, values.Bytes, added),
            _ => index,
        };
    }

    // The count lets a write check uniqueness with one lookup, which a filter usually answers.
    private StoreIndex Claim(StoreIndex index, ReadOnlySpan<byte> values, int added)
    {
        long before = added < 0 && index.Duplicates == 0 ? 1 : CountOf(index, values);
        long after = before + added;
        byte[] claim = SystemRows.KeyOf(SystemTable.IndexClaims, index.Slot, values);
        engine.ReplaceMark(claim, exists: before > 0, after == 0 ? null : new(after, 0, 0, 0));
        if (Math.Min(before, after) != 1)
        {
            return index;
        }

        byte[] duplicate = SystemRows.KeyOf(SystemTable.IndexDuplicates, index.Slot, values);
        engine.ReplaceMark(duplicate, exists: added < 0, added < 0 ? null : default(KeyRevisions));
        return index with { Duplicates = index.Duplicates + added };
    }
}
