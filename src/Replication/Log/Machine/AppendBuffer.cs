using System.Buffers;
using Replication.Codecs;
using Replication.Primitives;
using Replication.StateMachines;

namespace Replication.Log.Machine;

/// <summary>The memory of an entry that appends. The records come first, and the stamp and the heads are put in front
/// of them later, so that the records are not copied again. One owner at a time.</summary>
internal class AppendBuffer : IDisposable
{
    private const int MaxHeadBytes = 48;
    private const int FrontBytes = StampHeader.SingleBytes + MaxHeadBytes;

    private readonly Memory<byte> _memory;
    private int _end = FrontBytes;
    private bool _hasEntry;
    private bool _isDisposed;

    /// <summary>Reserves room for the records.</summary>
    public AppendBuffer(int maxBytes, bool isPooled) => _memory = isPooled
        ? PooledBuffer.Rent(FrontBytes + maxBytes)
        : GC.AllocateUninitializedArray<byte>(FrontBytes + maxBytes);

    protected ReadOnlyMemory<byte> Records => _memory[FrontBytes.._end];

    /// <summary>Gets the room after the records.</summary>
    protected Span<byte> Free => _memory.Span[_end..];

    /// <summary>Adds bytes, which the caller fills.</summary>
    public Span<byte> Extend(int bytes)
    {
        Span<byte> added = Free[..bytes];
        _end += bytes;
        return added;
    }

    /// <summary>Makes a payload that starts with a blank stamp. Its receiver releases it.</summary>
    /// <param name="envelope">The entry's head.</param>
    /// <param name="prefix">The command's bytes before the records.</param>
    public ReadOnlyMemory<byte> ToPayload(in CommandEnvelope envelope, ReadOnlySpan<byte> prefix)
    {
        ArrayBufferWriter<byte> head = new(MaxHeadBytes);
        StrictWriter writer = new(head);
        envelope.Write(ref writer);
        writer.WriteRaw(prefix);
        writer.Flush();

        // The bytes of an earlier entry must not change.
        Memory<byte> memory = _hasEntry ? _memory[.._end].ToArray() : _memory[.._end];
        _hasEntry = true;
        Memory<byte> payload = memory[(MaxHeadBytes - head.WrittenCount)..];
        StampHeader.Blank.CopyTo(payload.Span);
        head.WrittenSpan.CopyTo(payload.Span[StampHeader.SingleBytes..]);
        PooledBuffer.Retain(payload);
        return payload;
    }

    public void Dispose()
    {
        if (!_isDisposed)
        {
            _isDisposed = true;
            PooledBuffer.Release(_memory);
        }
    }
}
