using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Files;

namespace Replication.Storage.Tables;

internal enum Lookup : byte
{
    Absent,
    Found,

    /// <summary>Only the disk can tell.</summary>
    WouldBlock,
}

internal enum ReadMode : byte
{
    /// <summary>Reads the disk if needed, and adds the block to the cache.</summary>
    Cached,

    /// <summary>Never reads the disk.</summary>
    MemoryOnly,

    /// <summary>Bypasses the cache, for data that is read once.</summary>
    Uncached,

    /// <summary>Like <see cref="Cached"/>, but rows and values count against the cache's limit for writes.</summary>
    ForWrite,
}

/// <summary>Reads an immutable file of sorted rows, and verifies each block that it reads. Thread-safe.</summary>
internal sealed class Table(TableFolder folder, long generation, TableInfo info, CachedFile file)
{
    private Func<IFile>? _open;
    private HashIndex? _hashIndex;
    private int _manifests;

    public TableInfo Info => info;

    /// <summary>Gets or sets what its blocks are checked for. Set it before the first read.</summary>
    public TableContent Content { get; set; }

    /// <summary>Gets the size of its file; 0 if it is inline.</summary>
    /// <remarks>A commit visits every table, and reads this and the next members without following a reference.
    /// </remarks>
    public int FileBytes { get; } = info.IsInline ? 0 : info.Length;

    public bool UsesValueFiles { get; } = info.ValueUses.Length > 0;

    /// <summary>Gets or sets whether a durable manifest has listed it.</summary>
    public bool WasListed { get; set; }

    /// <summary>Gets or sets its encoded part of a manifest, if that is kept.</summary>
    public byte[]? Listing { get; set; }

    public string Path => folder.PathOf(generation, info.Number);

    /// <summary>Finds the first table of a sorted run that ends at or after a key.</summary>
    public static int LowerBound(ReadOnlySpan<Table> run, ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, run.Length);
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            (low, high) = key.SequenceCompareTo(run[middle].Info.LastKey) > 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    /// <summary>Looks for a key in a sorted run, and copies its <see cref="Block"/> entry, which may be a tombstone.
    /// </summary>
    public static Lookup Find(
        ReadOnlySpan<Table> run, ReadOnlySpan<byte> key, ulong hash, ReadMode mode, out byte[]? entry)
    {
        entry = null;
        int at = LowerBound(run, key);
        return at == run.Length || key.SequenceCompareTo(run[at].Info.FirstKey) < 0
            ? Lookup.Absent
            : run[at].Find(key, hash, mode, ref entry);
    }

    public BlockLease Read(BlockHandle handle, ReadMode mode, BlockKind kind = BlockKind.Value, ReadAhead? ahead = null)
    {
        if (handle.Offset < 0 || handle.Length is < TableFormat.TrailerBytes or > TableFormat.MaxBlockBytes
            || handle.Length > info.Length - handle.Offset)
        {
            throw Damaged(handle.Offset, $"a block of {handle.Length} bytes lies outside the file");
        }

        // A block that was checked as one kind must not be found in the cache as another.
        int slot = Content == TableContent.Trusted ? handle.Offset : (handle.Offset << 2) | (int)kind;
        BlockLease block = mode == ReadMode.Uncached ? default : folder.Cache.Find(file, slot);
        if (!block.IsMissing || (mode == ReadMode.MemoryOnly && !info.IsInline))
        {
            return block;
        }

        if (mode != ReadMode.ForWrite || info.IsInline || !folder.Cache.Latency.IsSlow)
        {
            return Load(handle, slot, mode, kind, ahead);
        }

        // Prefetching threads and the applier often need the same block at once.
        if (!folder.Cache.Loads.BeginOrWait(file, slot))
        {
            block = folder.Cache.Find(file, slot);
            return block.IsMissing ? Load(handle, slot, mode, kind, ahead) : block;
        }

        try
        {
            return Load(handle, slot, mode, kind, ahead);
        }
        finally
        {
            folder.Cache.Loads.End(file, slot);
        }
    }

    /// <summary>Reads bytes of its file that may not be needed, so an error in them must not fail the caller.</summary>
    public bool TryReadUnverified(int offset, Span<byte> destination)
    {
        try
        {
            return folder.Cache.OpenFiles.Read(file, _open ??= Open, offset, destination) == destination.Length;
        }
        catch (ReplicationException error) when (error is StorageFailedException or StorageCorruptedException)
        {
            return false;
        }
    }

    public void ReadUnverified(int offset, Span<byte> destination)
    {
        if (info.IsInline)
        {
            info.Inline.AsSpan(offset, destination.Length).CopyTo(destination);
        }
        else if (ReadFile(offset, destination) != destination.Length)
        {
            throw Damaged(offset, "the file is truncated");
        }
    }

    /// <summary>Records damage in this table, and returns the error to throw.</summary>
    public StorageCorruptedException Damaged(long offset, string what) =>
        folder.Report(generation, new(Path, offset, $"{what}.") { IsInTable = true });

    /// <summary>Records a failed decryption as damage, and returns the error to throw.</summary>
    public StorageCorruptedException Undecryptable(StorageCorruptedException error) =>
        Damaged(error.Offset, "an encrypted page is damaged, altered or out of place");

