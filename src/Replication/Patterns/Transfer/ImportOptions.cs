using Replication.Partitioning;

namespace Replication.Transfer;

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
/// <param name="Skipped">The keys that had expired, or the log records that an earlier run had appended.</param>
public readonly record struct ImportResult(long Records, long Imported, long Skipped);
