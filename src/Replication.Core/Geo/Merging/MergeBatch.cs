using System.Text.Json.Serialization;

namespace Replication.Geo.Merging;

/// <summary>Asks a peer for the keys that changed after a cursor.</summary>
/// <param name="Member">The asking member.</param>
/// <param name="Origin">Its origin. States that came from it are left out.</param>
/// <param name="After">Its cursor.</param>
/// <param name="MaxBytes">The size of the batch, unless one key is larger; 0 asks only for the position.</param>
internal readonly record struct MergePull(
    [property: JsonPropertyName("Member")] long Member,
    [property: JsonPropertyName("Origin")] long Origin,
    [property: JsonPropertyName("After")] MergeCursor After,
    [property: JsonPropertyName("MaxBytes")] int MaxBytes)
{
    /// <summary>Gets the peer's position when the cursor last moved. Needs format 6.</summary>
    [JsonPropertyName("Proof")]
    public MergeProof? Proof { get; init; }
}

/// <summary>The header of a batch of keys, all read from one state of the sender.</summary>
/// <param name="Member">The sender.</param>
/// <param name="Pull">The request. The batch applies only while its origin and cursor are current.</param>
/// <param name="Through">The last sequence number that the batch covers.</param>
/// <param name="End">The sender's position.</param>
/// <param name="Merged">The sender's cursor in the receiver's changes.</param>
/// <param name="IsPaused">Whether the sender has paused the link.</param>
internal sealed record MergeBatch(
    [property: JsonPropertyName("Member")] long Member,
    [property: JsonPropertyName("Pull")] MergePull Pull,
    [property: JsonPropertyName("Through")] long Through,
    [property: JsonPropertyName("End")] MergeCursor End,
    [property: JsonPropertyName("Merged")] MergeCursor Merged,
    [property: JsonPropertyName("IsPaused")] bool IsPaused)
{
    /// <summary>Gets the identity of <see cref="End"/>; null below format 6.</summary>
    [JsonPropertyName("EndProof")]
    public MergeProof? EndProof { get; init; }

    /// <summary>Gets the proof that the sender keeps with <see cref="Merged"/>.</summary>
    [JsonPropertyName("MergedProof")]
    public MergeProof? MergedProof { get; init; }

    /// <summary>Gets whether the sender left changes for the next batch.</summary>
    internal bool HasMore => !IsPaused && Pull.MaxBytes > 0 && Through < End.Sequence;
}

/// <summary>A position in the changes of one origin.</summary>
internal readonly record struct MergeCursor(
    [property: JsonPropertyName("Origin")] long Origin,
    [property: JsonPropertyName("Sequence")] long Sequence)
{
    /// <summary>Gets the sequence number for an origin. Another origin starts over, which resynchronizes.</summary>
    public long In(long origin) => origin == Origin ? Sequence : 0;
}

/// <summary>A sequence number of an origin, and the segment in which it was given out.</summary>
internal readonly record struct MergeProof(
    [property: JsonPropertyName("Sequence")] long Sequence,
    [property: JsonPropertyName("Segment")] long Segment);
