using System.Collections.Immutable;

namespace Replication.Storage.Identity;

/// <summary>The starts of a node from one data directory, by which its peers notice an older copy of it.</summary>
/// <remarks>
/// A count alone does not do: an older copy counts on from where it was, and after a few starts shows as much as the
/// directory had that it replaces. So each start has a random number too, and a node shows those of its last starts: a
/// peer looks for the start that it has met.
/// </remarks>
/// <param name="Count">How often the write-ahead log was opened; 0 before the first start.</param>
/// <param name="Ids">The random numbers of the last starts, the newest last; 0 where the log was opened and no node
/// ran.</param>
internal sealed record BootHistory(int Count, ImmutableArray<int> Ids)
{
    /// <summary>How many starts are shown: a peer that was away for longer can't tell.</summary>
    internal const int IdsMax = 64;

    /// <summary>Gets what a directory shows before its node has run.</summary>
    public static BootHistory None { get; } = new(0, []);

    /// <summary>Gets the last start.</summary>
    internal Boot Latest => new(Count, Ids.IsEmpty ? 0 : Ids[^1]);

    /// <inheritdoc/>
    public bool Equals(BootHistory? other) =>
        other is not null && Count == other.Count && Ids.AsSpan().SequenceEqual(other.Ids.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => Latest.GetHashCode();

    /// <summary>Adds a start.</summary>
    /// <param name="boot">The start; its count is higher than that of the last.</param>
    internal BootHistory With(Boot boot)
    {
        IEnumerable<int> skipped = Enumerable.Repeat(0, Math.Min(boot.Count - Count - 1, IdsMax));
        return new BootHistory(boot.Count, [.. Ids.Concat(skipped).Append(boot.Id).TakeLast(IdsMax)]);
    }

    /// <summary>Gets whether a start was one of these, as far as they are known.</summary>
    /// <param name="boot">The start.</param>
    internal bool Holds(Boot boot)
    {
        int at = Ids.Length - 1 - (Count - boot.Count);
        return boot.Count <= Count && (at < 0 || Ids[at] == boot.Id);
    }
}

/// <summary>A start of a node.</summary>
/// <param name="Count">How often its write-ahead log was opened, this time included.</param>
/// <param name="Id">A random number, from 1 on.</param>
internal readonly record struct Boot(int Count, int Id);

/// <summary>What a node remembers of a peer.</summary>
/// <param name="DirectoryId">The data directory that it showed first.</param>
/// <param name="Boot">Its last start that was met.</param>
internal readonly record struct KnownPeer(Guid DirectoryId, Boot Boot);
