using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text.Json.Serialization;

namespace Replication.Geo.State;

/// <summary>The identity of the history that a group had when it was deleted. It proves which copies the deletion
/// concerns, and that they have no write that the primary had lost.</summary>
/// <param name="Ids">Its last history ids.</param>
/// <param name="Segments">Its last segments. The leader may write in the final one until the deletion commits.</param>
internal sealed record DeletedHistory(long[] Ids, HistorySegment[] Segments)
{
    public const int MaxIds = 16;
    public const int MaxSegments = 256;

    // All partitions of a store are deleted in one entry.
    private const int MaxSegmentsOfStore = 8192;

    // Real segments have positive ids, so no copy has this one.
    private const long End = -2;

    [JsonIgnore]
    public bool IsWellFormed => this is { Ids.Length: > 0 and <= MaxIds, Segments.Length: > 0 and <= MaxSegments };

    /// <param name="replica">The position of a replica, with all segments of its history.</param>
    /// <param name="isLeader">Whether it leads. Any other replica vouches only for the revisions that it has.</param>
    /// <param name="partitions">How many groups its store has.</param>
    public static DeletedHistory Of(LinkPosition replica, bool isLeader, int partitions)
    {
        HistorySegment[] segments = !isLeader ? HistorySegments.Begin(replica.Segments ?? [], End, replica.Revision)
            : replica.Segments is null or [] ? HistorySegments.Anonymous
            : replica.Segments;
        int count = Math.Clamp(MaxSegmentsOfStore / partitions, 1, MaxSegments);
        return new(
            [.. replica.Epochs.Select(epoch => epoch.HistoryId).TakeLast(Math.Min(count, MaxIds))],
            [.. segments.TakeLast(count)]);
    }

    /// <summary>Gets the number by which a standby asks for the deletions of a group's history.</summary>
    public static long KeyOf(string group, long historyId) =>
        unchecked((long)XxHash3.HashToUInt64(MemoryMarshal.AsBytes(group.AsSpan()), historyId));

    /// <summary>Gets the last revision of a copy that this history is proved to include; null if the copy is of
    /// another history, such as that of an earlier or later store of the same name.</summary>
    public long? CutOf(LinkPosition copy)
    {
        if (!Ids.Contains(copy.Point.HistoryId))
        {
            return null;
        }

        if (copy.SegmentId >= 0 && HistorySegments.IdAt(Segments, copy.Revision) == copy.SegmentId)
        {
            return copy.Revision;
        }

        long cut = HistorySegments.CommonThrough(
            copy.Segments ?? HistorySegments.Anonymous, Segments, copy.Revision, sourceWroteAfter: 0);
        return cut < copy.Revision ? cut : 0;
    }
}
