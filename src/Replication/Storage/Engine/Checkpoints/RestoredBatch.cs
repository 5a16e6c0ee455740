using System.Buffers.Binary;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Records of the value log that come into the tree together, in the order of their keys: neighbours share
/// most of the way down, which for scattered keys waits for memory at each step.</summary>
internal sealed class RestoredBatch
{
    private const int RecordsMax = 1 << 17;
    private const int KeyBytesMax = 1 << 22;

    private Record[] _records = [];
    private ulong[] _beginnings = [];
    private int[] _order = [];
    private byte[] _keys = [];
    private int _keyBytes;

    public int Count { get; private set; }

    /// <summary>Gets or sets the bytes of its records and of the void records between them.</summary>
    public long Bytes { get; set; }

    public bool IsFull => Count == RecordsMax || _keyBytes > KeyBytesMax;

    public ref readonly Record this[int at] => ref _records[at];

    /// <summary>Gets the places of the sorted records in the order of their keys, those of one key in order of
    /// address.</summary>
    public ReadOnlySpan<int> InOrderOfKeys => _order.AsSpan(0, Count);

    /// <summary>Adds a record.</summary>
    /// <param name="head">The part of it before the key.</param>
    /// <param name="key">The key.</param>
    /// <param name="valueBytes">Length of the value.</param>
    /// <param name="address">Where it lies.</param>
    public void Add(in ValueRecord head, ReadOnlySpan<byte> key, int valueBytes, long address)
    {
        if (_keys.Length - _keyBytes < key.Length)
        {
            Array.Resize(ref _keys, Math.Max(2 * _keys.Length, _keyBytes + Math.Max(key.Length, 1 << 10)));
        }

        if (Count == _records.Length)
        {
            Array.Resize(ref _records, Math.Clamp(8 * Count, 32, RecordsMax));
        }

        key.CopyTo(_keys.AsSpan(_keyBytes));
        _records[Count++] = new Record(head, _keyBytes, valueBytes, address, Bytes);
        Bytes += head.KeyAt + key.Length + valueBytes;
        _keyBytes += key.Length;
    }

    public ReadOnlySpan<byte> KeyOf(int at) => _keys.AsSpan(_records[at].KeyAt, _records[at].Head.KeyBytes);

    public void Clear()
    {
        Count = 0;
        _keyBytes = 0;
        Bytes = 0;
    }

    /// <summary>Sorts what is there; nothing may be added behind it.</summary>
    public void SortByKeys()
    {
        if (_order.Length < Count)
        {
            (_beginnings, _order) = (new ulong[Count], new int[Count]);
        }

        int shared = SharedBytes();
        Span<ulong> beginnings = _beginnings.AsSpan(0, Count);
        Span<int> order = _order.AsSpan(0, Count);
        for (int at = 0; at < order.Length; at++)
        {
            beginnings[at] = BeginningOf(KeyOf(at)[shared..]);
            order[at] = at;
        }

        beginnings.Sort(order);
        for (int first = 0; first < order.Length;)
        {
            int next = first + 1;
            while (next < order.Length && beginnings[next] == beginnings[first])
            {
                next++;
            }

            if (next > first + 1)
            {
                order[first..next].Sort(Compare);
            }

            first = next;
        }
    }

    // In the order of keys as far as it goes: what follows, and zeros at the end, it doesn't tell.
    private static ulong BeginningOf(ReadOnlySpan<byte> key)
    {
        if (key.Length >= sizeof(ulong))
        {
            return BinaryPrimitives.ReadUInt64BigEndian(key);
        }

        Span<byte> padded = stackalloc byte[sizeof(ulong)];
        key.CopyTo(padded);
        return BinaryPrimitives.ReadUInt64BigEndian(padded);
    }

    private int SharedBytes()
    {
        int shared = Count == 0 ? 0 : _records[0].Head.KeyBytes;
        for (int at = 1; at < Count && shared > 0; at++)
        {
            shared = KeyOf(0)[..shared].CommonPrefixLength(KeyOf(at));
        }

        return shared;
    }

    private int Compare(int one, int other)
    {
        int order = KeyOf(one).SequenceCompareTo(KeyOf(other));
        return order != 0 ? order : one.CompareTo(other);
    }

    /// <summary>A record without its key and value.</summary>
    /// <param name="Head">The part of it before the key.</param>
    /// <param name="KeyAt">Where its key lies.</param>
    /// <param name="ValueBytes">Length of the value.</param>
    /// <param name="Address">Where it lies in the value log.</param>
    /// <param name="BytesBefore">The record bytes before it in the batch.</param>
    internal readonly record struct Record(ValueRecord Head, int KeyAt, int ValueBytes, long Address, long BytesBefore);
}
