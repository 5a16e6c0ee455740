namespace Replication.Cluster.Levels;

/// <summary>The format versions of a store's or log's commands and state.</summary>
internal static class GroupFormat
{
    public const byte First = 1;
    public const byte Revisions = 2;
    public const byte Links = 3;

    /// <summary>The format of release 0.3.</summary>
    public const byte Upgraded = 4;

    /// <summary>The format of release 0.4.</summary>
    public const byte Recorded = 5;

    /// <summary>The format of release 0.5, whose history has segments. No group serves in an older one.
    /// </summary>
    public const byte Segmented = 6;

    /// <summary>The format of release 0.6.</summary>
    public const byte Guarded = 7;
}
