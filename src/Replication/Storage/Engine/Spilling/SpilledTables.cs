using Replication.Errors;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Spilling;

/// <summary>Memtables that were written as ordinary tables before their checkpoint. They may end within an entry, so
/// no manifest lists them until that checkpoint, and a start deletes them.</summary>
/// <param name="Trees">The runs, all at level 0, and the segments of each tree.</param>
/// <param name="ValueFiles">The large values of those runs.</param>
internal sealed record SpilledTables(TableTree[] Trees, Table[] ValueFiles)
{
    public static SpilledTables None { get; } = new([.. Enumerable.Repeat(TableTree.Empty, Manifest.TreeCount)], []);

    /// <summary>Gets whether only history flushes wrote them, and no large entry.</summary>
    public bool IsHistoryOnly { get; init; }

    public IEnumerable<Table> AllTables =>
        Trees.SelectMany(tree => tree.Tables.Concat(tree.Segments)).Concat(ValueFiles);

    /// <summary>Gets the runs of a tree with a newer one. Keys that are written in order stay in one run.</summary>
    public SortedRun[] RunsWith(int tree, Table[] newer) => Trees[tree].Runs switch
    {
        var runs when newer is [] => runs,
        [var last, .. var older] when last.Tables[^1].Info.LastKey.SequenceCompareTo(newer[0].Info.FirstKey) < 0 =>
            [new(0, [.. last.Tables, .. newer]), .. older],
        var runs => [new(0, newer), .. runs],
    };

    /// <summary>Adds the segments of a history flush that began before these tables were written.</summary>
    public SpilledTables After(SpilledTables history)
    {
        TableTree[] trees = [.. Trees];
        ref TableTree system = ref trees[(int)KeySpace.System];
        Table[] segments = [.. history.Trees[(int)KeySpace.System].Segments, .. system.Segments];
        Invariant.Check(TableTree.TrySort(segments), "flushed history is not truncated");
        system = system with { Segments = segments };
        return this with { Trees = trees };
    }

    /// <summary>Finds the newest <see cref="Block"/> entry of a key, which may be a tombstone.</summary>
    public Lookup Find(int tree, bool isRecord, ReadOnlySpan<byte> key, ulong hash, ReadMode mode, out byte[]? entry)
    {
        if (isRecord)
        {
            return Table.Find(Trees[tree].Segments, key, hash, mode, out entry);
        }

        entry = null;
        foreach (SortedRun run in Trees[tree].Runs)
        {
            if (Table.Find(run.Tables, key, hash, mode, out entry) is not Lookup.Absent and var lookup)
            {
                return lookup;
            }
        }

        return Lookup.Absent;
    }

    /// <summary>Opens a cursor for each run, newest first.</summary>
    public IEnumerable<Cursor> Cursors(int tree, bool ofRecords, bool reverse, ReadMode mode) => ofRecords
        ? [new TableCursor(Trees[tree].Segments, reverse, mode)]
        : Trees[tree].Runs.Select(run => new TableCursor(run.Tables, reverse, mode));
}
