using Replication.Hosting;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>One state of the built-in engine. It keeps that state's memtables and files until it is disposed.
/// Thread-safe. Unless they say otherwise, its reads may wait for the disk.</summary>
/// <param name="state">The state, whose tables were retained for this snapshot.</param>
/// <param name="scans">How scans and large values use the cache.</param>
internal sealed class EngineSnapshot(EngineState state, ReadMode scans = ReadMode.Cached) : IKeyValueSnapshot
{
    // A get first asks whether it needs the disk, and should not search the tables twice.
    private volatile byte[]? _lastUserEntry;
    private bool _isDisposed;

    public LogId Id => state.Id;

    public HybridTimestamp Timestamp => state.Timestamp;

    public IEngineMetadata? Metadata => state.Metadata;

    /// <inheritdoc cref="Manifest.IndexedOffset"/>
    public long IndexedOffset => state.Tables.Manifest.IndexedOffset;

    private EngineState State
    {
        get
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return state;
        }
    }

    /// <summary>Finds a live key without reading a large value.</summary>
    public Row? Find(KeySpace space, ReadOnlySpan<byte> key) =>
        Find(space, key, scans == ReadMode.ForWrite ? scans : ReadMode.Cached, out Row row) == Lookup.Found
            ? row
            : null;

    /// <summary>Finds a live key without waiting for the disk.</summary>
    public Lookup TryFind(KeySpace space, ReadOnlySpan<byte> key, out Row row) =>
        Find(space, key, ReadMode.MemoryOnly, out row);

    public StreamBounds BoundsOf(KeySpace space) => state[state.TreeOf(space)].Bounds;

    /// <summary>Lists the live keys of a range, without reading large values.</summary>
    /// <remarks>A row's key keeps its value alive. Without values, a row has only its key and its numbers.</remarks>
    public IEnumerable<Row> Rows(
        KeySpace space, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before, bool reverse = false,
        bool withValues = true)
    {
        using Cursor cursor = OpenCursor(space, from, before, reverse);
        for (bool hasRow = cursor.Seek(default); hasRow; hasRow = cursor.MoveNext())
        {
            ReadOnlySpan<byte> payload = withValues ? cursor.Content : Payload.WithoutValue(cursor.Content);
            Row.Read(space, Block.NewEntry(cursor.Key, payload), out Row row);
            yield return row;
            ObjectDisposedException.ThrowIf(_isDisposed, this);
        }
    }

    /// <summary>Opens a cursor over a range, which can seek and copies no row.</summary>
    public Cursor OpenCursor(
        KeySpace space, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before, bool reverse = false) =>
        State.OpenCursor(space, from, before, reverse, scans);

    /// <summary>Reads a key that this snapshot found. The history has a cache of its own.</summary>
    public KeyValueRecord RecordOf(Row row) =>
        State.RecordOf(row, row.Space == KeySpace.System ? ReadMode.Uncached : scans);

    /// <summary>Reads one of many keys whose values follow each other in their files.</summary>
    public KeyValueRecord NextRecordOf(in Row row, ReadAhead ahead) => State.RecordOf(row, scans, ahead);

    public bool TryGet(ReadOnlySpan<byte> key, out KeyValueRecord record)
    {
        bool isFound = Find(KeySpace.User, key, ReadMode.Cached, out Row row) == Lookup.Found;
        record = isFound ? state.RecordOf(row, scans) : default;
        return isFound;
    }

    bool IKeyValueSnapshot.NeedsDisk(ReadOnlySpan<byte> key) => State.Tables.FileBytes > 0
        && (TryFind(KeySpace.User, key, out Row row) == Lookup.WouldBlock || state.NeedsDisk(row));

    public IEnumerable<KeyValueRecord> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before)
    {
        using ReadAhead ahead = new(ReadAhead.ScanBytes);
        foreach (Row row in Rows(KeySpace.User, from, before))
        {
            yield return NextRecordOf(row, ahead);
        }
    }

    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true))
        {
            state.Tables.Dispose();
        }
    }

    private Lookup Find(KeySpace space, ReadOnlySpan<byte> key, ReadMode mode, out Row row)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        byte[]? entry = _lastUserEntry;
        if (entry is null || space != KeySpace.User || !Block.KeyOf(entry).SequenceEqual(key))
        {
            ulong hash = BloomFilter.HashOf(key);
            if (state.FindRecent(space, key, hash, out row) is { } recent)
            {
                return recent;
            }

            entry = state.FindStored(space, key, hash, mode);
            if (entry is null)
            {
                return Lookup.WouldBlock;
            }

            _lastUserEntry = space == KeySpace.User ? entry : null;
        }

        return Row.Read(space, entry, out row);
    }
}
