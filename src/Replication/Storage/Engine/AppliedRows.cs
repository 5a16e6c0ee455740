using Replication.Errors;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Manifests;
using Replication.Storage.Memtables;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine;

/// <summary>Reads and writes the applied state, and counts its rows. For the engine's owner.</summary>
internal sealed class AppliedRows
{
    private const int MaxFetchedRows = 4096;
    private const int MaxFetchedBytes = 2 << 20;
    private const int ReportStepBytes = 16 << 10;

    // Reading a block that is not cached takes about as long as writing this much to the memtables.
    private const int ReplayBytesPerRead = 512;

    private readonly RowCounts[] _counts;

    // What the tables said since the last publication. A write asks whether it would block, reads the row that it
    // replaces and counts it, all with one search, and an eviction in between cannot make it wait.
    private Dictionary<ulong, byte[]>? _fetched;
    private LentEntries? _lent;
    private LentEntries? _frozenLent;
    private long _fetchedBytes;
    private long _frozenBytes;
    private long _flushedHistoryBytes;
    private long _reportedBytes;
    private long _replacedTableRows;

    /// <summary>Starts at a durable state, and takes over its pin.</summary>
    public AppliedRows(PinnedManifest tables)
    {
        Manifest manifest = tables.Manifest;
        State = new(tables) { Id = manifest.Id, Timestamp = manifest.Timestamp, IsSwapped = manifest.IsSwapped };
        _counts = Array.ConvertAll(manifest.Trees, tree => tree.Counts);
        for (int tree = 0; tree < Manifest.TreeCount; tree++)
        {
            State[tree].Bounds = manifest.Trees[tree].Bounds;
        }

        (LargestValueBytes, InitialBytes) = (manifest.LargestValueBytes, DataBytes);
    }

    public EngineState State { get; }

    /// <summary>Gets where the memtables are counted.</summary>
    public ApplyBudget? Budget { get; init; }

    public int LargestValueBytes { get; private set; }

    public long MemtableBytes => _frozenBytes + ActiveBytes;

    /// <summary>Gets the size of the memtables that no checkpoint is writing.</summary>
    public long ActiveBytes { get; private set; }

    /// <summary>Gets the work of repeating the writes since the last checkpoint began, in memtable bytes; 0 if they
    /// replaced nothing in a table. A start reads each replaced row again, but soon has a small store cached.</summary>
    public long ReplayBytes => _replacedTableRows == 0 ? 0 : ActiveBytes + ReplayReadBytes;

    public UnflushedWrites Unflushed => new(
        State[State.TreeOf(KeySpace.User)].Rows.Writes, ActiveBytes - HistoryBytes, HistoryBytes, _flushedHistoryBytes,
        ReplayReadBytes);

    /// <summary>Gets the memory that all memtables since the start have taken.</summary>
    public long TotalMemtableBytes { get; private set; }

    /// <summary>Gets the size of the rows that were deleted since the last checkpoint began, or that shrank.</summary>
    public long DeletedBytes { get; private set; }

    public long InitialBytes { get; }

    public long DataBytes => CountsOf(KeySpace.User) is var counts ? counts.KeyBytes + counts.ValueBytes : 0;

    private long ReplayReadBytes => Math.Min(_replacedTableRows * ReplayBytesPerRead, DataBytes / 3);

    private long HistoryBytes => State[(int)KeySpace.System].Records.Memtable?.Bytes ?? 0;

    /// <summary>Counts the rows and records of a key space together.</summary>
    public RowCounts CountsOf(KeySpace space)
    {
        int tree = State.TreeOf(space);
        (long keys, long keyBytes, long valueBytes, long recordBytes) = _counts[tree];
        long records = State[tree].Bounds.Count;
        return new(keys + records, keyBytes + (records * StreamBounds.KeyBytes), valueBytes + recordBytes, recordBytes);
    }

    public Lookup Find(KeySpace space, ReadOnlySpan<byte> key, ReadMode mode, out Row row) =>
        Find(space, key, BloomFilter.HashOf(key), mode, out row);

    public void Write(KeySpace space, in KeyValueMutation mutation, in KeyRevisions revisions)
    {
        ReadOnlySpan<byte> key = mutation.Key.Span;
        int tree = State.TreeOf(space);
        if (State[tree].Bounds is var bounds && bounds.Contains(key))
        {
            Invariant.Check(
                mutation.IsDelete && StreamBounds.PositionOf(key) == bounds.First, "a stream changes only at its ends");
            Keep(space, bounds.First + 1, bounds.Next);
            return;
        }

        ulong hash = BloomFilter.HashOf(key);
        Row old = default;
        bool isNew = tree != Manifest.UncountedTree
            && Find(space, key, hash, ReadMode.ForWrite, out old) == Lookup.Absent;
        Write(space, mutation, hash, revisions, old, isNew);
    }

    /// <inheritdoc cref="IRevisionEngine.Replace"/>
    public void Replace(in Row? row, in KeyValueMutation mutation, in KeyRevisions revisions) => Write(
        KeySpace.User, mutation, BloomFilter.HashOf(mutation.Key.Span), revisions,
        in Nullable.GetValueRefOrDefaultRef(in row), isNew: row is null);

