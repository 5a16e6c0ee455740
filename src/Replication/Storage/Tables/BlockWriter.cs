using System.IO.Hashing;
using Replication.Hosting;
using Replication.Storage.Caching;

namespace Replication.Storage.Tables;

/// <summary>Writes the blocks of one new file. Disposing it before <see cref="Finish"/> discards the file.</summary>
internal sealed class BlockWriter : IDisposable
{
    private const int BufferBytes = 256 << 10;

    // A flush of the write-ahead log waits for the sync that the disk is doing, so each must be short.
    private const int SyncBytes = 1 << 20;

    private readonly TableFolder _folder;
    private readonly long _generation;
    private readonly Action<int>? _beforeWrite;
    private readonly CachedFile _cached;
    private readonly BlockEncoder _encoder;
    private readonly XxHash3 _hash = new();
    private byte[] _buffer = BlockBuffers.Rent(BufferBytes);
    private IFile? _file;
    private int _buffered = TableFormat.HeaderBytes;
    private int _written;
    private bool _isFinished;

    public BlockWriter(TableFolder folder, long generation, Action<int>? beforeWrite)
    {
        (_folder, _generation, _beforeWrite) = (folder, generation, beforeWrite);
        (Number, _cached, _encoder) = (folder.NextNumber(), folder.Register(), new(folder.Sizes.Compresses));
        TableFormat.HeaderOf(Number).CopyTo(_buffer, 0);
    }

    public long Number { get; }

    public int Length => _written + _buffered;

    public BlockHandle Add(ReadOnlySpan<byte> content, bool compress, bool cache)
    {
        int plainBytes = content.Length + TableFormat.TrailerBytes;
        if (_buffered + plainBytes > _buffer.Length)
        {
            WriteBuffer();
        }

        if (plainBytes > _buffer.Length)
        {
            BlockBuffers.Return(_buffer);
            _buffer = BlockBuffers.Rent(plainBytes);
        }

        // Only rows and values are offered for compression.
        Span<byte> frame = _buffer.AsSpan(_buffered);
        BlockHandle handle = compress
            ? _encoder.Encode(content, frame, Number, Length)
            : new(Length, TableFormat.Encode(content, frame, Number, Length, compress: false));
        _buffered += handle.Length;
        if (cache)
        {
            _folder.Cache.Add(_cached, handle.Offset, content, isForWrite: compress);
        }

        return handle;
    }

    /// <summary>Makes the content durable. The commit of the manifest does that for the file's name.</summary>
    /// <param name="describe">Adds what is known of the rows; null for a value file.</param>
    /// <param name="mayInline">Whether a small file is stored in the manifest instead.</param>
    public Table Finish(Func<TableInfo, TableInfo>? describe = null, bool mayInline = false)
    {
        byte[] inline = [];
        if (mayInline && _file is null && Length <= Math.Min(_folder.Sizes.InlineBytes, _folder.Cache.MaxInlineBytes))
        {
            inline = _buffer[.._buffered];
            _hash.Append(inline);
        }
        else
        {
            WriteBuffer();
            _file!.Sync();
        }

        _isFinished = true;
        TableInfo info = new()
        {
            Number = Number,
            Length = Length,
            Hash = _hash.GetCurrentHashAsUInt64(),
            Inline = inline,
        };
        return new Table(_folder, _generation, describe?.Invoke(info) ?? info, _cached);
    }

    public void Dispose()
    {
        _file?.Dispose();
        if (!_isFinished)
        {
            _folder.Discard(_cached, _file is null ? null : _folder.PathOf(_generation, Number));
        }

        BlockBuffers.Return(_buffer);
        (_buffer, _file, _isFinished) = ([], null, true);
    }

    private void WriteBuffer()
    {
        _beforeWrite?.Invoke(_buffered);
        _file ??= _folder.Files.Open(_folder.PathOf(_generation, Number), FileOpenMode.New);
        _hash.Append(_buffer.AsSpan(0, _buffered));
        _file.Write(_written, _buffer.AsSpan(0, _buffered));
        if (_written / SyncBytes < Length / SyncBytes)
        {
            _file.Sync();
        }

        (_written, _buffered) = (Length, 0);
    }
}
