using System.Buffers;
using Replication.Storage.Records;

namespace Replication.Hosting;

/// <summary>
/// A record log that writes on its caller's thread and nowhere else: equal calls leave equal bytes, in equal order.
/// </summary>
internal sealed class SegmentRecordLog : RecordLog
{
    // So much stays in the processor's cache until it is written.
    private const int BufferBytes = 256 << 10;
    private readonly int _memoryBytes;

    // Rented while there is something to write: most logs of a node with many groups are idle.
    private byte[] _buffer = [];
    private int _buffered;
    private long _bufferAddress;

    private SegmentRecordLog(RecordLogOpening opening, RecordLogOptions options)
        : base(opening, options)
    {
        _memoryBytes = Math.Min(1 << options.MemorySizeBits, BufferBytes);
        _bufferAddress = TailAddress;
    }

    public static SegmentRecordLog Open(
        IFileSystem files, RecordLogOptions options, IRecordVisitor visitor, out RecordLogReport report) =>
        new(RecordLogOpening.Open(files, options, visitor, out report), options);

    protected override void AppendFrame(in RecordFrame frame, ReadOnlySpan<byte> head, ReadOnlySpan<byte> body)
    {
        if (_buffered > 0 && _buffered + frame.FrameBytes > _memoryBytes)
        {
            WriteOut();
        }

        if (_buffered == 0)
        {
            _buffer = ArrayPool<byte>.Shared.Rent(Math.Max(_memoryBytes, frame.FrameBytes));
        }

        Span<byte> target = _buffer.AsSpan(_buffered, frame.FrameBytes);
        frame.WriteTo(target, TailAddress, head, body);
        _buffered += frame.FrameBytes;
        Appender.Appended(frame);
    }

    protected override void WriteOut()
    {
        Segments.Write(_bufferAddress, _buffer.AsSpan(0, _buffered));
        _bufferAddress += _buffered;
        _buffered = 0;
        ReturnBuffer();
    }

    protected override void Release() => ReturnBuffer();

    private void ReturnBuffer()
    {
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }
    }
}

/// <summary>Opens record logs that write on the caller's thread, without FASTER. Thread-safe.</summary>
public sealed class SegmentRecordLogFactory : IRecordLogFactory, IBuiltInRecordLogFactory
{
    /// <inheritdoc/>
    public IRecordLog Open(
        IFileSystem files, RecordLogOptions options, IRecordVisitor visitor, out RecordLogReport report)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(visitor);
        return SegmentRecordLog.Open(files, options, visitor, out report);
    }
}
