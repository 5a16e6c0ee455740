namespace Replication.Cluster.Levels;

/// <summary>The peer protocol, cluster level, group format and features of the previous release and of this one.
/// docs/contribute/formats.md says how to add a level.</summary>
/// <remarks>Ask a peer whether it can receive something, the cluster's level whether something may be proposed, and a
/// group's own format how an entry is applied. Replicas that asked their node's level would diverge.</remarks>
internal static class FormatLevels
{
    private static readonly FormatLevel[] Table =
    [
        new(Protocol: 8, "0.5", ClusterLevel.Standby, GroupFormat.Segmented,
        [
            Feature.DisposableKeys, Feature.StandbyClusters, Feature.Indexes, Feature.PayloadFiles,
        ]),
        new(Protocol: 9, "0.6", ClusterLevel.Guarded, GroupFormat.Guarded,
        [
            Feature.WaitingRetention,
            Feature.Downtime,
            Feature.TermOrigins,
            Feature.IndexRules,
            Feature.RevisionSkips,
            Feature.KeptCopies,
            Feature.RevisionVersions,
            Feature.Purges,
            Feature.ExpiringLogins,
        ]),
    ];

    // Old logs hold entries of these formats. Only apply, restore and salvage may ask for their features.
    private static readonly (int GroupFormat, Feature[] Features)[] Replayed =
    [
        (GroupFormat.Upgraded,
        [
            Feature.Deadlines, Feature.KeyStamps, Feature.EtcdMode, Feature.EventStreams, Feature.LeaseOwners,
            Feature.LeaseBalances, Feature.ChosenEpochs, Feature.LongHolds, Feature.NewestRecordKept,
            Feature.ExtendedLinks,
        ]),
        (GroupFormat.Recorded,
        [
            Feature.StampedWrites, Feature.ImportedBatches, Feature.ConsumerStarts, Feature.LargeDeletes,
        ]),
    ];

    private static readonly FormatLevel?[] RowByFeature = Array.ConvertAll(
        Enum.GetValues<Feature>(), feature => Table.SingleOrDefault(row => row.Features.Contains(feature)));

    private static readonly int[] FormatByFeature = Array.ConvertAll(
        Enum.GetValues<Feature>(),
        feature => RowByFeature[(int)feature]?.GroupFormat
            ?? Replayed.Single(old => old.Features.Contains(feature)).GroupFormat);

    public static IReadOnlyList<FormatLevel> Rows => Table;

    /// <summary>Gets the level of the previous release, which a held upgrade keeps.</summary>
    public static ClusterLevel Oldest { get; } = Table[0].Level;

    /// <summary>Gets the highest level of this release.</summary>
    public static ClusterLevel Newest { get; } = Table[^1].Level;

    /// <summary>Gets the oldest format in which a store or log serves.</summary>
    public static int OldestGroupFormat { get; } = Table[0].GroupFormat;

    /// <exception cref="ArgumentException">The feature is older than the table.</exception>
    public static FormatLevel RowOf(Feature feature) => RowByFeature[(int)feature]
        ?? throw new ArgumentException($"Every level has {feature}. Only old entries lack it.", nameof(feature));

    /// <summary>Tells whether a cluster at a level may use a feature.</summary>
    public static bool Allows(this ClusterLevel level, Feature feature) => level >= RowOf(feature).Level;

    /// <summary>Tells whether a store or log in a format has a feature.</summary>
    public static bool HasFeature(int groupFormat, Feature feature) => groupFormat >= FormatByFeature[(int)feature];

    /// <summary>Gets the highest level that a node with a peer protocol supports.</summary>
    public static ClusterLevel LevelAt(int protocol) => protocol >= Table[^1].Protocol ? Newest : Oldest;

    public static string ReleaseOf(ClusterLevel level) => RowAt(level).Release;

    /// <summary>Gets the format that stores and logs take at a level, or without one.</summary>
    public static int GroupFormatOf(ClusterLevel level) => RowAt(level).GroupFormat;

    private static FormatLevel RowAt(ClusterLevel level) => Table[level >= Newest ? ^1 : 0];
}

/// <summary>A row of <see cref="FormatLevels"/>.</summary>
/// <param name="Protocol">The first peer protocol that has the features.</param>
/// <param name="Release">The first release that has them.</param>
/// <param name="Level">The level that a cluster of such nodes moves to.</param>
/// <param name="GroupFormat">The format that a store or log needs for the features.</param>
/// <param name="Features">What the row adds.</param>
internal sealed record FormatLevel(
    int Protocol, string Release, ClusterLevel Level, int GroupFormat, IReadOnlyList<Feature> Features);
