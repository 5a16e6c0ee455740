namespace Replication.Cli.Settings;

/// <summary>The values of <c>--prefix</c>, <c>--from</c> and <c>--to</c>; null if not given.</summary>
internal readonly record struct RangeBounds(byte[]? Prefix, byte[]? From, byte[]? To)
{
    public bool IsGiven => (Prefix ?? From ?? To) is not null;

    /// <exception cref="ArgumentException">The bounds conflict or are inverted.</exception>
    public KeyRange ToRange() => Prefix is null ? new KeyRange(From ?? [], To ?? [])
        : (From ?? To) is null ? KeyRange.Prefix(Prefix)
        : throw new ArgumentException("Give either --prefix, or --from and --to.");

    /// <summary>Also refuses an empty bound: an unset shell variable must not widen a delete.</summary>
    public KeyRange ToDeletedRange() => IsGiven && Prefix is not [] && From is not [] && To is not []
        ? ToRange()
        : throw new ArgumentException(
            "A range delete needs a --prefix, --from or --to that is not empty. 'replication delete --all' deletes "
            + "every key.");
}
