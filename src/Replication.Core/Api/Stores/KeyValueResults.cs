using Replication.Raft.Primitives;

namespace Replication;

/// <summary>The result of reading one key.</summary>
public readonly record struct KeyValueReadResult
{
    /// <summary>Gets whether the key exists.</summary>
    public bool Found { get; init; }

    /// <summary>Gets the value; empty if the key is absent.</summary>
    public ReadOnlyMemory<byte> Value { get => Found ? OptionalValue.Present(field) : default; init; }

    /// <summary>Gets what identifies the key's last write for <see cref="KeyValueBatch.RequireVersion"/>; zero if the
    /// key is absent.</summary>
    public LogIndex Version { get; init; }

    /// <summary>Gets the level at which the read was served.</summary>
    public ReadLevel Level { get; init; }

    /// <summary>Gets the last Raft entry that the state included.</summary>
    public LogId AppliedId { get; init; }

    /// <summary>Gets the node that responded.</summary>
    public NodeId Node { get; init; }

    /// <summary>Gets the revision that created the key.</summary>
    public long CreateRevision { get; init; }

    /// <summary>Gets the revision of the key's last change.</summary>
    public long ModRevision { get; init; }

    /// <summary>Gets how often the key was written since it was created, starting at 1.</summary>
    public long ChangeCount { get; init; }

    /// <summary>Gets the key's lease; 0 for none.</summary>
    public long LeaseId { get; init; }

    /// <summary>Gets the position of the store that was read.</summary>
    public StorePosition Position { get; init; }

    /// <summary>Gets the revision of <see cref="Position"/>; 0 if the store has no revisions.</summary>
    public long Revision => Position.Revision;

    /// <summary>Gets a token with which a session read sees at least this state.</summary>
    public SessionToken SessionToken => SessionToken.At(Position);

    /// <summary>Gets the staleness bound: the state has every write acknowledged at least this long before the read
    /// began. Null if unknown.</summary>
    public TimeSpan? Staleness { get; init; }

    /// <summary>Gets why a key that a federated source did not find may exist nevertheless; otherwise null.</summary>
    public string? Omission { get; init; }

    /// <summary>Gets whether a gateway served the read. It does not know when the keys of a database expire.</summary>
    internal bool IsFromGateway { get; init; }

    /// <summary>Gets the term of the lease, as in <see cref="KeyValueItem"/>; 0 if it is unknown.</summary>
    internal long LeaseTerm { get; init; }

    /// <inheritdoc cref="KeyValueItem.Table"/>
    internal string? Table { get; init; }

    /// <summary>Gets whether other keys can be read at its position. Behind a gateway, which has no node id, they may
    /// be in other sources or partitions.</summary>
    internal bool SharesPosition => Node != default && Revision > 0;

    /// <summary>Throws if the key may exist although it was not found, for callers that cannot report that.</summary>
    internal void ThrowIfOmitted()
    {
        if (!Found && Omission is not null)
        {
            throw new ReplicationException(
                $"The key may exist, but its source omits keys: {Omission}. To accept that, read it with the store's "
                + "GetAsync, whose result has the Omission.");
        }
    }
}

/// <summary>The result of a put, delete, compare-and-set, append or batch.</summary>
public readonly record struct KeyValueWriteResult
{
    /// <summary>Gets the outcome.</summary>
    public WriteOutcome Outcome { get; init; }

    /// <summary>Gets why it was rejected.</summary>
    public RejectReason Reason { get; init; }

    /// <summary>Gets more about a failure, such as a refused connection or a silent standby; or null.</summary>
    public string? Detail => (Operations as NoResults<KeyValueOperationResult>)?.Detail;

    /// <summary>Gets the leader that the responding node knows; <c>NodeId.None</c> if it knows none.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the write's entry in the Raft log. For an indeterminate write, it is the entry that may commit, or
    /// zero if unknown.</summary>
    /// <remarks>Concurrent puts of different keys may share an entry, unless they have request ids.</remarks>
    public LogId Id { get; init; }

    /// <summary>Gets how many voters with data had flushed a committed write when it was acknowledged; 0 if the
    /// responding node was no longer the leader.</summary>
    public int DataCopies { get; init; }

    /// <summary>Gets the result of each operation of a batch, in order; empty unless committed.</summary>
    public IReadOnlyList<KeyValueOperationResult> Operations { get; init; }

    /// <summary>Gets the index in the batch of the first operation or condition that failed; -1 if none did.</summary>
    public int FailedAt { get; init; }

    /// <summary>Gets why the outcome is ConditionFailed; otherwise <see cref="KeyValueFailure.None"/>.</summary>
    public KeyValueFailure Failure { get; init; }

    /// <summary>Gets the position of the store after the write, if it committed or its condition failed.</summary>
    public StorePosition Position { get; init; }

    /// <summary>Gets the revision of <see cref="Position"/>; 0 if the store has no revisions.</summary>
    public long Revision => Position.Revision;

    /// <summary>Gets a token with which a session read sees at least this state.</summary>
    public SessionToken SessionToken => SessionToken.At(Position);

    /// <summary>Gets the node that responded.</summary>
    public NodeId Node { get; init; }

    /// <inheritdoc cref="TransactionResult.Durability"/>
    public WriteDurability Durability { get; init; }
}

/// <summary>Why a committed batch changed nothing.</summary>
public enum KeyValueFailure
{
    /// <summary>The batch took effect, or was not committed.</summary>
    None = 0,

    /// <summary>A condition of the batch did not hold.</summary>
    Condition = 1,

    /// <summary>An append would have made a value larger than <see cref="KeyValueLimits.ValueBytesMax"/>.</summary>
    ValueTooLarge = 2,

    /// <summary>The gets of the batch would have returned more than 3 MiB.</summary>
    ResultTooLarge = 3,
}

/// <summary>What one operation of a batch saw or did.</summary>
public readonly record struct KeyValueOperationResult
{
    /// <summary>Gets whether the key of a get or delete existed.</summary>
    public bool Found { get; init; }

    /// <summary>Gets the value that a get saw; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Value { get => Found ? OptionalValue.Present(field) : default; init; }

    /// <summary>Gets the version that a get saw; zero otherwise.</summary>
    public LogIndex Version { get; init; }
}
