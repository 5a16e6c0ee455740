namespace Replication;

/// <summary>The options of an export.</summary>
public sealed class ExportOptions
{
    /// <summary>Gets or sets the keys to export; all by default. Stores only.</summary>
    public KeyRange Range { get; set; }

    /// <summary>Gets or sets whether expiry is left out, which a standby or a gateway cannot report. Stores only.
    /// </summary>
    public bool IgnoreExpiry { get; set; }

    /// <summary>Gets or sets whether the export may lack what a policy or a gateway's source hides or masks. Otherwise
    /// it fails. Stores only.</summary>
    public bool AllowFiltered { get; set; }

    /// <summary>Gets or sets the first position to export; null for the oldest record. Logs only.</summary>
    public long? FromPosition { get; set; }

    /// <summary>Gets or sets the read level, which selects the revision of a store or the end of a log.</summary>
    public ReadConsistency Consistency { get; set; }

    /// <summary>Gets or sets what receives the number of records written so far.</summary>
    public IProgress<long>? Progress { get; set; }

    internal TimeProvider Time { get; set; } = TimeProvider.System;
}

/// <summary>What an export wrote.</summary>
/// <param name="Records">The number of keys or log records.</param>
/// <param name="Revision">The revision of the store; 0 for a log or a partitioned store.</param>
/// <param name="LastPosition">The position of the last log record; 0 if there is none, or for a partitioned log.
/// </param>
public readonly record struct ExportResult(long Records, long Revision, long LastPosition)
{
    /// <summary>Gets whether the export may lack keys or fields, as <see cref="ExportOptions.AllowFiltered"/> permits.
    /// </summary>
    public bool IsFiltered { get; init; }
}
