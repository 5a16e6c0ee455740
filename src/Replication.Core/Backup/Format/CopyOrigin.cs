using System.Text;
using System.Text.Json.Serialization;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Kv.History;

namespace Replication.Backup.Format;

/// <summary>Which part of which history a copy holds. The property names are part of the format.</summary>
/// <param name="HistoryId">The last history that the source had reached.</param>
/// <param name="Revision">The store's revision, or the log's last position.</param>
/// <param name="Role">The source's role.</param>
/// <param name="Prefix">The keys that an edge holds; empty for all.</param>
/// <param name="OldestRevision">The oldest revision in a store's retained history.</param>
/// <param name="OldestTimestamp">The log time at which that history starts.</param>
internal sealed record CopyOrigin(
    long HistoryId, long Revision, GeoRole Role, byte[] Prefix, long OldestRevision, long OldestTimestamp)
{
    private const long AfterRestore = long.MaxValue - 2;
    private const long AfterRestoredPrefix = long.MaxValue - 3;

    /// <summary>Gets whether the source confirmed with its linked clusters that it was current.</summary>
    public bool IsCurrent { get; init; }

    /// <summary>Gets the highest epoch that the source knew any cluster to have used.</summary>
    public int HighestEpoch { get; init; }

    /// <summary>Gets whether the history began with only the keys of an edge, which was unlinked or restored.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsFormerEdge { get; init; }

    /// <summary>Gets whether zeros replace the prefix. It is part of users' keys, so an encrypted backup has it only in
    /// its data.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsPrefixHidden { get; init; }

    /// <summary>Gets the history that the last restore into a new cluster began; 0 if there was none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long RestoredAs { get; init; }

    /// <summary>Gets the entry of the source's last purge; 0 if there was none. No chain continues across one.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long PurgeIndex { get; init; }

    /// <summary>Gets the identity of the changes in a store's increment. Other copies have it in their data.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public HistorySegment[]? Segments { get; init; }

    /// <summary>Gets where the source's history started, if the store's full copy left it out; otherwise null. The
    /// increments of that copy repeat it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public HistoryStart? Omitted { get; init; }

    /// <summary>Gets the branch time of a restored history. It follows every real timestamp, and marks the history of
    /// a new cluster. As part of the history, the mark survives recoveries and reaches all standbys.</summary>
    public static HybridTimestamp BranchTime(bool isNewCluster, bool isEdge) => (isNewCluster, isEdge) switch
    {
        (true, true) => new(AfterRestoredPrefix),
        (true, false) => new(AfterRestore),
        (false, true) => HistoryEpoch.AfterPrefix,
        _ => new(long.MaxValue),
    };

    /// <summary>Describes a state without asking other clusters, so only a primary counts as current.</summary>
    /// <param name="epochs">The histories of the state.</param>
    /// <param name="revision">Its revision.</param>
    /// <param name="geo">Its role and links.</param>
    /// <param name="knownEpoch">The highest epoch that another history may have used.</param>
    /// <param name="start">Where a store's history starts; null for a log.</param>
    public static CopyOrigin Of(HistoryEpoch[] epochs, long revision, GeoState geo, int knownEpoch, HistoryStart? start)
    {
        // A standby learns the source's epochs before it has reached them.
        HistoryEpoch reached = epochs.LastOrDefault(epoch => epoch.AfterRevision <= revision, epochs[0]);
        int highest = Math.Max(HistoryIds.EpochOf(epochs[^1].HistoryId), knownEpoch);
        return new(
            reached.HistoryId, revision, geo.Role, geo.Source?.Prefix ?? [], start?.Revision ?? 0,
            start?.Timestamp ?? 0)
        {
            IsCurrent = geo.Role == GeoRole.Primary,
            IsFormerEdge = Array.Exists(epochs, epoch =>
                epoch.AfterTimestamp == HistoryEpoch.AfterPrefix || epoch.AfterTimestamp.Value == AfterRestoredPrefix),
            RestoredAs = Array.FindLast(
                epochs, epoch => epoch.AfterTimestamp.Value is AfterRestore or AfterRestoredPrefix).HistoryId,
            HighestEpoch = (int)Math.Clamp(geo.Epoch, highest, HistoryIds.LastEpoch),
        };
    }

    public CopyOrigin HidePrefix() =>
        Prefix.Length == 0 ? this : this with { Prefix = new byte[Prefix.Length], IsPrefixHidden = true };

    /// <summary>Tells whether it has all keys of another copy. Of a hidden prefix, only the length is known.</summary>
    public bool Covers(CopyOrigin? other) => other is null ? Prefix.Length == 0
        : IsPrefixHidden || other.IsPrefixHidden ? Prefix.Length <= other.Prefix.Length
        : other.Prefix.AsSpan().StartsWith(Prefix);

    public string DescribeKeys() => Prefix.Length == 0 ? "all keys"
        : IsPrefixHidden ? "only one prefix"
        : $"only the prefix '{Encoding.UTF8.GetString(Prefix)}'";

    public IEnumerable<string> WarningsFor(string group)
    {
        if (Prefix.Length > 0)
        {
            yield return $"'{group}' was copied from an edge, which holds {DescribeKeys()}. Back up the primary to "
                + "get all keys.";
        }

        if (!IsCurrent)
        {
            yield return $"'{group}' was copied from " + Role switch
            {
                GeoRole.Fenced => "a fenced cluster, which lacks the new primary's writes. Back up the new primary.",
                GeoRole.Draining => "a cluster in a switchover, so it may be stale. Back up the new primary.",
                GeoRole.Standby => "a standby that was not known to have caught up, so it may be stale. Check the "
                    + "link, or back up the primary.",
                _ => "a cluster that was out of contact with a linked cluster or its arbiter. If another cluster "
                    + "accepted writes meanwhile, they are missing. Check the links.",
            };
        }
    }
}

/// <summary>The oldest revision in a store's history, and the log time at which that history starts.</summary>
internal sealed record HistoryStart(long Revision, long Timestamp);
