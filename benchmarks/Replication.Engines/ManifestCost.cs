using System.Buffers.Binary;
using System.Diagnostics;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Compaction;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Engines;

/// <summary>Measures the parts of a compaction step that grow with the number of files. The merged tables are real.
/// The others exist only in the manifest, because a step never opens them.</summary>
internal sealed class ManifestCost(string directory, int files)
{
    private const int Bottom = TableTree.BottomLevel;
    private const int Rounds = 9;
    private const int ValueBytes = 100;

    // About one full table.
    private const int Rows = 115_000;

    private readonly ManifestStore _store =
        ManifestStore.Open(new(new PhysicalFileSystem(directory), "engine", new BlockCache(16 << 20), new()));

    private readonly Random _random = new(1);

    private TableFolder Folder => _store.Folder;

    public void Run()
    {
        // The level above the bottom is slightly too large, so the planner has to choose one of its tables.
        SortedRun[] runs = [Listed(Bottom - 1, files / 8), Listed(Bottom, files - (files / 8))];
        _store.Commit(current => current.WithTree(0, new() { Runs = runs }));
        Replace([], Write(stride: 1), Bottom);
        List<(double Plan, double Commit, double Step)> rounds = [];
        for (int round = 0; round < Rounds; round++)
        {
            Table[] upper = Write(stride: Folder.Sizes.LevelRatio);
            Replace([], upper, Bottom - 1);
            Table[] lower = _store.Current.Trees[0].TablesAt(Bottom)[..1];
            rounds.Add((
                Time(() => new CompactionPlanner(_store.Current, Folder.Sizes, deadRatio: 0.5).Plan()),
                Time(() => Replace(lower, lower, Bottom)),
                Time(() => Merge(upper))));
        }

        Console.WriteLine("| Files | Manifest, KiB | Step, ms | Of that the commit, ms | Planning a job, ms |");
        Console.WriteLine("| --- | --- | --- | --- | --- |");
        Console.WriteLine(
            $"| {files} | {ManifestForm.Write(_store.Current).Length >> 10} | {Median(rounds.Select(r => r.Step)):F1} "
            + $"| {Median(rounds.Select(r => r.Commit)):F1} | {Median(rounds.Select(r => r.Plan)):F1} |");
        Folder.Close();
    }

    private static double Median(IEnumerable<double> times) => times.Order().ElementAt(Rounds / 2);

    private static double Time(Action action)
    {
        long start = Stopwatch.GetTimestamp();
        action();
        return Stopwatch.GetElapsedTime(start).TotalMilliseconds;
    }

    private static byte[] KeyOf(long number)
    {
        byte[] key = new byte[16];
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(8), number);
        return key;
    }

    private void Merge(Table[] upper)
    {
        using (PinnedManifest pinned = _store.Pin())
        {
            new CompactionStep(_store, pinned, new(0, [new(Bottom - 1, upper)], Bottom), [], _ => { }).Run();
        }

        Folder.DeleteUnused();
    }

    private void Replace(Table[] removed, Table[] added, int level) =>
        _store.Commit(current => current.WithTree(0, current.Trees[0].Replace(removed, added, level)));

    private Table[] Write(int stride)
    {
        using RunWriter writer = new(Folder, Folder.Generation);
        Span<byte> fields = Row.WriteFields(new byte[Row.MaxFieldBytes], ValueBytes, default, default, default);
        byte[] payload = [.. fields, .. new byte[ValueBytes]];
        for (int row = 0; row < Rows; row += stride)
        {
            _random.NextBytes(payload.AsSpan(fields.Length));
            writer.Add(KeyOf(row), payload);
        }

        return writer.Finish().Tables;
    }

    private SortedRun Listed(int level, int count)
    {
        (long width, int length) = ((1L << 48) / count, Folder.Sizes.TableBytes);
        var tables = new Table[count];
        int[] places = [.. Enumerable.Range(0, count)];

        // Tables that compaction has written are not in key order in memory either.
        _random.Shuffle(places);
        foreach (int at in places)
        {
            TableInfo info = new()
            {
                Number = Folder.NextNumber(),
                Length = length,
                Hash = (ulong)_random.NextInt64(),
                Root = new(length - 150_000, 1000),
                Filter = BloomFilter.For(Rows, length - 149_000, Folder.Sizes.BlockBytes),
                FirstKey = KeyOf(Rows + (at * width)),
                LastKey = KeyOf(Rows + ((at + 1) * width) - 1),
                Rows = Rows,
                RowBytes = length,
            };
            tables[at] = new(Folder, Folder.Generation, info, Folder.Register());
        }

        return new(level, tables);
    }
}
