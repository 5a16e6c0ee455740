namespace Replication.Storage.Tables;

/// <summary>The sizes of an engine's files and levels. They affect no result, and may differ between starts.</summary>
internal sealed record TableSizes
{
    /// <summary>Gets sizes at which a few hundred writes reach every level and every kind of file.</summary>
    public static TableSizes Tiny { get; } = new()
    {
        BlockBytes = 128,
        TableBytes = 1024,
        InlineBytes = 256,
        LargeValueBytes = 200,
        PayloadFlushBytes = 200,
        BaseLevelTables = 1,
        LevelRatio = 2,
        TopRuns = 2,
    };

    public int BlockBytes { get; init; } = 4 << 10;

    /// <summary>Gets the size at which a table, segment or value file ends.</summary>
    public int TableBytes { get; init; } = 16 << 20;

    /// <summary>Gets the size up to which a table is stored in the manifest instead of a file.</summary>
    public int InlineBytes { get; init; } = 16 << 10;

    /// <summary>Gets the size from which a value is stored apart from its row.</summary>
    public int LargeValueBytes { get; init; } = 4 << 10;

    /// <summary>Gets the size from which a log's record may go into a payload file. Below
    /// <see cref="LargeValueBytes"/> it does only if it would not compress together with its neighbours.</summary>
    public int PayloadValueBytes => LargeValueBytes / 4;

    /// <summary>Gets the size from which a log's large values in one flush of the write-ahead log are worth a sync
    /// of their own, in a payload file.</summary>
    public int PayloadFlushBytes { get; init; } = 256 << 10;

    /// <summary>Gets the largest target size, in tables, of the level into which flushed runs are merged.</summary>
    public int BaseLevelTables { get; init; } = 16;

    public int LevelRatio { get; init; } = 8;

    /// <summary>Gets how many flushed runs start a compaction.</summary>
    public int TopRuns { get; init; } = 4;

    public bool Compresses { get; init; } = true;

    /// <summary>Gets the size below which a file is merged with its neighbours, and garbage is ignored.</summary>
    public int SmallBytes => Math.Max(InlineBytes, TableBytes / 16);
}
