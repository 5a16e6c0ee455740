namespace Harness.Snapshots;

/// <summary>How far a node is with a snapshot that it takes.</summary>
internal enum SnapshotStage
{
    /// <summary>It takes none, or has installed it.</summary>
    None,

    /// <summary>It has bytes of one, and not yet all of them checked.</summary>
    Transfer,

    /// <summary>It has all of it, and its state and log still need the file.</summary>
    Installation,
}
