using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Checks that a decoded manifest has the properties on which reads and compactions rely.</summary>
internal static class ManifestCheck
{
    // Far above any real count or size, and far enough below long.MaxValue that no sum overflows.
    private const long MaxNumber = 1L << 56;

    /// <summary>Checks a manifest, and tells each of its tables what its blocks must hold.</summary>
    /// <exception cref="InvalidDataException">It is inconsistent.</exception>
    public static void Run(Manifest manifest)
    {
        Require(
            manifest is { Generation: < MaxNumber, LastNumber: < MaxNumber, Format: > 0 }
                && manifest is { PurgeIndex: < MaxNumber, PurgedIndex: < MaxNumber }
                && manifest.LargestValueBytes <= TableFormat.MaxBlockBytes
                && manifest.AllTables.Sum(table => (double)table.Info.RowBytes) < MaxNumber,
            "A number is out of range.");
        HashSet<long> numbers = [];
        foreach (TableInfo info in manifest.AllTables.Select(table => table.Info))
        {
            Require(info.Number <= manifest.LastNumber && numbers.Add(info.Number), "a number in use", info);
            Require(
                info.Length is > TableFormat.HeaderBytes and <= TableFormat.MaxFileBytes
                    && (!info.IsInline || info.Inline.Length == info.Length),
                "an invalid length",
                info);
        }

        CheckRun(manifest.Attachment, TableContent.Attachment);
        Array.ForEach(manifest.Trees, CheckTree);
        Dictionary<long, long> uses = manifest.ValueUses();
        Require(
            uses.Count == manifest.ValueFiles.Length
                && Array.TrueForAll(manifest.ValueFiles, file => uses.ContainsKey(file.Info.Number)),
            "Its value files are not those that its tables use.");
    }

    private static void CheckTree(TableTree tree)
    {
        (long keys, long keyBytes, long valueBytes, long recordBytes) = tree.Counts;
        Require((keys | keyBytes | valueBytes | recordBytes) < MaxNumber, "A row count is out of range.");
        int level = 0;
        foreach (SortedRun run in tree.Runs)
        {
            Require(run.Tables.Length > 0 && (run.Level > level || level == 0), "A level is empty or out of order.");
            CheckRun(run.Tables, TableContent.Rows);
            level = run.Level;
        }

        CheckRun(tree.Segments, TableContent.Records);
        long next = tree.Bounds.First;
        foreach (TableInfo info in tree.Segments.Select(segment => segment.Info))
        {
            (long first, long last) = (StreamBounds.PositionOf(info.FirstKey), StreamBounds.PositionOf(info.LastKey));
            Require(
                first >= 0 && first <= next && last >= next && last < long.MaxValue && last - first == info.Rows - 1,
                "positions that do not continue its stream",
                info);
            next = last + 1;
        }

        Require(tree.Bounds.Count >= 0 && next >= tree.Bounds.Next, "The segments do not cover their stream.");
    }

    private static void CheckRun(Table[] run, TableContent content)
    {
        byte[] previous = [];
        foreach (Table table in run)
        {
            TableInfo info = table.Info;
            Require(
                info.FirstKey.SequenceCompareTo(previous) > 0 && info.FirstKey.SequenceCompareTo(info.LastKey) <= 0,
                "a key range that is out of order",
                info);
            Require(info.Rows is > 0 and <= int.MaxValue && info.Tombstones <= info.Rows, "invalid row counts", info);
            Require(info.Root.Length <= info.Length - info.Root.Offset, "its index outside the file", info);
            Require(
                (content == TableContent.Rows ? HasValidFilter(info) : info.Filter.Pages == 0)
                    && (content == TableContent.Attachment ? info.ValueUses is [] : HasValidUses(info)),
                "an invalid filter or list of value files",
                info);
            (table.Content, previous) = (content, info.LastKey);
        }
    }

    private static bool HasValidFilter(TableInfo info)
    {
        (int offset, int pages, int pageBytes) = info.Filter;
        return pages == 0 || (pageBytes > 0 && pageBytes % BloomFilter.LineBytes == 0
            && offset + (pages * ((long)pageBytes + TableFormat.TrailerBytes)) <= info.Length);
    }

    private static bool HasValidUses(TableInfo info) =>
        Array.TrueForAll(info.ValueUses, use => use.Bytes is > 0 and <= TableFormat.MaxFileBytes)
        && info.ValueUses.Zip(info.ValueUses.Skip(1)).All(pair => pair.First.File < pair.Second.File);

    private static void Require(bool condition, string problem, TableInfo? table = null)
    {
        if (!condition)
        {
            throw new InvalidDataException(table is null ? problem : $"Table {table.Number} has {problem}.");
        }
    }
}