    /// <summary>Records an I/O error as damage, and returns the error to throw.</summary>
    public StorageCorruptedException Unreadable(long offset, StorageFailedException error) =>
        Damaged(offset, $"the file cannot be read: {FileErrors.CauseOf(error)}");

    /// <summary>Builds a <see cref="HashIndex"/> if the cache has room for it. Call it before the first read.</summary>
    public void AddHashIndex(ReadOnlySpan<ulong> hashes, List<(BlockHandle Handle, int Rows)> blocks)
    {
        if (file.TryReserve(((long)hashes.Length * HashIndex.BytesPerRow) + (blocks.Count * BlockHandle.Bytes)))
        {
            _hashIndex = HashIndex.Build(hashes, blocks);
        }
    }

    public void Retain() => Interlocked.Increment(ref _manifests);

    public void Release()
    {
        if (Interlocked.Decrement(ref _manifests) == 0)
        {
            Discard();
        }
    }

    /// <summary>Has a table deleted that no manifest lists.</summary>
    public void Discard() => folder.Discard(file, info.IsInline ? null : Path);

    private Lookup Find(ReadOnlySpan<byte> key, ulong hash, ReadMode mode, ref byte[]? entry)
    {
        if (_hashIndex is not null)
        {
            return _hashIndex.Find(this, key, hash, mode, ref entry);
        }

        if (info.Filter.Pages > 0)
        {
            using BlockLease page = Read(info.Filter.PageOf(hash), mode, BlockKind.Filter);
            if (page.IsMissing || !info.Filter.MayContain(page.Bytes, hash))
            {
                return page.IsMissing ? Lookup.WouldBlock : Lookup.Absent;
            }
        }

        BlockHandle next = info.Root;
        for (int depth = 0; ; depth++)
        {
            using BlockLease lease = Read(next, mode, TableCursor.KindAt(depth));
            if (lease.IsMissing)
            {
                return Lookup.WouldBlock;
            }

            Block block = new(lease.Bytes);
            if (depth == TableCursor.DataDepth)
            {
                int at = block.LowerBound(key, out bool isFound);
                entry = isFound ? block[at].ToArray() : null;
                return isFound ? Lookup.Found : Lookup.Absent;
            }

            next = block.ChildAt(block.Floor(key));
        }
    }

    private BlockLease Load(BlockHandle handle, int slot, ReadMode mode, BlockKind kind, ReadAhead? ahead)
    {
        byte[] rented = BlockBuffers.Rent(handle.Length);
        ReadBlock(handle, rented.AsSpan(0, handle.Length), mode, ahead);
        BlockLease block = TableFormat.Decode(rented, info.Number, handle);
        if (block.IsMissing)
        {
            throw Damaged(handle.Offset, "a block does not match its checksum");
        }

        if (Content != TableContent.Trusted && !BlockCheck.IsValid(block.Bytes, kind, Content, info))
        {
            throw Damaged(handle.Offset, "a block is malformed");
        }

        if (mode != ReadMode.Uncached)
        {
            bool isForWrite = mode == ReadMode.ForWrite && kind is BlockKind.Data or BlockKind.Value;
            folder.Cache.Add(file, slot, block.Bytes, isForWrite);
        }

        return block;
    }

    private void ReadBlock(BlockHandle handle, Span<byte> destination, ReadMode mode, ReadAhead? ahead)
    {
        if (!info.IsInline && ahead?.TryRead(this, handle, destination) == true)
        {
            return;
        }

        if (info.IsInline || mode != ReadMode.ForWrite)
        {
            ReadUnverified(handle.Offset, destination);
            return;
        }

        ReadLatency latency = folder.Cache.Latency;
        TimeSpan start = latency.Now;
        ReadUnverified(handle.Offset, destination);
        latency.Record(latency.Now - start, handle.Length);
        folder.CountReadForWrite();
    }

    private int ReadFile(int offset, Span<byte> destination)
    {
        try
        {
            return folder.Cache.OpenFiles.Read(file, _open ??= Open, offset, destination);
        }
        catch (StorageFailedException error) when (FileErrors.IsDamage(error))
        {
            throw Unreadable(offset, error);
        }
        catch (StorageCorruptedException error) when (!error.IsInTable)
        {
            throw Undecryptable(error);
        }
    }

    private IFile Open()
    {
        IFile? opened = null;
        try
        {
            opened = folder.Files.Open(Path, FileOpenMode.Existing);
            Span<byte> header = stackalloc byte[TableFormat.HeaderBytes];
            return opened.Length == info.Length && opened.Read(0, header) == header.Length
                && header.SequenceEqual(TableFormat.HeaderOf(info.Number))
                ? opened
                : throw Damaged(0, "the file's length or header differs from what was written");
        }
        catch (ReplicationException error)
        {
            opened?.Dispose();
            ObjectDisposedException.ThrowIf(file.IsClosed, this);
            if (opened is null && FileErrors.IsDamage(error)
                && !folder.Files.List(folder.Directory).Contains(FilePath.Name(Path)))
            {
                throw Damaged(0, "the file is missing");
            }

            throw;
        }
    }
}
