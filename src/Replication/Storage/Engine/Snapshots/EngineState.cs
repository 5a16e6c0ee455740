using System.Runtime.CompilerServices;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Manifests;
using Replication.Storage.Memtables;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>What was written to one key space since a checkpoint began, and the bounds of its stream.</summary>
internal record struct SpaceState(MemtableView Rows, RecordView Records, StreamBounds Bounds);

/// <summary>The engine's content after one entry: memtables over the tables of a manifest. The owner changes its own
/// instance and hands out copies, which never change.</summary>
/// <remarks>A stream's newest write at a position within its bounds is always the valid one, so a trim or a
/// truncation only moves the bounds.</remarks>
internal sealed class EngineState(PinnedManifest tables)
{
    private Spaces _spaces;

    public PinnedManifest Tables { get; set; } = tables;

    /// <summary>Gets or sets the state whose memtables a checkpoint or a history flush is writing.</summary>
    public EngineState? Frozen { get; set; }

    /// <summary>Gets or sets the rows that are older than the memtables and newer than <see cref="Frozen"/>.
    /// <see cref="Tables"/> pins their files.</summary>
    public SpilledTables? Spilled { get; set; }

    public LogId Id { get; set; }

    public HybridTimestamp Timestamp { get; set; }

    public IEngineMetadata? Metadata { get; set; }

    public bool IsSwapped { get; set; }

    public ref SpaceState this[int tree] => ref _spaces[tree];

    public EngineState Copy() => new(Tables)
    {
        _spaces = _spaces,
        Frozen = Frozen,
        Spilled = Spilled,
        Id = Id,
        Timestamp = Timestamp,
        Metadata = Metadata,
        IsSwapped = IsSwapped,
    };

    public int TreeOf(KeySpace space) =>
        IsSwapped && space is KeySpace.User or KeySpace.Staging ? KeySpace.Staging - space : (int)space;

    /// <summary>Looks in the memtables; null if only the tables can tell.</summary>
    public Lookup? FindRecent(KeySpace space, ReadOnlySpan<byte> key, ulong hash, out Row row)
    {
        row = default;
        int tree = TreeOf(space);
        bool isRecord = _spaces[tree].Bounds.Contains(key);
        for (EngineState? state = this; state is not null; state = state.Frozen)
        {
            if (isRecord && state[tree].Records.Contains(StreamBounds.PositionOf(key)))
            {
                var (fields, value) = state[tree].Records.Memtable![StreamBounds.PositionOf(key)];
                row = new Row(space, key.ToArray(), fields, isBorrowed: true) { Stored = value };
                return Lookup.Found;
            }

            (Memtable? memtable, int writes) = isRecord ? default : state[tree].Rows;
            if (memtable?.Keys.Find(key, hash) is > 0 and uint node
                && memtable.PayloadOf(node, writes) is { IsEmpty: false } payload)
            {
                if (Payload.IsTombstone(payload.Span))
                {
                    return Lookup.Absent;
                }

                row = new Row(space, memtable.Keys.KeyMemoryOf(node), payload, isBorrowed: true);
                return Lookup.Found;
            }

            if (state.Spilled is not null)
            {
                return null;
            }
        }

        return isRecord || Tables.Manifest.Trees[tree].Runs.Length > 0 ? null : Lookup.Absent;
    }

    /// <summary>Looks in the tables.</summary>
    /// <returns>A <see cref="Block"/> entry, which is a tombstone for an absent key; null if it would block.</returns>
    public byte[]? FindStored(KeySpace space, ReadOnlySpan<byte> key, ulong hash, ReadMode mode)
    {
        int index = TreeOf(space);
        TableTree tree = Tables.Manifest.Trees[index];
        byte[]? entry;
        if ((Spilled ?? Frozen?.Spilled) is not null && FindSpilled(index, key, hash, mode, out entry) != Lookup.Absent)
        {
            return entry;
        }

        if (_spaces[index].Bounds.Contains(key))
        {
            return Table.Find(tree.Segments, key, hash, mode, out entry) != Lookup.Absent
                ? entry
                : throw tree.Segments[Table.LowerBound(tree.Segments.AsSpan(..^1), key)]
                    .Damaged(0, $"record {StreamBounds.PositionOf(key)} is missing");
        }

        foreach (SortedRun run in tree.Runs)
        {
            if (Table.Find(run.Tables, key, hash, mode, out entry) != Lookup.Absent)
            {
                return entry;
            }
        }

        return Block.NewEntry(key, Payload.Tombstone);
    }

    public bool NeedsDisk(in Row row)
    {
        if (!row.HasAddress)
        {
            return false;
        }

        using BlockLease value = ReadApart(row, ReadMode.MemoryOnly);
        return value.IsMissing;
    }

