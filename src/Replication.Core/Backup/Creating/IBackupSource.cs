using Replication.Backup.Format;

namespace Replication.Backup.Creating;

/// <summary>A cluster to back up, through a host or a client.</summary>
internal interface IBackupSource
{
    /// <summary>Gets how long the export of a placed group is retried, for example because its replica moved.</summary>
    TimeSpan RetryTime => TimeSpan.Zero;

    Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken cancellationToken);

    /// <summary>Lists the groups in the catalog, linearizably.</summary>
    Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken cancellationToken);

    /// <summary>Does the same, but fails if the caller may not see them all.</summary>
    Task<IReadOnlyList<ListedGroup>> GetWholeCatalogAsync(CancellationToken cancellationToken) =>
        GetCatalogAsync(cancellationToken);

    /// <summary>Streams a group, including every write acknowledged before the call.</summary>
    Task<GroupState> ExportAsync(
        ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken cancellationToken);

    ValueTask ReleaseAsync(string store, long holdId, CancellationToken cancellationToken);
}

/// <summary>A group in the catalog. Each partition is one.</summary>
internal sealed record ListedGroup(string Name, bool IsPlaced)
{
    public bool IsRestoredCopy { get; init; }

    public bool IsStore { get; init; }
}

/// <summary>Asks for the changes after a revision, or for the whole state if the history id is 0.</summary>
internal sealed record ExportRequest(string Group, long HoldId, TimeSpan Hold, long HistoryId, long AfterRevision)
{
    /// <summary>Gets whether it also asks for <see cref="GroupState.Floors"/>.</summary>
    public bool IncludesFloors { get; init; }

    /// <summary>Gets what the previous backup has of a log. The source leaves those records out if it can.</summary>
    public LogExtent? PreviousLog { get; init; }

    /// <summary>Gets whether the caller encrypts the backup, or was told to store plain text.</summary>
    public bool AllowsEncryptedSource { get; init; }

    /// <summary>Gets whether a store's whole state should lack its history.</summary>
    public bool OmitsHistory { get; init; }

    /// <summary>Gets whether it asks only for the kind, history and role of a group, without data.</summary>
    public bool IsStateOnly { get; init; }
}
