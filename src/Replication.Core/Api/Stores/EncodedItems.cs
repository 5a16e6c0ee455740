using System.Buffers;
using Replication.Codecs;
using Replication.Primitives;

namespace Replication;

/// <summary>The protobuf field numbers, all below 16, of a list of items and of their parts. 0 omits a number.
/// </summary>
internal sealed record ItemLayout(
    int List, int Key, int Value, int Version, int CreateRevision, int ModRevision, int ChangeCount, int Lease);

/// <summary>Items as a repeated protobuf field, in pooled buffers. For one thread at a time.</summary>
/// <remarks>The sender releases the buffers. Those of a response that is never sent are left to the collector.
/// </remarks>
internal sealed class EncodedItems(ItemLayout layout)
{
    private const int FirstPartBytes = 4 << 10;

    // Below the size of large objects.
    private const int PartBytes = 64 << 10;
    private const int MaxFieldBytes = 1 + Varint.MaxBytes;
    private const int VarintType = 0, BytesType = 2;

    private readonly List<byte[]> _parts = [];
    private readonly ArrayBufferWriter<byte> _lastKey = new();
    private byte[] _part = [];
    private int _used;

    public int Count { get; private set; }

    /// <summary>Gets the encoded size.</summary>
    public int Length { get; private set; }

    /// <summary>Gets what the items count against the size of a page.</summary>
    public long PageBytes { get; private set; }

    public ReadOnlyMemory<byte> LastKey => _lastKey.WrittenMemory;

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, LogIndex version, in KeyRevisions revisions)
    {
        // Protobuf allows any order of fields, so all numbers go between the key and the value.
        Span<byte> middle = stackalloc byte[6 * MaxFieldBytes];
        int at = WriteField(middle, 0, layout.Version, VarintType, version.Value);
        at = WriteField(middle, at, layout.CreateRevision, VarintType, revisions.Create);
        at = WriteField(middle, at, layout.ModRevision, VarintType, revisions.Mod);
        at = WriteField(middle, at, layout.ChangeCount, VarintType, revisions.Changes);
        at = WriteField(middle, at, layout.Lease, VarintType, revisions.Lease);
        middle = middle[..WriteField(middle, at, layout.Value, BytesType, value.Length)];

        Span<byte> start = stackalloc byte[2 * MaxFieldBytes];
        int keyPrefixBytes = WriteField(start, 0, layout.Key, BytesType, key.Length);
        at = WriteField(start, 0, layout.List, BytesType, keyPrefixBytes + key.Length + middle.Length + value.Length);
        Write(start[..WriteField(start, at, layout.Key, BytesType, key.Length)]);
        Write(key);
        Write(middle);
        Write(value);

        _lastKey.ResetWrittenCount();
        _lastKey.Write(key);
        (Count, PageBytes) = (Count + 1, PageBytes + key.Length + value.Length + KeyValuePage.ItemOverheadBytes);
    }

    /// <summary>Lists the bytes, once. Each part returns to the pool when the next one is asked for.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Drain()
    {
        for (int i = 0; i < _parts.Count; i++)
        {
            byte[] part = _parts[i];
            ObjectDisposedException.ThrowIf(part.Length == 0, this);
            (_parts[i], _part) = ([], []);
            yield return part.AsMemory(0, i == _parts.Count - 1 ? _used : part.Length);
            ArrayPool<byte>.Shared.Return(part);
        }
    }

    private static int WriteField(Span<byte> buffer, int at, int number, int type, long value)
    {
        if (number == 0 || value == 0)
        {
            return at;
        }

        buffer[at] = (byte)((number << 3) | type);
        Span<byte> rest = buffer[(at + 1)..];
        Varint.Write(ref rest, value);
        return buffer.Length - rest.Length;
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        Length += bytes.Length;
        while (bytes.Length > _part.Length - _used)
        {
            int room = _part.Length - _used;
            bytes[..room].CopyTo(_part.AsSpan(_used));
            bytes = bytes[room..];
            (_part, _used) = (ArrayPool<byte>.Shared.Rent(_parts.Count == 0 ? FirstPartBytes : PartBytes), 0);
            _parts.Add(_part);
        }

        bytes.CopyTo(_part.AsSpan(_used));
        _used += bytes.Length;
    }
}
