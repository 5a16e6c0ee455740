using System.Buffers;
using Replication.Codecs;

namespace Replication.Grpc.Wire;

/// <summary>
/// A growing buffer out of the shared pool, for frames whose length is known only when they are written.
/// </summary>
internal sealed class PooledWriter : IGatheringWriter, IDisposable
{
    private const int KeptBytesMax = 1 << 20;
    private readonly List<(int At, ReadOnlyMemory<byte> Bytes)> _gathered = [];
    private byte[] _buffer = [];
    private int _buffered;

    /// <summary>Gets how many bytes were written or gathered since the last <see cref="Clear"/>.</summary>
    public int Count { get; private set; }

    /// <summary>Gets how many parts the output has.</summary>
    public int Parts => (2 * _gathered.Count) + 1;

    /// <summary>Gets a part, which may be empty: written bytes and gathered ones alternate.</summary>
    public ReadOnlyMemory<byte> this[int part] => part % 2 == 1
        ? _gathered[part / 2].Bytes
        : _buffer.AsMemory(
            (part == 0 ? 0 : _gathered[(part / 2) - 1].At)..(part == Parts - 1 ? _buffered : _gathered[part / 2].At));

    /// <summary>Forgets what was written; gives an unusually large buffer back.</summary>
    public void Clear()
    {
        (Count, _buffered) = (0, 0);
        _gathered.Clear();
        if (_buffer.Length > KeptBytesMax)
        {
            Dispose();
        }
    }

    /// <summary>Leaves room for the header of a frame.</summary>
    /// <returns>Where the frame starts, for <see cref="EndFrame"/>.</returns>
    public (int At, int Count) BeginFrame()
    {
        GetSpan(MessageFrame.HeaderBytes);
        Advance(MessageFrame.HeaderBytes);
        return (_buffered - MessageFrame.HeaderBytes, Count);
    }

    /// <summary>Writes the header of a frame whose message is written.</summary>
    public void EndFrame((int At, int Count) start) =>
        MessageFrame.WriteHeader(_buffer.AsSpan(start.At, MessageFrame.HeaderBytes), Count - start.Count);

    public void Gather(ReadOnlyMemory<byte> bytes)
    {
        _gathered.Add((_buffered, bytes));
        Count += bytes.Length;
    }

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)count, (uint)(_buffer.Length - _buffered), nameof(count));
        Count += count;
        _buffered += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(sizeHint);
        return _buffer.AsMemory(_buffered);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Reserve(sizeHint);
        return _buffer.AsSpan(_buffered);
    }

    public void Dispose()
    {
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }

        (Count, _buffered) = (0, 0);
    }

    private void Reserve(int sizeHint)
    {
        int needed = Math.Max(sizeHint, 256);
        if (_buffer.Length - _buffered >= needed)
        {
            return;
        }

        byte[] larger = ArrayPool<byte>.Shared.Rent(checked(Math.Max(_buffered + needed, _buffer.Length * 2)));
        _buffer.AsSpan(0, _buffered).CopyTo(larger);
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
        }

        _buffer = larger;
    }
}
