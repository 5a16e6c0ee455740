using System.Collections.ObjectModel;
using System.Text.Json.Serialization;

namespace Replication.Geo;

/// <summary>The writes that a former primary committed and its successor never received.</summary>
/// <param name="Id">The report's number in its cluster.</param>
/// <param name="Link">The link over which the cluster failed back.</param>
/// <param name="FirstRevision">The first lost revision or log position.</param>
/// <param name="LastRevision">The last one.</param>
/// <param name="Changes">How many changes the report lists.</param>
/// <param name="IsComplete">Whether it lists every change. If the history had been compacted, it lists only the final
/// state of each affected key.</param>
public sealed record DivergenceReport(
    long Id, string Link, long FirstRevision, long LastRevision, long Changes, bool IsComplete)
{
    /// <summary>Gets the id of the history in which the revision before <see cref="FirstRevision"/> lies. It is 0 if
    /// unknown, as in a report of release 0.4 or of data that the new primary never shared.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long HistoryId { get; init; }
}

/// <summary>A change in a <see cref="DivergenceReport"/>.</summary>
/// <param name="Revision">Its revision or log position; 0 for a delete in an incomplete report.</param>
/// <param name="Timestamp">Its log time; 0 if unknown.</param>
/// <param name="Key">The key; empty for a log.</param>
/// <param name="Value">The value or record.</param>
/// <param name="IsDelete">Whether the key was deleted.</param>
public readonly record struct DivergentChange(
    long Revision, HybridTimestamp Timestamp, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, bool IsDelete)
{
    /// <summary>Gets the headers of a log record; empty if it has none.</summary>
    public IReadOnlyDictionary<string, string> Headers
    {
        get => field ?? ReadOnlyDictionary<string, string>.Empty;
        init => field = value is { Count: > 0 } ? value : null;
    }

    /// <summary>Gets when the key expires: its deadline, or the end of its time to live without keep-alives. Null if
    /// it is permanent or <see cref="IsLeased"/>.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }

    /// <summary>Gets the key's lease; 0 for none. A key with its own expiry has one too.</summary>
    public long LeaseId { get; init; }

    /// <summary>Gets whether the key belongs to a lease whose end is unknown, as that of every shared lease is.
    /// </summary>
    public bool IsLeased => LeaseId != 0 && ExpiresAt is null;
}
