using Replication.Storage.Caching;

namespace Replication.Storage.Tables;

/// <summary>Turns the reads of one reader that moves through a file into fewer, larger ones. The size grows with the
/// distance covered, so a short scan reads little that it does not need. For one thread at a time.</summary>
internal sealed class ReadAhead(int maxBytes, bool reverse = false) : IDisposable
{
    /// <summary>The limit for a request's scan, of which a node may run hundreds.</summary>
    public const int ScanBytes = 32 << 10;

    /// <summary>The limit for background work.</summary>
    public const int BulkBytes = 128 << 10;

    // Index pages, cached blocks and dead values lie between the blocks that a reader needs.
    private const int MaxGapBlocks = 4;

    private Table? _table;
    private BlockHandle _last;
    private BlockHandle _held;
    private byte[]? _buffer;
    private int _streakBytes;

    /// <summary>Copies the unverified bytes of a block, unless the caller should read it alone.</summary>
    public bool TryRead(Table table, BlockHandle block, Span<byte> destination)
    {
        int gap = reverse ? _last.Offset - EndOf(block) : block.Offset - EndOf(_last);
        bool continues = table == _table && gap >= 0 && gap <= MaxGapBlocks * block.Length;
        _streakBytes = continues ? Math.Min(maxBytes, _streakBytes + (2 * _last.Length)) : 0;
        _held = table == _table ? _held : default;
        (_table, _last) = (table, block);
        if (!Holds(block) && _streakBytes >= 3 * block.Length)
        {
            int start = reverse ? Math.Max(0, EndOf(block) - _streakBytes) : block.Offset;
            _buffer ??= BlockBuffers.Rent(maxBytes);
            Span<byte> range = _buffer.AsSpan(0, Math.Min(_streakBytes, table.Info.Length - start));
            _held = table.TryReadUnverified(start, range) ? new(start, range.Length) : default;
        }

        if (!Holds(block))
        {
            return false;
        }

        _buffer.AsSpan(block.Offset - _held.Offset, block.Length).CopyTo(destination);
        return true;
    }

    public void Dispose()
    {
        if (_buffer is not null)
        {
            BlockBuffers.Return(_buffer);
        }

        (_buffer, _held) = (null, default);
    }

    private static int EndOf(BlockHandle block) => block.Offset + block.Length;

    private bool Holds(BlockHandle block) => block.Offset >= _held.Offset && EndOf(block) <= EndOf(_held);
}
