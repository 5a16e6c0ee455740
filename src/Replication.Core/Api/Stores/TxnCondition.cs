namespace Replication;

/// <summary>A condition of a transaction. For an absent key all numbers are 0, and no value comparison holds.</summary>
public sealed class TxnCondition
{
    internal TxnCondition(TxnTarget target, StoreBytes key, TxnComparison comparison, long number, StoreBytes bytes) =>
        (Target, Key, Comparison, Number, Bytes) = (target, key.Memory, comparison, number, bytes.Memory);

    /// <summary>Gets what is compared.</summary>
    public TxnTarget Target { get; }

    /// <summary>Gets the key.</summary>
    public ReadOnlyMemory<byte> Key { get; }

    /// <summary>Gets how the key's field must compare with the operand.</summary>
    public TxnComparison Comparison { get; }

    /// <summary>Gets the operand of a numeric comparison.</summary>
    public long Number { get; }

    /// <summary>Gets the operand of a value comparison.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>Gets the store or partition of the lock whose guard this is; null for other conditions.</summary>
    internal string? LockStore { get; init; }

    /// <summary>Requires that a key exists.</summary>
    public static TxnCondition Exists(StoreBytes key) => CreateRevision(key, TxnComparison.Greater, 0);

    /// <summary>Requires that a key does not exist.</summary>
    public static TxnCondition Absent(StoreBytes key) => CreateRevision(key, TxnComparison.Equal, 0);

    /// <summary>Compares a key's value, as unsigned bytes.</summary>
    public static TxnCondition Value(StoreBytes key, TxnComparison comparison, StoreBytes value) =>
        new(TxnTarget.Value, key, comparison, 0, value);

    /// <summary>Compares the revision of a key's last change.</summary>
    public static TxnCondition ModRevision(StoreBytes key, TxnComparison comparison, long revision) =>
        new(TxnTarget.ModRevision, key, comparison, revision, default);

    /// <summary>Compares the revision that created a key.</summary>
    public static TxnCondition CreateRevision(StoreBytes key, TxnComparison comparison, long revision) =>
        new(TxnTarget.CreateRevision, key, comparison, revision, default);

    /// <summary>Compares how often a key was written since it was created.</summary>
    public static TxnCondition ChangeCount(StoreBytes key, TxnComparison comparison, long count) =>
        new(TxnTarget.ChangeCount, key, comparison, count, default);

    /// <summary>Compares the id of a key's lease.</summary>
    public static TxnCondition Lease(StoreBytes key, TxnComparison comparison, long leaseId) =>
        new(TxnTarget.Lease, key, comparison, leaseId, default);
}

/// <summary>The field that a condition compares. The numbers are part of the log format.</summary>
public enum TxnTarget
{
    /// <summary>The value.</summary>
    Value = 0,

    /// <summary>The revision of the last change.</summary>
    ModRevision = 1,

    /// <summary>The revision that created the key.</summary>
    CreateRevision = 2,

    /// <summary>The number of writes since the key was created.</summary>
    ChangeCount = 3,

    /// <summary>The lease id.</summary>
    Lease = 4,
}

/// <summary>How a field must compare with an operand. The numbers are part of the log format.</summary>
public enum TxnComparison
{
    /// <summary>The field equals the operand.</summary>
    Equal = 0,

    /// <summary>The field differs from the operand.</summary>
    NotEqual = 1,

    /// <summary>The field is less than the operand.</summary>
    Less = 2,

    /// <summary>The field is greater than the operand.</summary>
    Greater = 3,
}
