namespace Replication.Cluster.Levels;

/// <summary>What a cluster may store and send. Each level includes those below it, and a cluster's level never falls.
/// The numbers are stored. <c>FormatLevels</c> has the versions that each level allows.</summary>
internal enum ClusterLevel : byte
{
    /// <summary>The catalog records no level, so each group negotiates its own format.</summary>
    None = 0,

    /// <summary>Release 0.1.</summary>
    First = 1,

    /// <summary>Release 0.2: revisions, links and the catalog.</summary>
    Revisions = 2,

    /// <summary>Release 0.3: placement, event streams and etcd mode.</summary>
    Placement = 3,

    /// <summary>Release 0.4: the catalog records the nodes, the level and every group.</summary>
    Record = 4,

    /// <summary>Release 0.5: histories have an identity.</summary>
    Standby = 5,

    /// <summary>Release 0.6: entries apply with safer defaults.</summary>
    Guarded = 6,
}
