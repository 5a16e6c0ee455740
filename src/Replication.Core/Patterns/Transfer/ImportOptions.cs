namespace Replication;

/// <summary>The options of an import.</summary>
public sealed class ImportOptions
{
    /// <summary>Gets or sets the field of each JSON object that holds the key, in any letter case. The value is then
    /// the whole object, or <see cref="ValueField"/>. Null for the format of an export. For a partitioned log it
    /// holds the partition key; other logs have no keys.</summary>
    public string? KeyField { get; set; }

    /// <summary>Gets or sets the field that holds the value, or "." for the whole object.</summary>
    public string? ValueField { get; set; }

    /// <summary>Gets or sets the field with the array of records, if one JSON object wraps them, or "." if that object
    /// maps keys to values. Null detects both.</summary>
    public string? RecordsField { get; set; }

    /// <summary>Gets or sets text to put before every key. Stores only.</summary>
    public string? KeyPrefix { get; set; }

    /// <summary>Gets or sets whether a key may occur more than once. Its last value wins. Stores only.</summary>
    public bool AllowDuplicates { get; set; }

    /// <summary>Gets or sets whether an export that was made with <see cref="ExportOptions.AllowFiltered"/> is imported
    /// although it may lack keys and masked fields. Otherwise nothing is written. Stores only.</summary>
    public bool AllowFiltered { get; set; }

    /// <summary>Gets or sets whether all keys are imported as permanent, even expired ones. Stores only.</summary>
    public bool IgnoreExpiry { get; set; }

    /// <summary>Gets or sets the position from which the log is searched for an earlier run of this import. Null
    /// searches the whole log, and the next free position starts a new import. Logs only.</summary>
    public long? SearchFrom { get; set; }

    /// <summary>Gets or sets the position after which a partitioned log is searched for an earlier run of this import.
    /// Null searches the whole log, and its end starts a new import.</summary>
    public PartitionedPosition? SearchAfter { get; set; }

    /// <summary>Gets or sets the partition key of the records that have none. Partitioned logs only.</summary>
    public string? PartitionKey { get; set; }

    /// <summary>Gets or sets whether the input is only checked.</summary>
    public bool DryRun { get; set; }

    /// <summary>Gets or sets whether a divergence report is imported although that cannot be proved safe: it is
    /// incomplete or from release 0.4, or the target has another history or has compacted it. A key that the target
    /// is known to have changed is still never overwritten. Reports only.</summary>
    public bool AllowUnproven { get; set; }

    /// <summary>Gets or sets what receives each revision of a divergence report that is not imported, in order and one
    /// call at a time. It does not receive those that an earlier run has imported. Without it, the import throws at
    /// its end if an item needs a decision. Reports only.</summary>
    public Action<SkippedRevision>? OnSkipped { get; set; }

    /// <summary>Gets or sets what opens a log of the target's cluster by name, so that outbox events which it already
    /// has are not imported. Without it, a store's report with events needs <see cref="AllowUnproven"/>.</summary>
    public Func<string, IReplicatedLog>? OpenOutbox { get; set; }

    /// <summary>Gets or sets what opens a store of the target's cluster by name, so that the import of a log's report
    /// finds the outbox events whose writes survived without them. Without it, no outbox event is appended.</summary>
    public Func<string, IKeyValueStore>? OpenStore { get; set; }

    /// <summary>Gets or sets what receives the counts so far after each batch, one call at a time.</summary>
    public IProgress<ImportResult>? Progress { get; set; }

    internal ImportOptions ReportingTo(IProgress<ImportResult> progress)
    {
        var copy = (ImportOptions)MemberwiseClone();
        copy.Progress = progress;
        return copy;
    }

    internal void RefusePartitionedLogOptions()
    {
        if (SearchAfter is not null || PartitionKey is not null)
        {
            throw new ArgumentException(
                "ImportOptions.SearchAfter and ImportOptions.PartitionKey apply only to a partitioned log.");
        }
    }
}

/// <summary>The counts of an import.</summary>
/// <param name="Records">The records read from the input.</param>
/// <param name="Imported">The records written.</param>
/// <param name="Skipped">The keys that had expired, or the log records that an earlier run had appended. For a
/// divergence report, whose records are its changes, all that this run does not write.</param>
public readonly record struct ImportResult(long Records, long Imported, long Skipped)
{
    /// <summary>Gets how many of the skipped changes of a divergence report need a decision; see
    /// <see cref="SkippedRevision.IsUnresolved"/>.</summary>
    public long Unresolved { get; init; }
}
