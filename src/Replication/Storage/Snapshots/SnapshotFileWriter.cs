using System.Buffers.Binary;
using Replication.Hosting;

namespace Replication.Storage.Snapshots;

/// <summary>Writes a snapshot file front to back. Nothing is durable before <see cref="Finish"/> has
/// returned.</summary>
internal sealed class SnapshotFileWriter : OneWayStream
{
    private const long MeasureBytes = 16 << 20;
    private readonly IFile _file;
    private readonly Func<bool> _hasRoom;
    private readonly byte[] _header = new byte[SnapshotFileFormat.HeaderBytes];
    private readonly byte[] _chunk = new byte[SnapshotFileFormat.ChunkHeadBytes + SnapshotFileFormat.ChunkBytesMax];
    private int _used;
    private long _chunks;
    private long _offset;
    private long _measureAt;

    /// <param name="file">An empty file.</param>
    /// <param name="id">The last entry of the state.</param>
    /// <param name="attachment">What belongs to the state.</param>
    /// <param name="hasRoom">Tells whether the disk has room for more; once it has not, every write throws.</param>
    public SnapshotFileWriter(IFile file, LogId id, ReadOnlySpan<byte> attachment, Func<bool> hasRoom)
    {
        _file = file;
        _hasRoom = hasRoom;
        SnapshotFileFormat.WriteHeader(_header, id, attachment.Length);
        _file.Write(0, _header);
        _offset = _header.Length;
        Write(attachment);
    }

    /// <summary>Gets whether a write to the disk has thrown, whatever the caller made of the exception.</summary>
    public bool HasFailed { get; private set; }

    /// <inheritdoc/>
    public override bool CanRead => false;

    /// <inheritdoc/>
    public override bool CanWrite => true;

    /// <inheritdoc/>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            int part = Math.Min(buffer.Length, SnapshotFileFormat.ChunkBytesMax - _used);
            buffer[..part].CopyTo(_chunk.AsSpan(SnapshotFileFormat.ChunkHeadBytes + _used));
            _used += part;
            buffer = buffer[part..];
            if (_used == SnapshotFileFormat.ChunkBytesMax)
            {
                WriteChunk();
            }
        }
    }

    /// <inheritdoc/>
    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    /// <inheritdoc/>
    public override void WriteByte(byte value) => Write([value]);

    /// <summary>Writes what is left and the end mark, and makes the file durable.</summary>
    public void Finish()
    {
        if (_used > 0)
        {
            WriteChunk();
        }

        WriteChunk();
        RequireRoom();
        _file.Sync();
    }

    /// <inheritdoc/>
    public override int Read(byte[] buffer, int offset, int count) =>
        throw new NotSupportedException("This snapshot stream is write-only.");

    private void WriteChunk()
    {
        if (HasFailed)
        {
            throw new IOException("The snapshot was aborted: an earlier write to it failed.");
        }

        HasFailed = true;
        if (_offset >= _measureAt)
        {
            RequireRoom();
            _measureAt = _offset + MeasureBytes;
        }

        Span<byte> chunk = _chunk.AsSpan(0, SnapshotFileFormat.ChunkHeadBytes + _used);
        uint checksum = SnapshotFileFormat.ChunkChecksum(_header, _chunks, chunk[SnapshotFileFormat.ChunkHeadBytes..]);
        BinaryPrimitives.WriteInt32LittleEndian(chunk, _used);
        BinaryPrimitives.WriteUInt32LittleEndian(chunk[4..], checksum);
        _file.Write(_offset, chunk);
        _offset += chunk.Length;
        _chunks++;
        _used = 0;
        HasFailed = false;
    }

    private void RequireRoom()
    {
        if (!_hasRoom())
        {
            throw new IOException("The snapshot was aborted: free disk space would fall below the reserve.");
        }
    }
}
