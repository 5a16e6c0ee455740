namespace Replication.Cluster.Levels;

/// <summary>The ordered table of peer protocols, cluster levels and group formats, and of the features that each adds.
/// docs/contribute/formats.md says how to add a level.</summary>
/// <remarks>Ask a peer whether it can receive something, the cluster's level whether something may be proposed, and a
/// group's own format how an entry is applied. Replicas that asked their node's level would diverge.</remarks>
internal static class FormatLevels
{
    private static readonly FormatLevel[] Table =
    [
        new(Protocol: 1, "0.1", ClusterLevel.First, GroupFormat.First, []),
        new(Protocol: 2, "0.2", Level: null, GroupFormat.First, [Feature.ResourceReports]),
        new(Protocol: 3, "0.2", Level: null, GroupFormat.Revisions, [Feature.Revisions]),
        new(Protocol: 4, "0.2", Level: null, GroupFormat.Links, [Feature.Links]),

        // A group takes format 3 with its first link, not with this level.
        new(Protocol: 5, "0.2", ClusterLevel.Revisions, GroupFormat.Revisions,
        [
            Feature.Catalog, Feature.HealthReports, Feature.TracedProposals,
        ]),
        new(Protocol: 6, "0.3", ClusterLevel.Placement, GroupFormat.Upgraded,
        [
            Feature.Placement, Feature.ClockReports, Feature.Repair, Feature.FileShipping, Feature.Deadlines,
            Feature.KeyStamps, Feature.EtcdMode, Feature.EventStreams, Feature.LeaseOwners, Feature.LeaseBalances,
            Feature.ChosenEpochs, Feature.LongHolds, Feature.NewestRecordKept, Feature.ExtendedLinks,
        ]),
        new(Protocol: 7, "0.4", ClusterLevel.Record, GroupFormat.Recorded,
        [
            Feature.Record, Feature.Recovery, Feature.LeaderPolls, Feature.TableDrops, Feature.StampedWrites,
            Feature.ChainedBatches, Feature.ImportedBatches, Feature.ConsumerStarts, Feature.RestoredCopies,
            Feature.LargeDeletes,
        ]),
        new(Protocol: 8, "0.5", ClusterLevel.Standby, GroupFormat.Segmented,
        [
            Feature.RecoveryCancel, Feature.HistorySegments, Feature.LinkRecords, Feature.DisposableKeys,
            Feature.StandbyClusters, Feature.Indexes, Feature.PayloadFiles,
        ]),
        new(Protocol: 9, "0.6", ClusterLevel.Guarded, GroupFormat.Guarded,
        [
            Feature.WaitingRetention,
            Feature.Downtime,
            Feature.TermOrigins,
            Feature.IndexRules,
            Feature.RevisionSkips,
            Feature.KeptCopies,
        ]),
    ];

    private static readonly FormatLevel[] ByFeature =
        Array.ConvertAll(Enum.GetValues<Feature>(), feature => Table.Single(row => row.Features.Contains(feature)));

    public static IReadOnlyList<FormatLevel> Rows => Table;

    /// <summary>Gets the highest level of this release.</summary>
    public static ClusterLevel Newest { get; } = LevelAt(Table[^1].Protocol);

    public static FormatLevel RowOf(Feature feature) => ByFeature[(int)feature];

    /// <summary>Tells whether a cluster at a level may use a feature.</summary>
    public static bool Allows(this ClusterLevel level, Feature feature) => RowOf(feature).Level is { } needed
        ? level >= needed
        : throw new ArgumentException($"{feature} comes with no level. Ask each peer for it.", nameof(feature));

    /// <summary>Tells whether a store or log in a format has a feature.</summary>
    public static bool HasFeature(int groupFormat, Feature feature) => groupFormat >= RowOf(feature).GroupFormat;

    /// <summary>Gets the highest level that a node with a peer protocol supports.</summary>
    public static ClusterLevel LevelAt(int protocol)
    {
        ClusterLevel level = ClusterLevel.None;
        for (int i = 0; i < Table.Length && Table[i].Protocol <= protocol; i++)
        {
            level = Table[i].Level ?? level;
        }

        return level;
    }

    public static string ReleaseOf(ClusterLevel level) => Array.Find(Table, row => row.Level >= level)!.Release;

    /// <summary>Gets the format that stores and logs take at a level.</summary>
    public static int GroupFormatOf(ClusterLevel level)
    {
        foreach (FormatLevel row in Table)
        {
            if (row.Level >= level)
            {
                return row.GroupFormat;
            }
        }

        throw new ArgumentOutOfRangeException(nameof(level), level, "The level is unknown.");
    }

    /// <summary>Gets the first peer protocol whose nodes support a group format.</summary>
    public static int ProtocolOf(int groupFormat)
    {
        foreach (FormatLevel row in Table)
        {
            if (row.GroupFormat == groupFormat)
            {
                return row.Protocol;
            }
        }

        throw new ArgumentOutOfRangeException(nameof(groupFormat), groupFormat, "The format is unknown.");
    }
}

/// <summary>A row of <see cref="FormatLevels"/>.</summary>
/// <param name="Protocol">The first peer protocol that has the features.</param>
/// <param name="Release">The first release that has them.</param>
/// <param name="Level">The level that a cluster of such nodes moves to; null if the row adds none.</param>
/// <param name="GroupFormat">The format that a store or log needs for the features.</param>
/// <param name="Features">What the row adds.</param>
internal sealed record FormatLevel(
    int Protocol, string Release, ClusterLevel? Level, int GroupFormat, IReadOnlyList<Feature> Features);
