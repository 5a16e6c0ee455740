using Replication.Kv.History;

namespace Replication.Kv.Shell;

/// <summary>A copy of a watch's range, and the prefix under which <see cref="KeyWatchers"/> finds it.</summary>
internal sealed class WatchedKeys
{
    private readonly KeyRange _range;

    public WatchedKeys(KeyRange range)
    {
        (byte[] from, byte[] to) = (range.From.ToArray(), range.To.ToArray());
        _range = new KeyRange { From = from, To = to };
        int common = from.AsSpan().CommonPrefixLength(to);
        bool endsThere = to.Length == common + 1;
        bool isOneKey = endsThere && from.Length == common && to[common] == 0;
        bool isPrefix = endsThere && from.Length > common && to[common] == from[common] + 1;
        Prefix = from.AsMemory(0, isPrefix ? common + 1 : common);
        MatchLength = isOneKey ? int.MaxValue : Prefix.Length;
    }

    /// <summary>Gets what every key of the range starts with.</summary>
    public ReadOnlyMemory<byte> Prefix { get; }

    /// <summary>Gets how much of a changed key to compare with the prefix: all of it for a single key.</summary>
    public int MatchLength { get; }

    public bool AnyIn(ChangeIndex changed) => changed.Find(_range) is var (first, last) && first < last;
}
