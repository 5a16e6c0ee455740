using Replication.Codecs;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Tables;

namespace Replication.Storage.Migration;

/// <summary>An external merge sort that turns a value log into its live rows, by key space and key.</summary>
/// <remarks>Each run is a series of small tables, which are deleted as the merge passes them. So the runs and the
/// output together take little more disk space than the runs alone.</remarks>
/// <param name="state">The state whose records are added.</param>
/// <param name="files">Where the runs go.</param>
/// <param name="directory">Their directory, which is created if needed. The caller deletes it.</param>
/// <param name="runBytes">The memory for one run.</param>
internal sealed class RecordSorter(LegacyState state, IFileSystem files, string directory, int runBytes) : IDisposable
{
    public const int MaxRunBytes = 32 << 20;

    private const int MaxMergedRuns = 64;
    private const int TablesPerRun = 16;
    private const int EntryOverhead = 128;
    private const int NumberBytes = 2 * sizeof(long);

    private static readonly Comparer<Entry> Order = Comparer<Entry>.Create(static (left, right) =>
        left.Key.AsSpan().SequenceCompareTo(right.Key) is not 0 and int order
            ? order
            : left.Address.CompareTo(right.Address));

    private readonly TableFolder _folder = new(
        files, directory, new BlockCache(64 << 10, maxOpenFiles: MaxMergedRuns),
        new TableSizes { TableBytes = Math.Max(1024, runBytes / TablesPerRun), InlineBytes = 0 });

    private readonly List<Entry> _batch = [];
    private readonly List<Table[]> _runs = [];
    private long _batchBytes;

    public void Add(long address, ValueRecord head, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Span<byte> fields = Row.WriteFields(
            stackalloc byte[Row.MaxFieldBytes], value.Length, head.Index, head.Timestamp, head.Revisions);
        byte[] payload = head.IsTombstone ? [.. Payload.Tombstone] : [.. fields, .. value];
        long index = head.IsTombstone ? long.MaxValue : head.Index.Value;
        _batch.Add(new([(byte)head.Space, .. key], address, index, payload));
        _batchBytes += EntryOverhead + key.Length + payload.Length;
        if (_batchBytes >= runBytes)
        {
            files.CreateDirectory(directory);
            _batch.Sort(Order);
            _runs.Add(WriteRun(_batch));
            _batch.Clear();
            _batchBytes = 0;
        }
    }

    /// <summary>Lists the live rows, once, and then checks their number against the checkpoint.</summary>
    public IEnumerable<KeyValueRecord> ReadLive()
    {
        _batch.Sort(Order);
        ReduceRuns();
        long count = 0;
        foreach (Entry entry in KeepLast(Merge([_batch, .. _runs.Select(ReadRun)])).Where(entry => entry.IsLive))
        {
            count++;
            Row row = entry.ToRow();
            yield return new(row.Key, row.Stored, row.Index, row.Timestamp)
            {
                Space = row.Space,
                Revisions = row.Revisions,
            };
        }

        Checkpoint checkpoint = state.Checkpoint;
        if (count != checkpoint.LiveKeys)
        {
            throw state.Corrupted(
                checkpoint.EndAddress,
                $"the value log gives {count} keys, checkpoint {checkpoint.Id} holds {checkpoint.LiveKeys}");
        }
    }

    public void Dispose() => _folder.Close();

    private static IEnumerable<Entry> Merge(IEnumerable<Entry>[] runs)
    {
        IEnumerator<Entry>[] sources = Array.ConvertAll(runs, run => run.GetEnumerator());
        try
        {
            PriorityQueue<IEnumerator<Entry>, Entry> heads = new(Order);
            heads.EnqueueRange(sources.Where(run => run.MoveNext()).Select(run => (run, run.Current)));
            while (heads.TryDequeue(out IEnumerator<Entry>? source, out Entry entry))
            {
                yield return entry.Load();
                if (source.MoveNext())
                {
                    heads.Enqueue(source, source.Current);
                }
            }
        }
        finally
        {
            Array.ForEach(sources, source => source.Dispose());
        }
    }

