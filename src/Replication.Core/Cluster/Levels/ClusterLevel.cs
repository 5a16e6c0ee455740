namespace Replication.Cluster.Levels;

/// <summary>What a cluster may store and send. Each level includes those below it, and a cluster's level never falls.
/// The numbers are stored. <c>FormatLevels</c> has the versions that each level allows.</summary>
internal enum ClusterLevel : byte
{
    /// <summary>The catalog has no record yet.</summary>
    None = 0,

    /// <summary>Release 0.4 stored this level with the record. No node agrees to it any more.</summary>
    Record = 4,

    /// <summary>Release 0.5: histories have an identity.</summary>
    Standby = 5,

    /// <summary>Release 0.6: entries apply with safer defaults.</summary>
    Guarded = 6,
}
