using System.Buffers;
using System.Buffers.Binary;

namespace Replication.Storage.Tables;

/// <summary>Builds one <see cref="Block"/> after another.</summary>
internal sealed class BlockBuilder
{
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private readonly List<int> _offsets = [];

    public int Count => _offsets.Count;

    public int Bytes => _bytes.WrittenCount + (Count * sizeof(int));

    public ReadOnlySpan<byte> FirstKey => Block.KeyOf(_bytes.WrittenSpan);

    public ReadOnlySpan<byte> LastKey => Block.KeyOf(_bytes.WrittenSpan[_offsets[^1]..]);

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        int length = Block.KeyAt + key.Length + payload.Length;
        _offsets.Add(_bytes.WrittenCount);
        Block.WriteEntry(_bytes.GetSpan(length), key, payload);
        _bytes.Advance(length);
    }

    public void Add(ReadOnlySpan<byte> key, BlockHandle child)
    {
        Span<byte> payload = stackalloc byte[BlockHandle.Bytes];
        child.Write(payload);
        Add(key, payload);
    }

    /// <summary>Ends the block. Its bytes and keys are valid until <see cref="Reset"/>.</summary>
    public ReadOnlySpan<byte> Finish()
    {
        int length = (Count + 2) * sizeof(int);
        Span<byte> tail = _bytes.GetSpan(length);
        for (int i = 0; i < Count + 2; i++)
        {
            int number = i < Count ? _offsets[i] : i == Count ? _bytes.WrittenCount : Count;
            BinaryPrimitives.WriteInt32LittleEndian(tail[(i * sizeof(int))..], number);
        }

        _bytes.Advance(length);
        return _bytes.WrittenSpan;
    }

    public void Reset()
    {
        _bytes.ResetWrittenCount();
        _offsets.Clear();
    }
}