    private static Entry Decode(Table table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        ReadOnlySpan<byte> rest = stored[1..];
        Varint.Read(ref rest);
        return new(
            key.ToArray(), LittleEndian.At(rest, 0), LittleEndian.At(rest, 1), rest[NumberBytes..].ToArray(),
            Payload.HasAddress(stored) ? table : null);
    }

    private IEnumerable<Entry> KeepLast(IEnumerable<Entry> sorted)
    {
        Entry? held = null;
        foreach (Entry entry in sorted)
        {
            if (held is { } before && before.Key.AsSpan().SequenceEqual(entry.Key))
            {
                // The indexes are equal where a compaction of the value log copied a version.
                long index = before.IsLive ? before.ToRow().Index.Value : 0;
                held = index <= entry.FirstIndex
                    ? entry with { FirstIndex = before.FirstIndex }
                    : throw state.Corrupted(
                        entry.Address,
                        $"a version of entry {entry.FirstIndex} follows one of entry {index} of the same key");
                continue;
            }

            if (held is not null)
            {
                yield return held.Value;
            }

            held = entry;
        }

        if (held is not null)
        {
            yield return held.Value;
        }
    }

    // Each run of a merge needs an open file. Only neighbors are merged, because KeepLast needs successive records.
    private void ReduceRuns()
    {
        for (int at = 0; _runs.Count > MaxMergedRuns; at++)
        {
            int count = Math.Min(MaxMergedRuns, _runs.Count - MaxMergedRuns + 1);
            at = at + count <= _runs.Count ? at : 0;
            _runs[at] = WriteRun(Merge([.. _runs.GetRange(at, count).Select(ReadRun)]));
            _runs.RemoveRange(at + 1, count - 1);
        }
    }

    private Table[] WriteRun(IEnumerable<Entry> sorted)
    {
        using RunWriter writer = new(_folder, generation: 0) { IsStream = true };
        Span<byte> head = stackalloc byte[1 + Varint.MaxBytes + NumberBytes];
        head[0] = Payload.WithValue;
        foreach (Entry entry in KeepLast(sorted))
        {
            Span<byte> rest = head[1..];
            Varint.Write(ref rest, entry.Content.Length);
            LittleEndian.Write(ref rest, entry.Address, entry.FirstIndex);
            writer.Add(entry.Key, [.. head[..^rest.Length], .. entry.Content]);
        }

        return writer.Finish().Tables;
    }

    private IEnumerable<Entry> ReadRun(Table[] run)
    {
        foreach (Table table in run)
        {
            using (TableCursor rows = new([table], reverse: false, ReadMode.Uncached))
            {
                for (bool hasRow = rows.Seek(default); hasRow; hasRow = rows.MoveNext())
                {
                    yield return Decode(table, rows.Key, rows.Content);
                }
            }

            table.Discard();
            _folder.DeleteUnused();
        }
    }

    /// <summary>The last of one or more successive records of a key.</summary>
    /// <param name="Key">The key space, then the key.</param>
    /// <param name="Address">Its address in the value log.</param>
    /// <param name="FirstIndex">The version of the first of them; the maximum if that is a delete.</param>
    /// <param name="Content">Its <see cref="Payload"/>, or the address of that in <paramref name="Source"/>.</param>
    /// <param name="Source">The table of a large payload, which takes no memory while it waits in the merge.</param>
    private readonly record struct Entry(
        byte[] Key, long Address, long FirstIndex, byte[] Content, Table? Source = null)
    {
        public bool IsLive => !Payload.IsTombstone(Content);

        public Row ToRow() => new((KeySpace)Key[0], Key.AsMemory(1), Content, isBorrowed: false);

        public Entry Load()
        {
            if (Source is null)
            {
                return this;
            }

            using BlockLease block = Source.Read(ValueAddress.AtEndOf(Content).Block, ReadMode.Uncached);
            return this with { Content = block.Bytes.ToArray(), Source = null };
        }
    }
}
