namespace Replication.Kv.Watching;

/// <summary>A copy of a watch's range that compares by value.</summary>
internal sealed class WatchedKeys : IEquatable<WatchedKeys>
{
    private readonly int _hash;

    public WatchedKeys(KeyRange range)
    {
        (From, To) = (range.From.ToArray(), range.To.ToArray());
        HashCode hash = default;
        hash.AddBytes(From);
        hash.Add(From.Length);
        hash.AddBytes(To);
        _hash = hash.ToHashCode();
    }

    public byte[] From { get; }

    /// <summary>Gets the exclusive end; empty if there is none.</summary>
    public byte[] To { get; }

    public KeyRange Range => new() { From = From, To = To };

    public int CompareTo(WatchedKeys other) => From.AsSpan().SequenceCompareTo(other.From) is not 0 and int order
        ? order
        : To.AsSpan().SequenceCompareTo(other.To);

    public bool Equals(WatchedKeys? other) => other is not null && _hash == other._hash && CompareTo(other) == 0;

    public override bool Equals(object? obj) => Equals(obj as WatchedKeys);

    public override int GetHashCode() => _hash;
}
