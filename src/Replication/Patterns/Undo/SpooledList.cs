using System.Buffers;
using Replication.Patterns.Transfer;

namespace Replication.Patterns.Undo;

/// <summary>A list of any length in a <see cref="Spool"/>, with one block in memory.</summary>
internal sealed class SpooledList<T>(Spool spool, Action<BinaryWriter, T> write, Func<BinaryReader, T> read)
{
    private const int BlockBytes = 256 << 10;

    private readonly List<Spool.Block> _blocks = [];
    private ArrayBufferWriter<byte> _open = new();

    public void Add(T item)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        write(writer, item);
        _open.Write(bytes.GetBuffer().AsSpan(0, (int)bytes.Length));
        if (_open.WrittenCount >= BlockBytes)
        {
            CloseBlock();
        }
    }

    /// <summary>Moves the last items out of memory.</summary>
    public void CloseBlock()
    {
        if (_open.WrittenCount > 0)
        {
            _blocks.Add(spool.Write(_open.WrittenSpan));
            _open = new();
        }
    }

    public IEnumerable<T> Read(bool isReversed)
    {
        CloseBlock();
        return isReversed
            ? Enumerable.Reverse(_blocks).SelectMany(block => Enumerable.Reverse(Decode(block)))
            : _blocks.SelectMany(Decode);
    }

    private List<T> Decode(Spool.Block block)
    {
        byte[] buffer = new byte[block.Length];
        using MemoryStream bytes = new(spool.Read(block, ref buffer).ToArray());
        using BinaryReader reader = new(bytes);
        List<T> items = [];
        while (bytes.Position < bytes.Length)
        {
            items.Add(read(reader));
        }

        return items;
    }
}

/// <summary>Writes and reads bytes after their length.</summary>
internal static class SizedBytes
{
    public static void WriteSized(this BinaryWriter writer, ReadOnlySpan<byte> bytes)
    {
        writer.Write(bytes.Length);
        writer.Write(bytes);
    }

    public static byte[] ReadSized(this BinaryReader reader) => reader.ReadBytes(reader.ReadInt32());
}
