namespace Replication.Kv.Watching;

/// <summary>Which pass over the history serves a watch.</summary>
internal enum WatchPhase
{
    /// <summary>None, because the watch has failed or was closed.</summary>
    Ended,

    /// <summary>The pass over new revisions. The watch shares its position.</summary>
    Live,

    /// <summary>The pass over older revisions.</summary>
    Behind,

    /// <summary>None, until its consumer makes room in its queue.</summary>
    Full,
}