    /// <inheritdoc cref="IRevisionEngine.Delete"/>
    public void Delete(in Row row)
    {
        ReadOnlySpan<byte> key = row.Key.Span;
        int tree = State.TreeOf(KeySpace.User);
        _replacedTableRows += row.IsBorrowed || State.Tables.FileBytes == 0 ? 0 : 1;
        Count(ref _counts[tree], addedKeys: -1, key.Length, -row.ValueBytes);
        State[tree].Rows = Write(State[tree].Rows, key, BloomFilter.HashOf(key), Payload.Tombstone, [], isNew: false);
    }

    /// <inheritdoc cref="IRevisionEngine.ReplaceMark"/>
    public void ReplaceMark(ReadOnlyMemory<byte> key, bool exists, in KeyRevisions? fields)
    {
        ReadOnlySpan<byte> bytes = key.Span;
        Span<byte> buffer = stackalloc byte[Row.MaxFieldBytes];
        ReadOnlySpan<byte> payload = fields is { } numbers
            ? Row.WriteFields(buffer, 0, State.Id.Index, State.Timestamp, numbers)
            : Payload.Tombstone;
        int tree = State.TreeOf(KeySpace.System);
        Count(ref _counts[tree], (fields is null ? 0 : 1) - (exists ? 1 : 0), bytes.Length, 0);
        State[tree].Rows = Write(State[tree].Rows, bytes, BloomFilter.HashOf(bytes), payload, [], isNew: !exists);
    }

    /// <summary>Appends a record. Its value is not copied if it lies within <paramref name="entry"/>, which never
    /// changes.</summary>
    public void Append(
        KeySpace space, long position, ReadOnlySpan<byte> value, in KeyRevisions numbers, ReadOnlyMemory<byte> entry)
    {
        int tree = State.TreeOf(space);
        ref SpaceState stream = ref State[tree];
        Invariant.Check(stream.Bounds.Accepts(position), "a stream has no gaps");
        Span<byte> fields = Row.WriteFields(
            stackalloc byte[Row.MaxFieldBytes], value.Length, State.Id.Index, State.Timestamp, numbers);
        if (PooledBuffer.IsPooled(entry) && entry.Span.Overlaps(value))
        {
            Borrow(entry);
        }

        long before = stream.Records.Memtable?.Bytes ?? 0;
        stream.Records = RecordMemtable.Before(position, stream.Records.Memtable).Append(fields, value, entry);
        Grown(stream.Records.Memtable!.Bytes - before);
        stream.Bounds = stream.Bounds.Through(position);
        _counts[tree] = _counts[tree] with { RecordBytes = _counts[tree].RecordBytes + value.Length };
    }

    /// <summary>Drops the records of a stream that are outside a range of positions.</summary>
    public void Keep(KeySpace space, long from, long before)
    {
        int tree = State.TreeOf(space);
        StreamBounds old = State[tree].Bounds;
        from = Math.Clamp(from, old.First, old.Next);
        StreamBounds kept = new(from, Math.Clamp(before, from, old.Next));
        if (kept != old)
        {
            State[tree].Bounds = kept;
            double share = (double)kept.Count / old.Count;
            _counts[tree] = _counts[tree] with { RecordBytes = (long)(_counts[tree].RecordBytes * share) };
        }
    }

    /// <summary>Starts new memtables, and returns the state that a checkpoint must write.</summary>
    public (EngineState State, RowCounts[] Counts) Freeze()
    {
        EngineState frozen = State.Frozen = State.Copy();
        (_frozenBytes, DeletedBytes, _replacedTableRows, State.Spilled) = (ActiveBytes, 0, 0, null);
        (_flushedHistoryBytes, _frozenLent) = (0, _lent);
        StartMemtables();
        return (frozen, [.. _counts]);
    }

    /// <summary>Starts a new memtable for the history alone, and returns a state that has only the old one.</summary>
    public EngineState FreezeHistory()
    {
        _frozenBytes = HistoryBytes;
        _flushedHistoryBytes += _frozenBytes;
        ActiveBytes -= _frozenBytes;

        ref SpaceState system = ref State[(int)KeySpace.System];
        EngineState frozen = new(State.Tables) { Id = State.Id, Spilled = State.Spilled };
        frozen[(int)KeySpace.System] = system with { Rows = default };
        system.Records = default;
        (State.Frozen, State.Spilled) = (frozen, null);
        return frozen;
    }

    /// <summary>Moves the memtables to files, even within an entry. Rows and snapshots stay valid.</summary>
    public void Spill(TableFolder folder, Action<int>? beforeWrite)
    {
        State.Spilled = new MemtableFlush(folder, State, _counts) { BeforeWrite = beforeWrite }.Spill();
        StartMemtables();
        Pin(State.Tables.Retain());
        Report(MemtableBytes);
    }

