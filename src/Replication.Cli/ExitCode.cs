namespace Replication.Cli;

/// <summary>What the process says to whoever started it.</summary>
internal enum ExitCode
{
    /// <summary>Stopped because it was asked to; everything acknowledged is on disk.</summary>
    Stopped = 0,

    /// <summary>An error that none of the other codes names.</summary>
    Unexpected = 1,

    /// <summary>A command, an option or a setting is missing, unknown or out of bounds.</summary>
    BadSetting = 2,

    /// <summary>The data directory is not initialized, in use, or of another node or cluster.</summary>
    BadDirectory = 3,

    /// <summary>A certificate, key or authority file can't be read or doesn't fit.</summary>
    BadCertificate = 4,

    /// <summary>The listen address can't be bound, for example because the port is taken.</summary>
    BadAddress = 5,

    /// <summary>A file in the data directory holds something else than what was written durably.</summary>
    Corrupted = 6,

    /// <summary>A disk error stopped the node.</summary>
    StorageFailed = 7,

    /// <summary>Asked to stop, but not done within the time that a stop may take.</summary>
    StopTimedOut = 8,

    /// <summary>The cluster could not be asked, refused, or did not change its members in time.</summary>
    NotDone = 9,

    /// <summary>A crash left a torn tail or half-written files, and no damage.</summary>
    LeftByCrash = 10,

    /// <summary>The key or lease does not exist, or the log record was trimmed.</summary>
    KeyNotFound = 11,

    /// <summary>A write was not confirmed, and may still take effect.</summary>
    Indeterminate = 12,

    /// <summary>A condition of a transaction did not hold, or a lock was not acquired in time.</summary>
    ConditionFailed = 13,

    /// <summary>A lock, a leadership, a tentative write or the position of <c>--after</c> was lost, or a salvage may
    /// have lost data.</summary>
    Lost = 14,

    /// <summary>The revision or timestamp is no longer retained.</summary>
    Compacted = 15,

    /// <summary>The doctor has findings, a standby differs from its primary, or a purge left copies.</summary>
    ProblemsFound = 16,

    /// <summary>The doctor or a comparison found nothing, but could not make every check.</summary>
    CheckIncomplete = 17,
}
