using System.Runtime.InteropServices;
using Replication.Primitives;

namespace Replication.Storage.Memtables;

/// <summary>The records that were appended to a stream since a checkpoint, at consecutive positions. One thread writes.
/// A reader on any thread names a count of records, and sees exactly those.</summary>
/// <remarks>The value of a record stays in its entry if that is lent, and is copied otherwise.</remarks>
internal sealed class RecordMemtable
{
    // A record's words: the sizes of its fields and its value, its entry's number (0 for none), and the value's offset
    // in that entry. The fields follow, and then a value that is not in an entry.
    private const int ValueBytesWord = 1;
    private const int EntryWord = 2;
    private const int OffsetWord = 3;
    private const int FieldsAt = 4 * sizeof(int);

    private readonly Arena _records;
    private volatile uint[] _addresses;
    private volatile ReadOnlyMemory<byte>[] _entries;
    private int _count;
    private int _entryCount;
    private long _entryBytes;

    private RecordMemtable(long first, RecordMemtable? earlier, int kept)
    {
        (First, _count, _records) = (first, kept, earlier?._records ?? new());
        _addresses = [.. (earlier?._addresses).AsSpan(0, kept), 0, 0];
        (_entries, _entryCount, _entryBytes) =
            earlier is null ? ([], 0, 0) : (earlier._entries, earlier._entryCount, earlier._entryBytes);
    }

    public long First { get; }

    public long Bytes => _records.Bytes + ((long)_addresses.Length * sizeof(uint)) + _entryBytes;

    /// <summary>Gets the memtable to which a position is appended. It replaces the records from there on, and after a
    /// gap all of them. Readers of this memtable are not affected.</summary>
    public static RecordMemtable Before(long position, RecordMemtable? current)
    {
        long kept = position - current?.First ?? -1;
        return kept == current?._count ? current
            : kept > 0 && kept < current!._count ? new(current.First, current, (int)kept)
            : new(position, current, 0);
    }

    /// <summary>Appends a record.</summary>
    /// <param name="fields">The start of its payload.</param>
    /// <param name="value">The rest.</param>
    /// <param name="entry">Memory that holds the value and outlasts all readers; empty to copy the value.</param>
    public RecordView Append(ReadOnlySpan<byte> fields, ReadOnlySpan<byte> value, ReadOnlyMemory<byte> entry)
    {
        bool isLent = entry.Span.Overlaps(value, out int offset);
        if (isLent && (_entryCount == 0 || !_entries[_entryCount - 1].Equals(entry)))
        {
            _entries = WithRoom(_entries, _entryCount);
            _entries[_entryCount++] = entry;
            _entryBytes += PooledBuffer.FootprintOf(entry);
        }

        uint address = _records.Allocate(FieldsAt + fields.Length + (isLent ? 0 : value.Length));
        Span<byte> bytes = _records[address];
        Span<int> words = MemoryMarshal.Cast<byte, int>(bytes);
        (words[0], words[ValueBytesWord]) = (fields.Length, value.Length);
        (words[EntryWord], words[OffsetWord]) = (isLent ? _entryCount : 0, offset);
        fields.CopyTo(bytes[FieldsAt..]);
        (isLent ? default : value).CopyTo(bytes[(FieldsAt + fields.Length)..]);
        _addresses = WithRoom(_addresses, _count);
        _addresses[_count++] = address;
        return new(this, _count);
    }

    /// <summary>Gets the two parts of a record's payload. The bytes never change.</summary>
    public (ReadOnlyMemory<byte> Fields, ReadOnlyMemory<byte> Value) this[long position]
    {
        get
        {
            uint address = _addresses[position - First];
            ReadOnlySpan<int> words = MemoryMarshal.Cast<byte, int>(_records[address]);
            return (_records.Memory(address, FieldsAt, words[0]), words[EntryWord] == 0
                ? _records.Memory(address, FieldsAt + words[0], words[ValueBytesWord])
                : _entries[words[EntryWord] - 1].Slice(words[OffsetWord], words[ValueBytesWord]));
        }
    }

    private static T[] WithRoom<T>(T[] items, int count)
    {
        if (count == items.Length)
        {
            Array.Resize(ref items, Math.Max(2, 2 * count));
        }

        return items;
    }
}

/// <summary>The first records of a memtable. The default is empty.</summary>
internal readonly record struct RecordView(RecordMemtable? Memtable, int Count)
{
    public long First => Memtable?.First ?? 0;

    public long Next => First + Count;

    public bool Contains(long position) => position >= First && position < Next;
}
