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
            if (index.IsEnforced && Check(index, changes) is not StoreError.None and var error)
            {
                return new(error, index.Definition.Name);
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
            StoreError error = index.IsEnforced ? CheckPut(index, change, out claimed) : StoreError.None;
            if (error != StoreError.None || (claimed is not null && rows.CountOf(index, claimed) > 0))
            {
                return new(error == StoreError.None ? StoreError.UniqueViolation : error, index.Definition.Name);
            }
        }

        return null;
    }

    private StoreError Check(StoreIndex index, IEnumerable<PendingChange> changes)
    {
        Dictionary<ReadOnlyMemory<byte>, long>? added = null;
        foreach (PendingChange change in changes)
        {
            if (CheckPut(index, change, out byte[]? claimed) is not StoreError.None and var error)
            {
                return error;
            }

            if (claimed is not null)
            {
                added ??= new(KeyBytesComparer.Instance);
                added[claimed] = added.GetValueOrDefault(claimed) + 1;
            }
        }

        if (added is null || !IsViolated(index, added))
        {
            return StoreError.None;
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

        return IsViolated(index, added) ? StoreError.UniqueViolation : StoreError.None;
    }

    private bool IsViolated(StoreIndex index, Dictionary<ReadOnlyMemory<byte>, long> added) =>
        added.Any(each => each.Value > 0 && each.Value + rows.CountOf(index, each.Key.Span) > 1);

    // Also gets the unique values that the change newly takes.
    private StoreError CheckPut(StoreIndex index, in PendingChange change, out byte[]? claimed)
    {
        claimed = null;
        IndexDefinition definition = index.Definition;
        if (change.IsDelete || !change.Key.Span.StartsWith(definition.PrefixBytes)
            || !(definition.IsUnique || IndexEncoding.MayBeOversized(definition, change.ValueBytes)))
        {
            return StoreError.None;
        }

        IndexedValues now = IndexEncoding.Encode(definition, After(change), stackalloc byte[IndexEncoding.MaxBytes]);
        if (!(now.Kind == IndexedKind.Oversized || (now.Kind == IndexedKind.Complete && definition.IsUnique))
            || IndexEncoding.Encode(definition, Before(change), stackalloc byte[IndexEncoding.MaxBytes]).Bytes
                .SequenceEqual(now.Bytes))
        {
            return StoreError.None;
        }

        if (now.Kind == IndexedKind.Oversized)
        {
            return StoreError.IndexValueTooLarge;
        }

        // A promoted standby or a restored store may have to enforce an index that it has not finished building.
        claimed = now.Bytes.ToArray();
        return index.Phase == IndexPhase.Building ? StoreError.IndexNotReady : StoreError.None;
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
