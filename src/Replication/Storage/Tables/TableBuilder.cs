using System.Runtime.InteropServices;
using Replication.Errors;

namespace Replication.Storage.Tables;

/// <summary>Arranges sorted rows as data blocks, index pages, a root block and a filter.</summary>
/// <param name="blocks">The file.</param>
/// <param name="blockBytes">The size at which a block ends.</param>
/// <param name="hashes">An empty list for the filter; null to build none.</param>
/// <param name="cachesData">Whether data blocks enter the cache, as index and filter pages always do.</param>
internal sealed class TableBuilder(BlockWriter blocks, int blockBytes, List<ulong>? hashes, bool cachesData)
{
    // Keeps the root small when keys have long common prefixes.
    private const int MinIndexEntries = 4;

    private readonly BlockBuilder _data = new();
    private readonly BlockBuilder _index = new();
    private readonly BlockBuilder _root = new();
    private readonly SortedDictionary<long, long> _valueUses = [];
    private readonly List<(BlockHandle Handle, int Rows)> _dataBlocks = [];
    private byte[]? _firstKey;
    private byte[] _lastKey = [];
    private long _rows;
    private long _tombstones;
    private long _rowBytes;
    private Int128 _offsets;

    /// <inheritdoc cref="RunWriter.IsIndex"/>
    public bool IsIndex { get; init; }

    /// <inheritdoc cref="RunWriter.BuildsHashIndex"/>
    public bool BuildsHashIndex { get; init; }

    public BlockWriter Blocks => blocks;

    /// <summary>Gets the size of its rows before compression, without values that are stored apart.</summary>
    public long PlainBytes { get; private set; }

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        Invariant.Check(key.SequenceCompareTo(_data.Count > 0 ? _data.LastKey : _lastKey) > 0, "a table's keys rise");
        _data.Add(key, payload);
        hashes?.Add(BloomFilter.HashOf(key));
        _rows++;
        _offsets += IsIndex ? TableInfo.OffsetIn(key) : 0;
        _tombstones += Payload.IsTombstone(payload) ? 1 : 0;
        _rowBytes += Payload.RowOverhead + key.Length + Payload.ValueBytes(payload);
        PlainBytes += key.Length + payload.Length;
        if (Payload.HasAddress(payload) && ValueAddress.AtEndOf(payload) is var value && value.File != blocks.Number)
        {
            _valueUses[value.File] = _valueUses.GetValueOrDefault(value.File) + value.Block.Length;
        }

        if (_data.Bytes >= blockBytes)
        {
            EndDataBlock();
        }
    }

    public Table Finish()
    {
        EndDataBlock();
        EndIndexPage();
        BlockHandle root = blocks.Add(_root.Finish(), compress: false, cache: true);
        BloomFilter filter = hashes is null ? default : BloomFilter.For(hashes.Count, blocks.Length, blockBytes);
        byte[] bits = filter.Build(CollectionsMarshal.AsSpan(hashes));
        for (int page = 0; page < filter.Pages; page++)
        {
            blocks.Add(bits.AsSpan(page * filter.PageBytes, filter.PageBytes), compress: false, cache: true);
        }

        // A segment of adopted values is small but is never merged, so a long log's would swell the manifest.
        Table table = blocks.Finish(mayInline: hashes is not null || _valueUses.Count == 0, describe: info => info with
        {
            Root = root,
            Filter = filter,
            FirstKey = _firstKey!,
            LastKey = _lastKey,
            Rows = _rows,
            Tombstones = _tombstones,
            RowBytes = _rowBytes,
            MeanOffset = (long)(_offsets / _rows),
            ValueUses = [.. _valueUses.Select(use => (use.Key, use.Value))],
        });
        if (BuildsHashIndex && hashes is not null && !table.Info.IsInline)
        {
            table.AddHashIndex(CollectionsMarshal.AsSpan(hashes), _dataBlocks);
        }

        return table;
    }

    private void EndDataBlock()
    {
        if (_data.Count == 0)
        {
            return;
        }

        // The index needs only the shortest prefix that sorts after the previous block.
        BlockHandle handle = blocks.Add(_data.Finish(), compress: true, cachesData);
        _index.Add(_data.FirstKey[..(_data.FirstKey.CommonPrefixLength(_lastKey) + 1)], handle);
        _dataBlocks.Add((handle, _data.Count));
        _firstKey ??= _data.FirstKey.ToArray();
        _lastKey = _data.LastKey.ToArray();
        _data.Reset();
        if (_index.Bytes >= blockBytes && _index.Count >= MinIndexEntries)
        {
            EndIndexPage();
        }
    }

    private void EndIndexPage()
    {
        if (_index.Count > 0)
        {
            BlockHandle handle = blocks.Add(_index.Finish(), compress: false, cache: true);
            _root.Add(_index.FirstKey, handle);
            _index.Reset();
        }
    }
}
