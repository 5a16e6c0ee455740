using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Salvage;

/// <summary>Reads every block of a checkpoint that matches its checksum, and tells which keys the others covered.
/// </summary>
internal sealed class DamagedTables(IFileSystem files, Manifest manifest) : IDisposable
{
    private const int MaxOpenFiles = 128;

    private readonly Dictionary<long, Table> _tables = manifest.AllTables.ToDictionary(table => table.Info.Number);
    private readonly Dictionary<long, IFile?> _open = [];

    public Manifest Manifest => manifest;

    public TableTree TreeOf(KeySpace space) =>
        manifest.Trees[manifest.IsSwapped && space != KeySpace.System ? KeySpace.Staging - space : (int)space];

    /// <summary>Lists the live rows of a key space in order. An older row takes the place of a lost one.</summary>
    public IEnumerable<Row> Rows(KeySpace space, bool withStream, List<KeyRange> lost)
    {
        TableTree tree = TreeOf(space);
        IEnumerable<byte[]> stream = Entries(withStream ? tree.Segments : [], lost)
            .Where(entry => tree.Bounds.Contains(Block.KeyOf(entry)));
        using MergeCursor rows = new(
            [new EntryCursor(stream), .. tree.Runs.Select(run => new EntryCursor(Entries(run.Tables, lost)))],
            reverse: false);
        for (bool hasRow = rows.Seek(default); hasRow; hasRow = rows.MoveNext())
        {
            if (Row.Read(space, Block.NewEntry(rows.Key, rows.Content), out Row row) == Lookup.Found)
            {
                yield return row;
            }
        }
    }

    /// <summary>Lists the intact system rows, without the history, and then the staged rows.</summary>
    public IEnumerable<KeyValueRecord> ReadMetadata(List<KeyRange> lost)
    {
        foreach (Row row in Rows(KeySpace.System, withStream: false, lost)
            .Concat(Rows(KeySpace.Staging, withStream: true, lost)))
        {
            if (TryRead(row, out KeyValueRecord record))
            {
                yield return record;
            }
            else
            {
                lost.Add(KeyRange.Key(row.Key));
            }
        }
    }

    /// <summary>Reads a row with its value. If that is lost, returns false and a record without it.</summary>
    public bool TryRead(in Row row, out KeyValueRecord record)
    {
        record = new(row.Key, row.Stored, row.Index, row.Timestamp) { Space = row.Space, Revisions = row.Revisions };
        if (!row.HasAddress)
        {
            return true;
        }

        var address = ValueAddress.AtEndOf(row.Stored.Span);
        byte[]? value = _tables.TryGetValue(address.File, out Table? table) ? Read(table, address.Block) : null;
        record = record with { Value = value };
        return value is not null;
    }

    public void Dispose()
    {
        foreach (IFile? file in _open.Values)
        {
            file?.Dispose();
        }

        _open.Clear();
    }

    private static List<byte[]> EntriesOf(byte[] bytes)
    {
        Block block = new(bytes);
        List<byte[]> entries = new(block.Count);
        for (int i = 0; i < block.Count; i++)
        {
            entries.Add(block[i].ToArray());
        }

        return entries;
    }

    private static List<(BlockHandle Handle, KeyRange Keys)> ChildrenOf(byte[] bytes, KeyRange keys)
    {
        Block index = new(bytes);
        List<(BlockHandle, KeyRange)> children = [];
        for (int i = 0; i < index.Count; i++)
        {
            ReadOnlyMemory<byte> end = i + 1 < index.Count ? Block.KeyOf(index[i + 1]).ToArray() : keys.To;
            children.Add((index.ChildAt(i), keys with { To = end }));
            keys = keys with { From = end };
        }

        return children;
    }

    private static void Add(List<KeyRange> lost, KeyRange keys)
    {
        if (lost is [.., var last] && last.To.Span.SequenceEqual(keys.From.Span))
        {
            lost[^1] = last with { To = keys.To };
        }
        else if (keys.From.Span.SequenceCompareTo(keys.To.Span) < 0)
        {
            lost.Add(keys);
        }
    }

