using Replication.Federation.Planning;

namespace Replication.Federation.Routing;

/// <summary>A range with the mount that owns it, or with the members of a union.</summary>
internal sealed record Segment(KeyRange Range, Mount[] Mounts);

/// <summary>Divides the keyspace among the mounts. Immutable.</summary>
internal sealed class MountTable
{
    private static readonly Comparer<ReadOnlyMemory<byte>> Order =
        Comparer<ReadOnlyMemory<byte>>.Create(KeyRanges.Compare);

    private readonly ReadOnlyMemory<byte>[] _starts;
    private readonly Segment[] _segments;

    public MountTable(Mount[] mounts)
    {
        SortedSet<ReadOnlyMemory<byte>> starts = new(Order) { default };
        starts.UnionWith(mounts.SelectMany(mount => new[] { mount.Range.From, mount.Range.To }));
        _starts = [.. starts];
        _segments = [.. _starts.Select((start, i) => new Segment(
            new(start, _starts.ElementAtOrDefault(i + 1)),
            mounts.Where(mount => mount.Range.Contains(start.Span)).GroupBy(mount => mount.Prefix.Length)
                .MaxBy(group => group.Key)?.ToArray() ?? []))];
    }

    /// <summary>Refuses a read at a revision that involves several mounts, because each counts its own.</summary>
    public static void CheckRevision(ReadConsistency consistency, IEnumerable<Mount> mounts)
    {
        if (consistency.Revision > 0 && mounts.Distinct().Skip(1).Any())
        {
            throw new ArgumentException($"Revision {consistency.Revision} is ambiguous, because the read spans "
                + "several mounts. Read one mount, or use a snapshot by time.");
        }
    }

    public Mount[] Find(ReadOnlyMemory<byte> key)
    {
        int index = Array.BinarySearch(_starts, key, Order);
        return _segments[index < 0 ? ~index - 1 : index].Mounts;
    }

    /// <summary>Lists the mounted parts of a range in ascending order.</summary>
    public IEnumerable<Segment> Split(KeyRange range)
    {
        foreach (Segment segment in _segments)
        {
            if (segment.Mounts.Length > 0 && segment.Range.Intersect(range) is { } part)
            {
                yield return new(part, segment.Mounts);
            }
        }
    }
}
