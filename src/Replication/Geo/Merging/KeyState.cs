using Replication.Codecs;

namespace Replication.Geo.Merging;

/// <summary>What one origin has done to a key.</summary>
/// <param name="Cluster">The origin's cluster.</param>
/// <param name="Origin">See <see cref="MergeProgress.Origin"/>.</param>
/// <param name="Timestamp">Its last write.</param>
/// <param name="Total">The running total of its increments, modulo 2^64.</param>
/// <param name="Removed">The timestamp through which its writes were seen and then replaced or deleted.</param>
/// <param name="RemovedTotal">The running total at that timestamp.</param>
internal readonly record struct OriginState(
    Guid Cluster, long Origin, long Timestamp, long Total, long Removed, long RemovedTotal)
{
    public bool IsLive => Timestamp > Removed;

    public OriginState Remove() => this with { Removed = Timestamp, RemovedTotal = Total };

    public bool IsLaterThan(OriginState other) =>
        (Timestamp, Cluster, Origin).CompareTo((other.Timestamp, other.Cluster, other.Origin)) > 0;

    public OriginState Join(OriginState other) => other.Timestamp > Timestamp ? other.Join(this)
        : other.Removed > Removed ? this with { Removed = other.Removed, RemovedTotal = other.RemovedTotal }
        : this;
}

/// <summary>The merge rules: a state-based CRDT for one key, apart from a register's value. Joining is commutative,
/// associative and idempotent, so states may arrive in any order and more than once.</summary>
/// <param name="origins">Ordered by origin.</param>
internal sealed class KeyState(OriginState[] origins)
{
    private const int GuidBytes = 16;
    private const int OriginBytes = GuidBytes + (5 * sizeof(long));

    private readonly OriginState[] _origins = origins;

    public static KeyState Empty { get; } = new([]);

    /// <summary>Gets the last write, which decides a register; the default if there is none.</summary>
    public OriginState Last =>
        _origins.Aggregate(default(OriginState), (last, next) => next.IsLaterThan(last) ? next : last);

    public long Sum => _origins.Aggregate(0L, (sum, each) => unchecked(sum + each.Total - each.RemovedTotal));

    /// <summary>Reads a state with at least one write; null if it is malformed.</summary>
    public static KeyState? Decode(ReadOnlySpan<byte> bytes)
    {
        var read = new OriginState[bytes.Length / OriginBytes];
        for (int i = 0; i < read.Length; i++, bytes = bytes[OriginBytes..])
        {
            ReadOnlySpan<byte> fields = bytes[GuidBytes..];
            OriginState next = read[i] = new(
                new Guid(bytes[..GuidBytes]), LittleEndian.At(fields, 0), LittleEndian.At(fields, 1),
                LittleEndian.At(fields, 2), LittleEndian.At(fields, 3), LittleEndian.At(fields, 4));
            if (next.Timestamp <= 0 || next.Removed > next.Timestamp || (i > 0 && read[i - 1].Origin >= next.Origin))
            {
                return null;
            }
        }

        return bytes.IsEmpty && read.Length > 0 ? new KeyState(read) : null;
    }

    public byte[] Encode()
    {
        byte[] bytes = new byte[_origins.Length * OriginBytes];
        Span<byte> rest = bytes;
        foreach (OriginState each in _origins)
        {
            _ = each.Cluster.TryWriteBytes(rest);
            rest = rest[GuidBytes..];
            LittleEndian.Write(ref rest, each.Origin, each.Timestamp, each.Total, each.Removed, each.RemovedTotal);
        }

        return bytes;
    }

    public bool Exists(MergeType type) => type == MergeType.Register ? Last.IsLive : _origins.Any(each => each.IsLive);

    public bool IsSameAs(KeyState other) => _origins.AsSpan().SequenceEqual(other._origins);

    /// <summary>Gets what is known of an origin; the default if nothing.</summary>
    public OriginState Of(long origin) => Array.Find(_origins, each => each.Origin == origin);

    /// <summary>Puts or deletes, which replaces every write seen so far. The timestamp must exceed theirs.</summary>
    public KeyState Write(Guid cluster, long origin, long timestamp, bool isDelete) =>
        new KeyState(Array.ConvertAll(_origins, each => each.Remove()))
            .Join(new([new(cluster, origin, timestamp, 0, isDelete ? timestamp : timestamp - 1, 0)]));

    /// <summary>Adds to a counter. After a delete the total starts over, so the tombstone is not needed.</summary>
    public KeyState Add(Guid cluster, long origin, long timestamp, long delta) => Join(new(
    [
        Of(origin) is { IsLive: true } own
            ? own with { Timestamp = timestamp, Total = unchecked(own.Total + delta) }
            : new(cluster, origin, timestamp, delta, timestamp - 1, 0),
    ]));

    public KeyState Join(KeyState other)
    {
        List<OriginState> joined = [.. _origins];
        int at = 0;
        foreach (OriginState next in other._origins)
        {
            while (at < joined.Count && joined[at].Origin < next.Origin)
            {
                at++;
            }

            if (at < joined.Count && joined[at].Origin == next.Origin)
            {
                joined[at] = joined[at].Join(next);
            }
            else
            {
                joined.Insert(at, next);
            }
        }

        return new([.. joined]);
    }

    /// <summary>Tells whether joining a register's state discards a write that the winning write had not seen.
    /// </summary>
    public bool ConflictsWith(KeyState incoming)
    {
        (OriginState own, OriginState theirs) = (Last, incoming.Last);
        return theirs.IsLaterThan(own)
            ? incoming.Of(own.Origin).Removed < own.Timestamp
            : Of(theirs.Origin).Timestamp < theirs.Timestamp;
    }
}
