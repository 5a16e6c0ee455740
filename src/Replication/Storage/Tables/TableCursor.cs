using System.Buffers;
using Replication.Storage.Caching;

namespace Replication.Storage.Tables;

/// <summary>Walks a sorted run of tables. It copies the blocks on its path, so it holds nothing of the cache.</summary>
internal sealed class TableCursor(Table[] run, bool reverse, ReadMode mode) : Cursor
{
    /// <summary>Below the root and the index pages.</summary>
    public const int DataDepth = 2;

    private readonly Level[] _path = new Level[DataDepth + 1];
    private readonly int _step = reverse ? -1 : 1;
    private readonly ReadAhead _ahead =
        new(mode == ReadMode.Uncached ? ReadAhead.BulkBytes : ReadAhead.ScanBytes, reverse);
    private byte[] _data = [];
    private int _table;
    private int _keyAt;
    private int _payloadAt;
    private int _end;

    public override ReadOnlySpan<byte> Key => _data.AsSpan(_keyAt, _payloadAt - _keyAt);

    public override ReadOnlySpan<byte> Content => _data.AsSpan(_payloadAt, _end - _payloadAt);

    public static BlockKind KindAt(int depth) => depth == DataDepth ? BlockKind.Data : BlockKind.Index;

    public override bool Seek(ReadOnlySpan<byte> key)
    {
        _table = reverse && key.IsEmpty ? run.Length : Table.LowerBound(run, key);
        if (_table == run.Length)
        {
            return reverse && Advance(-1);
        }

        for (int depth = 0; depth < DataDepth; depth++)
        {
            _path[depth].At = Load(depth).Floor(key);
        }

        _path[DataDepth].At = Load(DataDepth).LowerBound(key, out _) - (reverse ? 0 : 1);
        return MoveNext();
    }

    public override bool MoveNext() => Advance(DataDepth);

    public override void Dispose()
    {
        foreach (ref Level level in _path.AsSpan())
        {
            ArrayPool<byte>.Shared.Return(level.Bytes ?? []);
            level = default;
        }

        _ahead.Dispose();
        base.Dispose();
    }

    // Steps at a depth, where -1 is the run. It climbs while a block is exhausted, and then descends again.
    private bool Advance(int depth)
    {
        for (; depth >= 0; depth--)
        {
            ref Level level = ref _path[depth];
            level.At += _step;
            if ((uint)level.At < (uint)level.Count)
            {
                break;
            }
        }

        _table += depth < 0 ? _step : 0;
        if ((uint)_table >= (uint)run.Length)
        {
            return false;
        }

        for (depth++; depth <= DataDepth; depth++)
        {
            int count = Load(depth).Count;
            _path[depth].At = reverse ? count - 1 : 0;
        }

        ref Level data = ref _path[DataDepth];
        Block block = data.Block;
        int start = block.OffsetOf(data.At);
        _keyAt = start + Block.KeyAt;
        _payloadAt = _keyAt + Block.KeyBytesOf(_data.AsSpan(start));
        _end = block.OffsetOf(data.At + 1);
        return true;
    }

    private Block Load(int depth)
    {
        Table table = run[_table];
        BlockHandle handle = depth == 0 ? table.Info.Root : _path[depth - 1].Block.ChildAt(_path[depth - 1].At);
        Block block = Copy(table, handle, depth);
        for (int above = 0; above < depth && table.Content != TableContent.Trusted; above++)
        {
            if (!BlockCheck.IsWithin(block, _path[above].Block, _path[above].At))
            {
                throw table.Damaged(handle.Offset, "a block's keys do not match the index");
            }
        }

        return block;
    }

    private Block Copy(Table table, BlockHandle handle, int depth)
    {
        using BlockLease lease = table.Read(handle, mode, KindAt(depth), depth == DataDepth ? _ahead : null);
        ref Level level = ref _path[depth];
        if (level.Bytes is null || level.Bytes.Length < lease.Bytes.Length)
        {
            ArrayPool<byte>.Shared.Return(level.Bytes ?? []);
            level.Bytes = ArrayPool<byte>.Shared.Rent(lease.Bytes.Length);
        }

        lease.Bytes.CopyTo(level.Bytes);
        level.Length = lease.Bytes.Length;
        level.Count = level.Block.Count;
        _data = level.Bytes;
        return level.Block;
    }

    private struct Level
    {
        public byte[]? Bytes;
        public int Length;
        public int Count;
        public int At;

        public readonly Block Block => new(Bytes.AsSpan(0, Length));
    }
}
