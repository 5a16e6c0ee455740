namespace Replication.Cluster.Levels;

/// <summary>What depends on a group's format or the cluster's level. <see cref="FormatLevels"/> says which.
/// </summary>
internal enum Feature
{
    Deadlines,
    KeyStamps,
    EtcdMode,
    EventStreams,
    LeaseOwners,

    /// <summary>Leases keep their remaining time through elections, failovers, recoveries and backups.</summary>
    LeaseBalances,

    /// <summary>A group remembers the epochs of other histories, and an operator can choose the next one.</summary>
    ChosenEpochs,

    /// <summary>A hold can last longer than a day, and the holds of finished scans make room for others.</summary>
    LongHolds,

    /// <summary>Trimming the history keeps its newest record.</summary>
    NewestRecordKept,

    /// <summary>Link messages 2: updates of links, lag limits and the handover of leases.</summary>
    ExtendedLinks,

    StampedWrites,
    ImportedBatches,
    ConsumerStarts,

    /// <summary>A range delete in etcd mode does not count against the limits of an entry.</summary>
    LargeDeletes,

    /// <summary>A store that has only locks, seed marks and cache entries can become a standby.</summary>
    DisposableKeys,

    /// <summary>The catalog keeps a standby record, and groups follow it.</summary>
    StandbyClusters,

    Indexes,

    /// <summary>A log's large records lie beside the write-ahead log, in files that its segments adopt.</summary>
    PayloadFiles,

    /// <summary>Retention waits for consumers and standbys by default, and members report a low disk.</summary>
    WaitingRetention,

    /// <summary>Downtime counts toward a key's own time to live.</summary>
    Downtime,

    /// <summary>A term of an active-active link writes under an origin of its own, unless no write can be lost.
    /// </summary>
    TermOrigins,

    /// <summary>Index definitions of version 2, which read items as the application does.</summary>
    IndexRules,

    /// <summary>A store skips the revisions that lost writes may have had.</summary>
    RevisionSkips,

    /// <summary>A deletion records the group's history, and the catalog can rename a deleted store's copy.</summary>
    KeptCopies,

    /// <summary>In a copy, and once a store begins another epoch, a key's version follows from its revision.</summary>
    RevisionVersions,

    /// <summary>An entry has every replica erase deleted data from its files.</summary>
    Purges,

    /// <summary>The token of an etcd login expires by default. Release 0.5 would end its streams then.</summary>
    ExpiringLogins,
}
