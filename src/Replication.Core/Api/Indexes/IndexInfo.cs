namespace Replication;

/// <summary>The state of an index in one store or partition.</summary>
/// <param name="Definition">The index.</param>
/// <param name="State">Its state.</param>
public sealed record IndexInfo(IndexDefinition Definition, IndexState State)
{
    /// <summary>Gets whether the store refuses writes that would add a duplicate or a value that is too large. That
    /// begins when the index is first ready, and never ends.</summary>
    public bool IsEnforced { get; init; }

    /// <summary>Gets how many keys its build has read.</summary>
    public long ScannedKeys { get; init; }

    /// <summary>Gets how many values of a unique index belong to several items.</summary>
    public long DuplicateValues { get; init; }

    /// <summary>Gets how many items have values that are too large to index.</summary>
    public long OversizedItems { get; init; }

    /// <summary>Gets how many items are not JSON objects, or have a member whose value it cannot tell.</summary>
    public long UnreadableItems { get; init; }

    /// <summary>Gets how many items lack an upgrade that it needs.</summary>
    public long OutdatedItems { get; init; }

    internal bool OnlyAwaitsUpgrade => OutdatedItems > 0 && DuplicateValues + OversizedItems + UnreadableItems == 0;

    internal bool HasProblems =>
        State == IndexState.Invalid || DuplicateValues + OversizedItems + UnreadableItems + OutdatedItems > 0;
}

/// <summary>The state of an index. The numbers are part of the wire format.</summary>
public enum IndexState
{
    /// <summary>It does not cover all items yet, so lookups wait or fail.</summary>
    Building = 0,

    /// <summary>It covers all items.</summary>
    Ready = 1,

    /// <summary>It has duplicates or items that it cannot index, which <see cref="IndexQuery.ProblemsOnly"/> lists. It
    /// becomes ready once they are changed or deleted. Lookups work only if it is enforced and has just duplicates.
    /// </summary>
    Invalid = 2,
}

/// <summary>The indexes of a store or partition.</summary>
/// <param name="Indexes">The indexes, oldest first.</param>
public sealed record IndexListing(IReadOnlyList<IndexInfo> Indexes)
{
    /// <summary>Gets the level at which they were read.</summary>
    public ReadLevel Level { get; init; }

    /// <summary>Gets the position of the store. A store that includes it enforces the indexes that are enforced here,
    /// unless they were dropped.</summary>
    public StorePosition Position { get; init; }

    internal IndexInfo? Find(IndexDefinition? index) => Indexes.FirstOrDefault(each => each.Definition.Equals(index));
}
