using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Storage.Engine;

namespace Replication.Kv.Indexes;

/// <summary>Decides whether the enforced indexes allow the final state of a client's request.</summary>
/// <remarks>A request may keep or remove a problem that a link or a restore has brought, but may not add one.</remarks>
internal sealed class IndexCheck(IRevisionEngine engine, StoreHead head, IndexRows rows)
{
    /// <summary>Checks changes to distinct keys, which it enumerates more than once. Returns null if they may commit.
    /// </summary>
    public IndexRefusal? Of(IEnumerable<PendingChange> changes)
    {
        foreach (StoreIndex index in head.Indexes)
        {
            if (index.IsEnforced && Check(index, changes) is { } refusal)
            {
                return refusal;
            }
        }

        return null;
    }

    /// <summary>Checks a request that changes one key.</summary>
    public IndexRefusal? Of(in PendingChange change)
    {
        foreach (StoreIndex index in head.Indexes)
        {
            byte[]? claimed = null;
            IndexRefusal? refusal = index.IsEnforced ? CheckPut(index, change, out claimed) : null;
            if (refusal is not null || (claimed is not null && rows.CountOf(index, claimed) > 0))
            {
                return refusal ?? new(StoreError.UniqueViolation, index.Definition.Name);
            }
        }

        return null;
    }

    private IndexRefusal? Check(StoreIndex index, IEnumerable<PendingChange> changes)
    {
        Dictionary<ReadOnlyMemory<byte>, long>? added = null;
        foreach (PendingChange change in changes)
        {
            if (CheckPut(index, change, out byte[]? claimed) is { } refusal)
            {
                return refusal;
            }

            if (claimed is not null)
            {
                added ??= new(KeyBytesComparer.Instance);
                added[claimed] = added.GetValueOrDefault(claimed) + 1;
            }
        }

        if (added is null || !IsViolated(index, added))
        {
            return null;
        }

        // The request may also free values, as a swap does.
        foreach (PendingChange change in changes)
        {
            if (change.Key.Span.StartsWith(index.Definition.PrefixBytes) && FreedBy(index, change) is { } freed
                && added.TryGetValue(freed, out long count))
            {
                added[freed] = count - 1;
            }
        }

        return IsViolated(index, added) ? new(StoreError.UniqueViolation, index.Definition.Name) : null;
    }

    private bool IsViolated(StoreIndex index, Dictionary<ReadOnlyMemory<byte>, long> added) =>
        added.Any(each => each.Value > 0 && each.Value + rows.CountOf(index, each.Key.Span) > 1);

    // Also gets the unique values that the change newly takes.
    private IndexRefusal? CheckPut(StoreIndex index, in PendingChange change, out byte[]? claimed)
    {
        claimed = null;
        IndexDefinition definition = index.Definition;
        if (change.IsDelete || !change.Key.Span.StartsWith(definition.PrefixBytes)
            || !(definition.IsUnique || IndexEncoding.MayBeOversized(definition, change.ValueBytes)))
        {
            return null;
        }

        IndexedValues now = IndexEncoding.Encode(definition, After(change), stackalloc byte[IndexEncoding.MaxBytes]);
        if (!(now.Kind == IndexedKind.Oversized
            || (definition.IsUnique && (now.Kind == IndexedKind.Complete || now.IsUnknown))))
        {
            return null;
        }

        IndexedValues old = IndexEncoding.Encode(definition, Before(change), stackalloc byte[IndexEncoding.MaxBytes]);
        if (old.Bytes.SequenceEqual(now.Bytes) || (old.IsUnknown && now.IsUnknown))
        {
            return null;
        }

        // An unknown value may be a duplicate.
        if (now.Kind != IndexedKind.Complete)
        {
            return new(StoreError.IndexValueTooLarge, definition.Name) { IsUnreadable = now.IsUnknown };
        }

        // A promoted standby or a restored store may have to enforce an index that it has not finished building, or
        // that has unknown values. Correcting those must stay possible.
        claimed = now.Bytes.ToArray();
        return index.Phase == IndexPhase.Building || (index.HasUnknown && !old.IsUnknown)
            ? new(StoreError.IndexNotReady, definition.Name)
            : null;
    }

    private byte[]? FreedBy(StoreIndex index, in PendingChange change)
    {
        IndexDefinition definition = index.Definition;
        IndexedValues old = IndexEncoding.Encode(definition, Before(change), stackalloc byte[IndexEncoding.MaxBytes]);
        IndexedValues now = IndexEncoding.Encode(definition, After(change), stackalloc byte[IndexEncoding.MaxBytes]);
        return old.Kind == IndexedKind.Complete && !old.Bytes.SequenceEqual(now.Bytes) ? old.Bytes.ToArray() : null;
    }

    private ReadOnlySpan<byte> Before(scoped in PendingChange change) =>
        change.Before is { } row ? engine.BorrowValue(row).Span : default;

    private ReadOnlySpan<byte> After(scoped in PendingChange change) => change.IsDelete ? default
        : change.IsAppend ? (byte[])[.. Before(change), .. change.Value.Span] : change.Value.Span;
}
