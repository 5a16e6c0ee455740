using System.IO.Hashing;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Storage.Payloads;

/// <summary>A file beside the write-ahead log with the large values of one group's entries. It has the format of a
/// value file, so that the engine can adopt it under a second name. Thread-safe.</summary>
/// <remarks>It grows only in the process that created it, and only until the engine adopts it.</remarks>
/// <param name="files">The data directory.</param>
/// <param name="log">Where the write-ahead log is.</param>
/// <param name="name">Its name.</param>
/// <param name="lost">Is told that the file was deleted or cut short.</param>
internal sealed class PayloadFile(IFileSystem files, RecordLogOptions log, PayloadName name, Action<PayloadFile> lost)
{
    // The staging buffer also has room for the largest record after so much.
    private const int BufferBytes = 3 << 19;

    private readonly Lock _lock = new();
    private readonly List<StoredValue[]> _values = [];
    private XxHash3? _hash;
    private int _length;
    private bool _isSealed;
    private bool _isDeleted;

    public PayloadName Name => name;

    public string Path { get; } = name.PathIn(log.Directory);

    /// <summary>Gets the size of its durable part.</summary>
    public int Length => Volatile.Read(ref _length);

    /// <summary>Gets or sets the address of the last record of the write-ahead log that refers to it.</summary>
    public long LastAddress { get; set; }

    /// <summary>Gets or sets the size of the values that no record got, because their entries were refused,
    /// repeated or replaced.</summary>
    public int DeadBytes { get; set; }

    /// <summary>Gets the value file that it has become.</summary>
    public Table? Adopted { get; private set; }

    /// <summary>Gets whether the disk refused to give it a second name.</summary>
    public bool IsLinkRefused { get; private set; }

    /// <summary>Notes values that an earlier process wrote. Call it before any other member.</summary>
    public void Recover(StoredValue[] values)
    {
        _values.Add(values);
        (_length, _isSealed) = (values[^1].Block.Offset + values[^1].Block.Length, true);
    }

    /// <summary>Appends the values of some entries, and makes them and the file's name durable.</summary>
    /// <returns>False if the file is sealed or lost.</returns>
    public bool TryAppend(List<LargeEntry> entries, BlockEncoder encoder)
    {
        lock (_lock)
        {
            if (_isSealed)
            {
                return false;
            }

            // After a failure, its content is unknown.
            (XxHash3 hash, _hash, _isSealed) = (_hash ?? new(), null, true);
            bool isNew = _length == 0;
            using IFile? file = isNew ? files.Open(Path, FileOpenMode.New) : TryReopen();
            if (file is null)
            {
                return false;
            }

            int length = Write(file, hash, entries, encoder);
            file.Sync();
            if (isNew)
            {
                files.SyncDirectory(log.Directory);
            }

            entries.ForEach(entry => _values.Add(entry.Values));
            Volatile.Write(ref _length, length);
            (_hash, _isSealed) = (hash, false);
            return true;
        }
    }

    /// <summary>Seals it, and links it into an engine's folder. The manifest's commit makes that name durable.
    /// </summary>
    /// <returns>Null if the engine must copy the values instead.</returns>
    public Table? TryAdopt(TableFolder folder)
    {
        lock (_lock)
        {
            (XxHash3? hash, _hash, _isSealed) = (_hash, null, true);
            if (hash is null || _isDeleted || name.Generation != folder.Generation || DeadBytes > _length / 4)
            {
                return null;
            }

            using (IFile? file = TryReopen())
            {
                if (file is null)
                {
                    return null;
                }
            }

            IsLinkRefused = !folder.Files.TryLink(Path, folder.PathOf(name.Generation, name.Number));
            TableInfo info = new() { Number = name.Number, Length = _length, Hash = hash.GetCurrentHashAsUInt64() };
            return Adopted = IsLinkRefused ? null : new Table(folder, name.Generation, info, folder.Register());
        }
    }

    /// <summary>Has later values go into another file.</summary>
    public void Seal()
    {
        lock (_lock)
        {
            _isSealed = true;
        }
    }

    /// <summary>Deletes the write-ahead log's name for it. If a power loss undoes that, the next start repeats it.
    /// </summary>
    public void Delete()
    {
        lock (_lock)
        {
            (_isSealed, _isDeleted) = (true, true);
            files.Delete(Path);
        }
    }

    /// <summary>Verifies its values as the disk has them.</summary>
    /// <exception cref="ReplicationException">One is damaged or cannot be read.</exception>
    public void Verify()
    {
        IFile file;
        StoredValue[] values;
        lock (_lock)
        {
            if (_isDeleted || _values.Count == 0)
            {
                return;
            }

            (file, values) = (SplitPayload.OpenFile(files, Path), [.. _values.SelectMany(each => each)]);
        }

        using (file)
        {
            file.DropCache();
            Array.ForEach(values, value => SplitPayload.ReadValue(file, Path, name.Number, value).Dispose());
        }
    }

    private IFile? TryReopen()
    {
        IFile? file = null;
        try
        {
            file = SplitPayload.OpenFile(files, Path);
            if (file.Length >= _length)
            {
                (IFile whole, file) = (file, null);
                return whole;
            }
        }
        catch (StorageCorruptedException)
        {
            // It is missing, or its encryption header is.
        }
        finally
        {
            file?.Dispose();
        }

        lost(this);
        return null;
    }

    private int Write(IFile file, XxHash3 hash, List<LargeEntry> entries, BlockEncoder encoder)
    {
        // An interrupted write may damage its first sector, so no two flushes share one. Encrypted pages do not lie on
        // sector boundaries, and so a whole unused one ends each flush.
        bool isEncrypted = files is EncryptedFileSystem;
        int page = isEncrypted ? Math.Max(log.SectorBytes, EncryptedFile.PageBytes) : log.SectorBytes;
        using StagingBuffer staging = StagingBuffer.Rent();
        Span<byte> buffer = staging.Bytes;
        (int written, int buffered) = (_length, 0);
        if (written == 0)
        {
            TableFormat.HeaderOf(name.Number).CopyTo(buffer);
            buffered = TableFormat.HeaderBytes;
        }

        foreach (LargeEntry entry in entries)
        {
            foreach (ref StoredValue value in entry.Values.AsSpan())
            {
                ReadOnlySpan<byte> content = entry.Entry.Payload.Span.Slice(value.At, value.Length);
                BlockHandle block = encoder.Encode(content, buffer[buffered..], name.Number, written + buffered);
                buffered += block.Length;
                value = value with { Block = block, Checksum = TableFormat.ChecksumIn(buffer[..buffered]) };
                if (buffered >= BufferBytes)
                {
                    WritePages(buffer);
                }
            }
        }

        int padding = (-buffered & (page - 1)) + (isEncrypted ? page : 0);
        buffer.Slice(buffered, padding).Clear();
        buffered += padding;
        WritePages(buffer);
        return written;

        void WritePages(Span<byte> blocks)
        {
            Span<byte> pages = blocks[..(buffered & -page)];
            hash.Append(pages);
            file.WriteDirect(written, pages);
            blocks[pages.Length..buffered].CopyTo(blocks);
            (written, buffered) = (written + pages.Length, buffered - pages.Length);
        }
    }
}