    /// <summary>Continues on newer tables, and takes over their pin.</summary>
    public void Adopt(PinnedManifest tables, bool includesFrozen)
    {
        if (includesFrozen)
        {
            (State.Frozen, _frozenBytes, _frozenLent) = (null, 0, null);
            Report(MemtableBytes);
        }

        Pin(tables);
        ForgetFetched();
    }

    public void ForgetFetched()
    {
        _fetched?.Clear();
        _fetchedBytes = 0;
    }

    /// <summary>Reports that the memtables are no longer used.</summary>
    public void Abandon() => Report(0);

    private void StartMemtables()
    {
        for (int tree = 0; tree < Manifest.TreeCount; tree++)
        {
            State[tree] = new SpaceState { Bounds = State[tree].Bounds };
        }

        (ActiveBytes, _fetched, _fetchedBytes, _lent) = (0, null, 0, null);
    }

    private void Borrow(ReadOnlyMemory<byte> entry)
    {
        if (_lent is null)
        {
            _lent = new();
            Pin(State.Tables.Retain());
        }

        _lent.Add(entry);
    }

    private void Pin(PinnedManifest tables)
    {
        using PinnedManifest before = State.Tables;
        using PinnedManifest listed = tables;
        Table[] spilled = [.. State.Spilled?.AllTables ?? [], .. State.Frozen?.Spilled?.AllTables ?? []];
        LentEntries[] lent = [.. new[] { _lent, _frozenLent }.OfType<LentEntries>()];
        State.Tables = spilled is [] && lent is [] ? listed.Retain() : new PinnedManifest(listed, spilled, lent);
    }

    private void Report(long bytes)
    {
        Budget?.AddMemtableBytes(bytes - _reportedBytes);
        _reportedBytes = bytes;
    }

    private void Count(ref RowCounts counts, int addedKeys, int keyBytes, int addedValueBytes)
    {
        long before = counts.RowBytes;
        counts = new(
            counts.Keys + addedKeys,
            counts.KeyBytes + (addedKeys * keyBytes),
            counts.ValueBytes + addedValueBytes,
            counts.RecordBytes);
        DeletedBytes = Math.Max(0, DeletedBytes + before - counts.RowBytes);
    }

    private void Write(
        KeySpace space, in KeyValueMutation mutation, ulong hash, in KeyRevisions revisions, in Row old, bool isNew)
    {
        if (isNew && mutation.IsDelete)
        {
            return;
        }

        int tree = State.TreeOf(space);
        ReadOnlySpan<byte> key = mutation.Key.Span;
        ReadOnlySpan<byte> value = mutation.IsDelete ? default : mutation.Value.Span;
        if (tree != Manifest.UncountedTree)
        {
            _replacedTableRows += isNew || old.IsBorrowed ? 0 : 1;
            Count(ref _counts[tree], isNew ? 1 : mutation.IsDelete ? -1 : 0, key.Length, value.Length - old.ValueBytes);
        }

        LargestValueBytes = space == KeySpace.System ? LargestValueBytes : Math.Max(LargestValueBytes, value.Length);
        Span<byte> buffer = stackalloc byte[Row.MaxFieldBytes];
        ReadOnlySpan<byte> fields = mutation.IsDelete
            ? Payload.Tombstone
            : Row.WriteFields(buffer, value.Length, State.Id.Index, State.Timestamp, revisions);
        State[tree].Rows = Write(State[tree].Rows, key, hash, fields, value, isNew);
    }

    private MemtableView Write(
        MemtableView view, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> fields, ReadOnlySpan<byte> value,
        bool isNew)
    {
        long before = view.Memtable?.Bytes ?? 0;
        view = (view.Memtable ?? new Memtable()).Write(key, hash, fields, value, isNew);
        Grown(view.Memtable!.Bytes - before);
        return view;
    }

    private void Grown(long added)
    {
        ActiveBytes += added;
        TotalMemtableBytes += added;
        if (MemtableBytes - _reportedBytes >= ReportStepBytes)
        {
            Report(MemtableBytes);
        }
    }

    private Lookup Find(KeySpace space, ReadOnlySpan<byte> key, ulong hash, ReadMode mode, out Row row)
    {
        if (State.FindRecent(space, key, hash, out row) is { } recent)
        {
            return recent;
        }

        // One key has a different slot in each tree, and another once a trim has removed it from the stream.
        int tree = State.TreeOf(space);
        ulong slot = hash + (ulong)(2 * tree) + (State[tree].Bounds.Contains(key) ? 1UL : 0);
        if (!(_fetched ??= []).TryGetValue(slot, out byte[]? entry) || !Block.KeyOf(entry).SequenceEqual(key))
        {
            entry = State.FindStored(space, key, hash, mode);

            // Making room would forget rows that were promised not to block.
            bool isFull = _fetched.Count == MaxFetchedRows || _fetchedBytes >= MaxFetchedBytes;
            if (entry is null || (mode == ReadMode.MemoryOnly && isFull))
            {
                return Lookup.WouldBlock;
            }

            if (isFull)
            {
                ForgetFetched();
            }

            _fetched[slot] = entry;
            _fetchedBytes += entry.Length;
        }

        return Row.Read(space, entry, out row);
    }
}
