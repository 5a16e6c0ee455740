using System.Text.Json.Serialization;
using Replication.Geo.Merging;

namespace Replication.Geo.State;

/// <summary>How far a group has copied its source. Its cursor is its own revision and <paramref name="Closed"/>.
/// </summary>
/// <param name="Stamp">Identifies the last batch. Each batch names the stamp that it follows, so it applies once and
/// in order, whichever leaders sent it.</param>
/// <param name="Closed">The source's timestamp through which every change is here.</param>
/// <param name="IsSeeded">Whether the group holds a whole state.</param>
/// <param name="Seed">The snapshot that it is staging; null if none.</param>
internal sealed record CopyProgress(
    [property: JsonPropertyName("Stamp")] long Stamp,
    [property: JsonPropertyName("Closed")] long Closed,
    [property: JsonPropertyName("IsSeeded")] bool IsSeeded,
    [property: JsonPropertyName("Seed")] SeedProgress? Seed = null)
{
    public static CopyProgress None { get; } = new(0, 0, false);

    [JsonPropertyName("Merge")]
    public MergeProgress? Merge { get; init; }
}