    public ReadOnlyMemory<byte> ValueOf(in Row row, ReadMode mode, ReadAhead? ahead = null)
    {
        if (!row.HasAddress)
        {
            return row.Stored;
        }

        using BlockLease value = ReadApart(row, mode, ahead);
        return value.Bytes.ToArray();
    }

    public KeyValueRecord RecordOf(in Row row, ReadMode mode, ReadAhead? ahead = null)
    {
        ReadOnlyMemory<byte> key = row.Key;
        ReadOnlyMemory<byte> value = ValueOf(row, mode, ahead);
        if (row.IsBorrowed)
        {
            byte[] copy = [.. value.Span, .. key.Span];
            (value, key) = (copy.AsMemory(0, value.Length), copy.AsMemory(value.Length));
        }

        return new(key, value, row.Index, row.Timestamp) { Space = row.Space, Revisions = row.Revisions };
    }

    /// <summary>Opens a cursor over the live rows and records of a range.</summary>
    public Cursor OpenCursor(
        KeySpace space, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before, bool reverse, ReadMode mode)
    {
        int index = TreeOf(space);
        TableTree tree = Tables.Manifest.Trees[index];
        List<Cursor> sources = RecentCursors(index, ofRecords: false, reverse, mode);
        foreach (SortedRun run in tree.Runs)
        {
            sources.Add(new TableCursor(run.Tables, reverse, mode));
        }

        LiveCursor rows = new(MergeCursor.Of(sources, reverse), from, before, reverse, _spaces[index].Rows);
        if (_spaces[index].Bounds is not { Count: > 0 } bounds)
        {
            return rows;
        }

        (byte[] first, byte[] next) = (StreamBounds.KeyOf(bounds.First), StreamBounds.KeyOf(bounds.Next));
        from = from.Span.SequenceCompareTo(first) > 0 ? from : first;
        before = !before.IsEmpty && before.Span.SequenceCompareTo(next) < 0 ? before : next;
        if (from.Span.SequenceCompareTo(before.Span) >= 0)
        {
            return rows;
        }

        sources = RecentCursors(index, ofRecords: true, reverse, mode);
        sources.Add(new TableCursor(tree.Segments, reverse, mode));
        LiveCursor records = new(MergeCursor.Of(sources, reverse), from, before, reverse, newest: default);
        return new MergeCursor([records, rows], reverse);
    }

    // Continues where FindRecent stopped, which may be above the frozen memtables.
    private Lookup FindSpilled(int tree, ReadOnlySpan<byte> key, ulong hash, ReadMode mode, out byte[]? entry)
    {
        entry = null;
        bool isRecord = _spaces[tree].Bounds.Contains(key);
        Lookup lookup = Spilled?.Find(tree, isRecord, key, hash, mode, out entry) ?? Lookup.Absent;
        if (lookup != Lookup.Absent || Frozen is null)
        {
            return lookup;
        }

        if (isRecord && Frozen[tree].Records.Contains(StreamBounds.PositionOf(key)))
        {
            var (fields, value) = Frozen[tree].Records.Memtable![StreamBounds.PositionOf(key)];
            entry = Block.NewEntry(key, [.. fields.Span, .. value.Span]);
            return Lookup.Found;
        }

        (Memtable? memtable, int writes) = isRecord ? default : Frozen[tree].Rows;
        if (memtable?.Keys.Find(key, hash) is > 0 and uint node)
        {
            entry = Block.NewEntry(key, memtable.PayloadOf(node, writes).Span);
            return Lookup.Found;
        }

        return Frozen.Spilled?.Find(tree, isRecord, key, hash, mode, out entry) ?? Lookup.Absent;
    }

    private List<Cursor> RecentCursors(int tree, bool ofRecords, bool reverse, ReadMode mode)
    {
        List<Cursor> cursors = [];
        for (EngineState? state = this; state is not null; state = state.Frozen)
        {
            if (ofRecords && state[tree].Records.Count > 0)
            {
                cursors.Add(new RecordCursor(state[tree].Records, reverse));
            }
            else if (!ofRecords && state[tree].Rows is ({ } memtable, int writes))
            {
                cursors.Add(new MemtableCursor(memtable, writes, reverse));
            }

            if (state.Spilled is { } spilled)
            {
                cursors.AddRange(spilled.Cursors(tree, ofRecords, reverse, mode));
            }
        }

        return cursors;
    }

    private BlockLease ReadApart(in Row row, ReadMode mode, ReadAhead? ahead = null)
    {
        var address = ValueAddress.AtEndOf(row.Stored.Span);
        Table file = Tables.FileOf(address);
        BlockLease value = file.Read(address.Block, mode, ahead: ahead);
        if (value.IsMissing || value.Bytes.Length == row.ValueBytes)
        {
            return value;
        }

        value.Dispose();
        throw file.Damaged(address.Block.Offset, "a value's length differs from that in its row");
    }

    [InlineArray(Manifest.TreeCount)]
    private struct Spaces
    {
        private SpaceState _first;
    }
}
