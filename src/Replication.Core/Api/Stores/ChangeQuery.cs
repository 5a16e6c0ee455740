namespace Replication;

/// <summary>Selects changes for the change feed or a watch.</summary>
/// <param name="Range">The keys.</param>
public sealed record ChangeQuery(KeyRange Range)
{
    /// <summary>Gets the first revision to deliver, at most one past the current revision. The default, 0, starts
    /// after the current revision as a linearizable read sees it.</summary>
    public long FromRevision { get; init; }

    /// <summary>Gets the history of the revision before <see cref="FromRevision"/>, so that a position in an abandoned
    /// history fails; 0 for the current history.</summary>
    public long HistoryId { get; init; }

    /// <summary>Gets whether changes include the previous value.</summary>
    public bool IncludePrevious { get; init; }

    /// <summary>Gets the bytes of history after which a batch ends with the current revision: 1 to 3 MiB. The default
    /// is 256 KiB. A watch counts only the changes that it delivers.</summary>
    public int MaxBytes { get; init; } = 256 << 10;

    /// <summary>Gets how often a watch without changes reports its position, from 10 ms to 1 day. By default it does
    /// not.</summary>
    public TimeSpan? ProgressInterval { get; init; }

    /// <summary>Gets whether a watch throws QuorumUnavailableException once its node has had no leader for about two
    /// seconds. By default it waits.</summary>
    public bool RequireLeader { get; init; }

    /// <summary>Gets the timestamp of the position that the query follows; 0 if unknown. It exposes a revision that a
    /// lost majority committed in place of one that the recovered node kept.</summary>
    internal HybridTimestamp AfterTimestamp { get; init; }

    /// <summary>Gets the query for the changes after the position of a read, a write or a batch.</summary>
    public ChangeQuery ContinueAfter(StorePosition position) => this with
    {
        FromRevision = position.Revision + 1,
        HistoryId = position.HistoryId,
        AfterTimestamp = position.Timestamp,
    };

    internal static ChangeQuery Validated(ChangeQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        query.Range.Validate();
        string? problem = query switch
        {
            { FromRevision: < 0 } => $"FromRevision is {query.FromRevision}; it must be at least 0.",
            { HistoryId: < 0 } => $"HistoryId is {query.HistoryId}; it must be 0 or that of a position.",
            { MaxBytes: < 1 or > KeyValuePage.MaxBytes } =>
                $"MaxBytes is {query.MaxBytes}; it must be from 1 to {KeyValuePage.MaxBytes}.",
            { ProgressInterval: { TotalMilliseconds: < 10 } or { TotalDays: > 1 } } =>
                $"ProgressInterval is {query.ProgressInterval}; it must be from 10 ms to 1 day.",
            _ => null,
        };
        return problem is null ? query : throw new ArgumentOutOfRangeException(nameof(query), problem);
    }
}
