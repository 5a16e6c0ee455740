using System.Text.Json.Serialization;

namespace Replication.Geo.State;

/// <summary>A history, and the point at which it branched from the one before.</summary>
internal readonly record struct HistoryEpoch(
    [property: JsonPropertyName("HistoryId")] long HistoryId,
    [property: JsonPropertyName("AfterRevision")] long AfterRevision,
    [property: JsonPropertyName("AfterTimestamp")] HybridTimestamp AfterTimestamp)
{
    /// <summary>Gets the branch time that marks a history which began with only an edge's keys. It follows every real
    /// timestamp. As part of the history, the mark reaches all standbys and backups.</summary>
    public static HybridTimestamp AfterPrefix => new(long.MaxValue - 1);

    /// <summary>Decodes a stored list, which has three numbers for each epoch.</summary>
    public static HistoryEpoch[] FromNumbers(long[] numbers) =>
        [.. numbers.Chunk(3).Select(at => new HistoryEpoch(at[0], at[1], new(at[2])))];
}