    // A block ends where a compression id, 0 or 1, is followed by the checksum of the bytes so far.
    private static int MeasureBlock(ReadOnlySpan<byte> bytes, long number, int offset)
    {
        ulong place = TableFormat.ChecksumOf([], number, offset) ^ XxHash3.HashToUInt64([]);
        XxHash3 hash = new();
        for (int end = 1, hashed = 0; end + sizeof(ulong) <= bytes.Length; end++)
        {
            if (bytes[end - 1] <= 1 && BinaryPrimitives.ReadUInt64LittleEndian(bytes[end..]) is not 0 and ulong sum)
            {
                hash.Append(bytes[hashed..end]);
                hashed = end;
                if (sum == (hash.GetCurrentHashAsUInt64() ^ place))
                {
                    return end + sizeof(ulong);
                }
            }
        }

        return 0;
    }

    private IEnumerable<byte[]> Entries(Table[] run, List<KeyRange> lost) =>
        run.SelectMany(table => DataBlocks(table, lost)).SelectMany(EntriesOf);

    private IEnumerable<byte[]> DataBlocks(Table table, List<KeyRange> lost) => DataBlocks(
        table, table.Info.Root, depth: 0, TableFormat.HeaderBytes,
        KeyRange.Key(table.Info.LastKey) with { From = table.Info.FirstKey }, lost);

    // The blocks below an index block lie before it in the file, from the offset "start" on.
    private IEnumerable<byte[]> DataBlocks(
        Table table, BlockHandle handle, int depth, int start, KeyRange keys, List<KeyRange> lost)
    {
        byte[]? block = Read(table, handle);
        if (depth < TableCursor.DataDepth)
        {
            return block is null ? Search(table, start, handle.Offset, keys, lost) : Below(block);
        }

        if (block is null)
        {
            Add(lost, keys);
        }

        return block is null ? [] : [block];

        IEnumerable<byte[]> Below(byte[] index)
        {
            foreach ((BlockHandle child, KeyRange range) in ChildrenOf(index, keys))
            {
                foreach (byte[] data in DataBlocks(table, child, depth + 1, start, range, lost))
                {
                    yield return data;
                }

                start = child.Offset + child.Length;
            }
        }
    }

    // Finds data blocks without their index, up to the first one that is damaged too.
    private IEnumerable<byte[]> Search(Table table, int start, int end, KeyRange keys, List<KeyRange> lost)
    {
        byte[] bytes = new byte[end - start];
        ReadUnverified(table, start, bytes);
        for (int at = start; at < end;)
        {
            int length = MeasureBlock(bytes.AsSpan(at - start), table.Info.Number, at);
            if (length == 0 || Read(table, new BlockHandle(at, length)) is not { } block)
            {
                Add(lost, keys);
                yield break;
            }

            at += length;
            if (BlockCheck.IsValid(block, BlockKind.Data, table.Content, table.Info)
                && EntriesOf(block) is var entries && keys.Contains(Block.KeyOf(entries[0])))
            {
                keys = keys with { From = (byte[])[.. Block.KeyOf(entries[^1]), 0] };
                yield return block;
            }
        }
    }

    private byte[]? Read(Table table, BlockHandle handle)
    {
        byte[] rented = ArrayPool<byte>.Shared.Rent(handle.Length);
        ReadUnverified(table, handle.Offset, rented.AsSpan(0, handle.Length));
        using BlockLease block = TableFormat.Decode(rented, table.Info.Number, handle);
        return block.IsMissing ? null : block.Bytes.ToArray();
    }

    private void ReadUnverified(Table table, int offset, Span<byte> destination)
    {
        if (table.Info.IsInline)
        {
            table.ReadUnverified(offset, destination);
            return;
        }

        if (!_open.TryGetValue(table.Info.Number, out IFile? file))
        {
            if (_open.Count == MaxOpenFiles)
            {
                Dispose();
            }

            file = _open[table.Info.Number] = DamagedFiles.Open(files, table.Path);
        }

        DamagedFiles.Read(file, offset, destination);
    }

    /// <summary>Walks block entries once, from the start.</summary>
    private sealed class EntryCursor(IEnumerable<byte[]> entries) : Cursor
    {
        private readonly IEnumerator<byte[]> _entries = entries.GetEnumerator();

        public override ReadOnlySpan<byte> Key => Block.KeyOf(_entries.Current);

        public override ReadOnlySpan<byte> Content => _entries.Current.AsSpan(Block.KeyAt + Key.Length);

        public override bool Seek(ReadOnlySpan<byte> key) => MoveNext();

        public override bool MoveNext() => _entries.MoveNext();
    }
}
