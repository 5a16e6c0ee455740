using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Tables;

namespace Replication.Storage.Payloads;

/// <summary>Follows a log's large records from the payload files to the checkpoint that adopts them.</summary>
/// <remarks>The write-ahead log's writer calls <see cref="Write"/>, and the engine's owner the methods after it.
/// Whatever this class does not know of, such as the entries of an earlier process, the checkpoint copies.</remarks>
/// <param name="folder">The engine's folder.</param>
/// <param name="findRecords">Lists the records from some size in an entry's payload, in order. Any thread may call it.
/// </param>
internal sealed class GroupPayloads(TableFolder folder, Func<ReadOnlyMemory<byte>, int, List<Range>> findRecords)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<WrittenEntry> _unapplied = new();
    private readonly BlockEncoder _encoder = new(folder.Sizes.Compresses);
    private volatile bool _canLink = true;
    private PayloadFile? _file;
    private PayloadAdoption? _applied;
    private WrittenEntry? _applying;
    private int _nextValue;
    private int _unusedBytes;
    private long _lastRefusedFile;

    /// <inheritdoc cref="TableSizes.PayloadFlushBytes"/>
    public int MinFlushBytes => folder.Sizes.PayloadFlushBytes;

    /// <summary>Gets the size from which an entry is pooled, and lends its records to the memtable.</summary>
    public int MinPooledBytes => folder.Sizes.LargeValueBytes;

    /// <summary>Gets the payload that is being applied, if it is that large; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Applying { get; private set; }

    /// <summary>Tells cheaply whether an entry may have a large value.</summary>
    public bool MayTake(in LogEntry entry) =>
        entry.Payload.Length >= folder.Sizes.LargeValueBytes && entry.Kind == EntryKind.Command && _canLink;

    /// <summary>Lists the values of a payload that <see cref="MayTake"/> accepts.</summary>
    public StoredValue[] FindValues(ReadOnlyMemory<byte> payload)
    {
        // The end of the payload stands for all of it.
        TableSizes sizes = folder.Sizes;
        bool compresses = sizes.Compresses && TableFormat.Compresses(payload.Span[^sizes.LargeValueBytes..]);
        List<Range> records = findRecords(payload, compresses ? sizes.LargeValueBytes : sizes.PayloadValueBytes);
        return
        [
            .. records.Select(record => record.GetOffsetAndLength(payload.Length))
                .Select(record => new StoredValue(record.Offset, record.Length, default, 0)),
        ];
    }

    /// <summary>Makes the values of some entries durable in one file.</summary>
    /// <param name="entries">The entries, in the order of the write-ahead log.</param>
    /// <param name="create">Makes a file for a generation and a number; null if that name is taken.</param>
    public void Write(List<LargeEntry> entries, Func<long, long, PayloadFile?> create)
    {
        // A checkpoint normally ends the file first.
        while (_file is null || _file.Length >= 2L * folder.Sizes.TableBytes
            || _file.Name.Generation != folder.Generation || !_file.TryAppend(entries, _encoder))
        {
            // In this order, a number that an installed state also uses never gets that state's generation.
            long generation = folder.Generation;
            _file = create(generation, folder.NextNumber());
        }

        lock (_lock)
        {
            foreach (LargeEntry entry in entries)
            {
                entry.File = _file;
                while (_unapplied.Last?.Value is { } replaced && replaced.Id.Index >= entry.Entry.Id.Index)
                {
                    replaced.File.DeadBytes += replaced.Bytes;
                    _unapplied.RemoveLast();
                }

                _unapplied.AddLast(new WrittenEntry(entry.Entry.Id, _file, entry.Values));
            }
        }
    }

    /// <summary>Announces the entry that is applied next.</summary>
    public void BeginEntry(in LogEntry entry)
    {
        if (entry.Payload.Length < MinPooledBytes)
        {
            (_applying, Applying) = (null, default);
            return;
        }

        WrittenEntry? found = null;
        lock (_lock)
        {
            while (_unapplied.First?.Value is { } first && first.Id.Index <= entry.Id.Index)
            {
                found = first.Id == entry.Id ? first : null;
                first.File.DeadBytes += found is null ? first.Bytes : 0;
                _unapplied.RemoveFirst();
            }
        }

        (_applying, _nextValue, _unusedBytes) = (found, 0, found?.Bytes ?? 0);
        Applying = entry.Payload;
    }

    /// <summary>Notes where an appended record is stored, if it is the very memory of one of the entry's values.
    /// </summary>
    public void Appended(long position, ReadOnlySpan<byte> record)
    {
        if (_applying is not { Values: var values } entry || entry.File.Name.Number <= _lastRefusedFile
            || !Applying.Span.Overlaps(record, out int at))
        {
            return;
        }

        while (_nextValue < values.Length && values[_nextValue].At < at)
        {
            _nextValue++;
        }

        if (_nextValue < values.Length && values[_nextValue] is var value
            && (value.At, value.Length) == (at, record.Length))
        {
            (_applied ??= new(folder, () => _canLink = false)).Add(position, entry, _nextValue);
            _unusedBytes -= value.Block.Length;
        }
    }

    public void EndEntry()
    {
        if (_applying is { } entry && _unusedBytes > 0)
        {
            lock (_lock)
            {
                entry.File.DeadBytes += _unusedBytes;
            }
        }

        (_applying, Applying) = (null, default);
    }

    /// <summary>Has checkpoints copy from the files that exist now, which may also hold purged records.</summary>
    public void RefuseExistingFiles() => (_applied, _lastRefusedFile) = (null, folder.LastNumber);

    /// <summary>Hands the records that were applied since the last call to a checkpoint.</summary>
    public PayloadAdoption? TakeApplied()
    {
        (PayloadAdoption? applied, _applied) = (_applied, null);
        return applied;
    }
}

/// <summary>An entry whose large values are durable in a payload file.</summary>
internal sealed record WrittenEntry(LogId Id, PayloadFile File, StoredValue[] Values)
{
    public int Bytes => Values.Sum(value => value.Block.Length);

    /// <summary>Gets the position at which each value was appended; 0 if it was not.</summary>
    public long[] Positions { get; } = new long[Values.Length];
}
