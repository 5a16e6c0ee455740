using System.Buffers;
using Replication.Storage.Caching;

namespace Replication.Storage.Tables;

/// <summary>Writes sorted rows as a run of tables, and their large values apart from them. Disposing it before
/// <see cref="Finish"/> discards everything.</summary>
internal sealed class RunWriter(TableFolder folder, long generation) : IDisposable
{
    // Bounds the filter and the time to rewrite a table that compresses very well.
    private const int MaxCompression = 2;
    private const int MaxReadAheads = 16;

    private readonly List<Table> _tables = [];
    private readonly List<Table> _valueFiles = [];
    private readonly List<ulong> _hashes = [];
    private readonly List<(Table File, ReadAhead Ahead)> _sources = [];
    private readonly ArrayBufferWriter<byte> _joined = new();
    private TableBuilder? _table;
    private BlockWriter? _values;

    /// <summary>Gets whether it writes segments, which have no filter and hold their own large values.</summary>
    public bool IsStream { get; init; }

    /// <summary>Gets whether it writes the history's index, which is only scanned and so needs no filter.</summary>
    public bool IsIndex { get; init; }

    /// <summary>Gets whether the rows enter the cache, so that a small store never reads the disk.</summary>
    public bool CachesData { get; init; }

    /// <summary>Gets whether each table gets a <see cref="HashIndex"/>, if the cache has room for it.</summary>
    public bool BuildsHashIndex { get; init; }

    /// <summary>Gets what is called with the size of each write to the disk. It may throw to end the work.</summary>
    public Action<int>? BeforeWrite { get; init; }

    private TableBuilder Current => _table ??= new(
        new(folder, generation, BeforeWrite), folder.Sizes.BlockBytes, IsStream || IsIndex ? null : _hashes, CachesData)
    {
        IsIndex = IsIndex,
        BuildsHashIndex = BuildsHashIndex,
    };

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        if (payload.Length > folder.Sizes.LargeValueBytes && !Payload.HasAddress(payload)
            && Payload.ValueBytes(payload) is int valueBytes && valueBytes >= folder.Sizes.LargeValueBytes)
        {
            AddApart(key, payload[..^valueBytes], payload[^valueBytes..]);
            return;
        }

        TableBuilder table = Current;
        table.Add(key, payload);
        if (Math.Max(table.Blocks.Length, table.PlainBytes / MaxCompression) >= folder.Sizes.TableBytes)
        {
            EndTable();
        }
    }

    /// <summary>Adds a row whose payload is given in two parts.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> fields, ReadOnlySpan<byte> value)
    {
        if (value.Length >= folder.Sizes.LargeValueBytes)
        {
            AddApart(key, fields, value);
            return;
        }

        _joined.ResetWrittenCount();
        _joined.Write(fields);
        _joined.Write(value);
        Add(key, _joined.WrittenSpan);
    }

    /// <summary>Adds a row whose large value is copied from the file where it is now.</summary>
    public void AddMoved(ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload, Table source)
    {
        using BlockLease value =
            source.Read(ValueAddress.AtEndOf(payload).Block, ReadMode.Uncached, ahead: ReadAheadOf(source));
        AddApart(key, payload[..^ValueAddress.Bytes], value.Bytes);
    }

    /// <summary>Adds a row whose large value is in a file already.</summary>
    public void AddAt(ReadOnlySpan<byte> key, ReadOnlySpan<byte> fields, ValueAddress value)
    {
        Span<byte> payload = stackalloc byte[fields.Length + ValueAddress.Bytes];
        fields.CopyTo(payload);
        payload[0] = Payload.WithAddress;
        value.Write(payload[fields.Length..]);
        Add(key, payload);
    }

    public (Table[] Tables, Table[] ValueFiles) Finish()
    {
        EndTable();
        EndValueFile();
        (Table[], Table[]) written = ([.. _tables], [.. _valueFiles]);
        _tables.Clear();
        _valueFiles.Clear();
        return written;
    }

    public void Dispose()
    {
        _table?.Blocks.Dispose();
        _values?.Dispose();
        _tables.ForEach(table => table.Discard());
        _valueFiles.ForEach(table => table.Discard());
        _sources.ForEach(source => source.Ahead.Dispose());
    }

    // The values of each file are in key order, but those of several files interleave.
    private ReadAhead? ReadAheadOf(Table file)
    {
        ReadAhead? ahead = _sources.Find(source => source.File == file).Ahead;
        if (ahead is null && _sources.Count < MaxReadAheads)
        {
            ahead = new(ReadAhead.BulkBytes);
            _sources.Add((file, ahead));
        }

        return ahead;
    }

    private void AddApart(ReadOnlySpan<byte> key, ReadOnlySpan<byte> fields, ReadOnlySpan<byte> value)
    {
        BlockWriter file = IsStream ? Current.Blocks : _values ??= new(folder, generation, BeforeWrite);
        AddAt(key, fields, new(file.Number, file.Add(value, compress: true, CachesData && !IsStream)));
        if (_values?.Length >= folder.Sizes.TableBytes)
        {
            EndValueFile();
        }
    }

    private void EndTable()
    {
        if (_table is not null)
        {
            _tables.Add(_table.Finish());
            _table.Blocks.Dispose();
            _table = null;
            _hashes.Clear();
        }
    }

    private void EndValueFile()
    {
        if (_values is not null)
        {
            _valueFiles.Add(_values.Finish());
            _values.Dispose();
            _values = null;
        }
    }
}
