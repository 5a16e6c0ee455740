namespace Replication.Kv.EtcdMode;

/// <summary>Keys as etcd names them.</summary>
/// <param name="Key">The first key.</param>
/// <param name="End">The end, excluded. Empty selects only the first key, and one zero byte means no end.</param>
internal readonly record struct EtcdKeys(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> End = default)
{
    public bool IsSingle => End.IsEmpty;

    public bool IsEmpty => !IsSingle && !IsOpen && End.Span.SequenceCompareTo(Key.Span) <= 0;

    public KeyRange Range =>
        IsSingle ? KeyRange.Key(Key) : new() { From = Key, To = IsOpen ? default : IsEmpty ? Key : End };

    private bool IsOpen => End.Span is [0];
}

/// <summary>A request of etcd's KV service, or a part of one.</summary>
internal abstract record EtcdOperation
{
    /// <summary>Gets whether no branch has a put or a delete.</summary>
    public bool IsReadOnly => !Any(0, static (part, _) => part is EtcdPut or EtcdDelete);

    /// <summary>Counts this operation, and the conditions and operations in every branch below it.</summary>
    public virtual int CountParts() => 1;

    /// <summary>Lists this operation and those in every branch below it.</summary>
    public virtual IEnumerable<EtcdOperation> Flatten() => [this];

    /// <summary>Tells whether one of them matches, without allocating.</summary>
    public virtual bool Any<TState>(TState state, Func<EtcdOperation, TState, bool> matches) => matches(this, state);
}

internal sealed record EtcdPut(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value) : EtcdOperation
{
    public const int MaxValueBytes = 3 << 19;

    public long Lease { get; init; }

    public bool ReturnsPrevious { get; init; }

    public bool KeepsValue { get; init; }

    public bool KeepsLease { get; init; }
}

internal sealed record EtcdDelete(EtcdKeys Keys) : EtcdOperation
{
    public bool ReturnsPrevious { get; init; }
}

/// <summary>A read. A number that is 0 has no effect.</summary>
internal sealed record EtcdRange(EtcdKeys Keys) : EtcdOperation
{
    public long Revision { get; init; }

    public long Limit { get; init; }

    public EtcdSortTarget SortBy { get; init; }

    public EtcdSortOrder Order { get; init; }

    public bool KeysOnly { get; init; }

    public bool CountOnly { get; init; }

    /// <summary>Gets whether this node's state is recent enough. The log does not store it.</summary>
    public bool IsSerializable { get; init; }

    /// <summary>Gets how a read that is no part of a transaction may encode its keys; null to return them as items.
    /// The log does not store it.</summary>
    public ItemLayout? Layout { get; init; }

    public RevisionFilter Modified { get; init; }

    public RevisionFilter Created { get; init; }

    public bool HasFilter => Modified != default || Created != default;

    public bool Matches(in KeyValueItem item) =>
        Modified.Allows(item.ModRevision) && Created.Allows(item.CreateRevision);
}

/// <summary>A transaction. Its conditions, and those of nested ones, see the state before any write.</summary>
internal sealed record EtcdTransaction(EtcdCondition[] Conditions, EtcdOperation[] Then, EtcdOperation[] Else)
    : EtcdOperation
{
    public override int CountParts() => 1 + Conditions.Length + CountParts(Then) + CountParts(Else);

    public override IEnumerable<EtcdOperation> Flatten() =>
        Then.Concat(Else).SelectMany(operation => operation.Flatten()).Prepend(this);

    public override bool Any<TState>(TState state, Func<EtcdOperation, TState, bool> matches) =>
        matches(this, state) || AnyIn(Then, state, matches) || AnyIn(Else, state, matches);

    private static int CountParts(EtcdOperation[] branch)
    {
        int count = 0;
        foreach (EtcdOperation operation in branch)
        {
            count += operation.CountParts();
        }

        return count;
    }

    private static bool AnyIn<TState>(EtcdOperation[] branch, TState state, Func<EtcdOperation, TState, bool> matches)
    {
        foreach (EtcdOperation operation in branch)
        {
            if (operation.Any(state, matches))
            {
                return true;
            }
        }

        return false;
    }
}

/// <summary>A comparison that must hold for every key of a range. A range without keys counts as an absent key.
/// </summary>
internal readonly record struct EtcdCondition(
    EtcdKeys Keys, TxnTarget Target, TxnComparison Comparison, long Number, ReadOnlyMemory<byte> Value = default);

/// <summary>Inclusive bounds of a revision; 0 for no bound.</summary>
internal readonly record struct RevisionFilter(long Min, long Max)
{
    public bool Allows(long revision) => revision >= Min && (Max == 0 || revision <= Max);
}

/// <summary>The numbers are etcd's, and part of the log format.</summary>
internal enum EtcdSortTarget
{
    Key = 0,
    ChangeCount = 1,
    CreateRevision = 2,
    ModRevision = 3,
    Value = 4,
}

/// <inheritdoc cref="EtcdSortTarget"/>
internal enum EtcdSortOrder
{
    None = 0,
    Ascending = 1,
    Descending = 2,
}
