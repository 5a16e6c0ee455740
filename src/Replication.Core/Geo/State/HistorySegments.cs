using System.Text.Json.Serialization;

namespace Replication.Geo.State;

/// <summary>The positions that one leader wrote in one term: those after <paramref name="After"/>, up to the next
/// segment.</summary>
/// <param name="Id">A random number; 0 for positions that were written without an identity.</param>
/// <param name="After">The last position before it.</param>
internal readonly record struct HistorySegment(
    [property: JsonPropertyName("Id")] long Id, [property: JsonPropertyName("After")] long After);

/// <summary>The identity of a history: its segments, oldest first.</summary>
/// <remarks>A leader never rewrites its log, so two histories that have a position in the same segment are equal up to
/// it. A cluster whose disks went back elects a leader before it writes again, and so starts another segment.
/// </remarks>
internal static class HistorySegments
{
    /// <summary>The most segments that a history keeps. Nothing can be proved about older positions.</summary>
    public const int Max = 512;

    private const long Forgotten = -1;

    /// <summary>Gets the segments of a history that was written without an identity.</summary>
    public static HistorySegment[] Anonymous { get; } = [new(0, 0)];

    /// <summary>Makes an id from a number that is unique, but not yet spread.</summary>
    public static long IdOf(long first, long second)
    {
        ulong bits = unchecked(((ulong)first * 0x9E3779B97F4A7C15) + (ulong)second);
        bits = unchecked((bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9);
        return (long)((bits ^ (bits >> 27)) >> 1) | 1;
    }

    /// <summary>Starts a segment after a position. It replaces those that have nothing up to there.</summary>
    public static HistorySegment[] Begin(HistorySegment[]? segments, long id, long after) =>
        Continue(segments is null or [] ? Anonymous : segments, [new(id, after)]);

    /// <summary>Adds the segments of the positions that a copy has just received.</summary>
    public static HistorySegment[] Continue(HistorySegment[] own, HistorySegment[] received) =>
        received is [var only] && own is [.., var last] && only == last
            ? own
            : [.. own.TakeWhile(segment => segment.After < received[0].After).Concat(received).TakeLast(Max)];

    /// <summary>Gets the segments of the positions from one through another; null without an identity.</summary>
    public static HistorySegment[]? Between(HistorySegment[]? segments, long from, long through) =>
        segments is null or []
            ? null
            : segments[Math.Max(0, IndexOf(segments, from))..(Math.Max(0, IndexOf(segments, through)) + 1)];

    /// <summary>Gets the id of the segment that has a position; 0 if it has no identity.</summary>
    public static long IdAt(HistorySegment[]? segments, long position) =>
        segments is null or [] || position <= 0 ? 0
        : IndexOf(segments, position) is >= 0 and int index ? segments[index].Id
        : Forgotten;

    /// <summary>Tells whether a position may be in a segment. One without an identity may be in any.</summary>
    public static bool Agrees(HistorySegment[]? segments, long position, long id) =>
        id == 0 || (IdAt(segments, position) is var own && (own == 0 || own == id));

    /// <summary>Gets the last position up to a limit that a copy shares with its source; 0 if none can be proved.
    /// </summary>
    /// <param name="copy">The copy's segments.</param>
    /// <param name="source">The source's.</param>
    /// <param name="limit">The last position that their epochs have in common.</param>
    /// <param name="sourceWroteAfter">The position after which the source wrote its history itself. Up to it, a
    /// source without an identity may have copied what the copy has. Beyond it, the source has lost its identity.
    /// </param>
    public static long CommonThrough(HistorySegment[] copy, HistorySegment[] source, long limit, long sourceWroteAfter)
    {
        long known = Math.Max(copy[0].After, source[0].After);
        foreach (long after in copy.Concat(source).Select(segment => segment.After).Append(sourceWroteAfter)
            .Where(after => after >= known && after < limit).Order())
        {
            (long own, long other) = (IdAt(copy, after + 1), IdAt(source, after + 1));
            if (own != other && own != 0 && (other != 0 || after >= sourceWroteAfter))
            {
                return after == known ? 0 : after;
            }
        }

        return known < limit ? limit : 0;
    }

    private static int IndexOf(HistorySegment[] segments, long position)
    {
        int index = segments.Length - 1;
        while (index >= 0 && segments[index].After >= position)
        {
            index--;
        }

        return index;
    }
}
