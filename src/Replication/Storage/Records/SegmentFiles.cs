using System.Globalization;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Records;

/// <summary>
/// The segment files of one log: a byte space of addresses over files of equal size, written, synced, cut and recycled.
/// </summary>
/// <remarks><see cref="Read"/> is callable from any thread, everything else belongs to the log's owner.</remarks>
internal sealed class SegmentFiles : IDisposable
{
    /// <summary>How many segments past the tail are kept ready; more are deleted.</summary>
    public const int SparesMax = 2;

    /// <summary>With free space for fewer segments than this, old segments are deleted instead of kept ready.</summary>
    public const int LowSpaceSegments = 8;

    private const string Prefix = "log.";

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly List<long> _unsynced = [];
    private readonly SegmentSyncHandles _syncHandles;
    private readonly byte[] _zeros;
    private readonly bool _writesDirect;
    private bool _directoryUnsynced;
    private long _lastWritten = -1;
    private (long Segment, long Length) _tail = (-1, 0);

    // Replaced as a whole, so that readers on other threads need no lock.
    private SortedList<long, IFile> _open = [];

    /// <summary>Opens the files there are.</summary>
    /// <param name="files">Where they are.</param>
    /// <param name="options">Their directory, how they are written, and by how much they grow ahead.</param>
    public SegmentFiles(IFileSystem files, RecordLogOptions options)
    {
        string directory = options.Directory;
        _files = files;
        _directory = directory;
        _syncHandles = new SegmentSyncHandles(files, options.BegunFlushesMax);
        _zeros = new byte[options.GrowthBytes];
        _writesDirect = options.DirectWrites;
        Geometry = new RecordGeometry(options);
        foreach (string name in files.List(directory))
        {
            if (TryParse(name, out long segment))
            {
                _open.Add(segment, files.Open(FilePath.Combine(directory, name), FileOpenMode.Existing));
            }
        }
    }

    public RecordGeometry Geometry { get; }

    /// <summary>Gets or sets the first segment that may become a spare, which keeps its old bytes.</summary>
    public long FirstReusable { get; set; }

    /// <summary>Gets or sets whether flushes overlap. Writes then use the page cache: a direct write waits for the
    /// disk, and meanwhile the owner can neither begin nor complete another flush.</summary>
    public bool FlushesOverlap { get; set; }

    /// <summary>Gets the numbers of the files there are, in order.</summary>
    public IList<long> Segments => _open.Keys;

    public static string FileName(string directory, long segment) =>
        FilePath.Combine(directory, Prefix + segment.ToString(CultureInfo.InvariantCulture));

    public string FileName(long segment) => FileName(_directory, segment);

    public long LengthOf(long segment) => _open.TryGetValue(segment, out IFile? file) ? file.Length : 0;

    /// <summary>Reads within one segment; returns how many bytes there were.</summary>
    public int Read(long address, Span<byte> destination) =>
        Volatile.Read(ref _open).TryGetValue(Geometry.SegmentOf(address), out IFile? file)
            ? file.Read(Geometry.OffsetInSegment(address), destination)
            : 0;

    /// <summary>Writes bytes, over as many segments as it takes.</summary>
    public void Write(long address, ReadOnlySpan<byte> source)
    {
        while (!source.IsEmpty)
        {
            long segment = Geometry.SegmentOf(address);
            long offset = Geometry.OffsetInSegment(address);
            int count = (int)Math.Min(source.Length, Geometry.SegmentBytes - offset);
            if (offset == 0 && segment > _lastWritten && _open.ContainsKey(segment) && IsDeleted(segment))
            {
                // The handle of a deleted spare still accepts writes, which the next start would not find.
                Delete(segment);
            }

            _lastWritten = segment;
            IFile file = _open.GetValueOrDefault(segment) ?? Create(segment);
            if (_syncHandles.Lacks(segment))
            {
                _syncHandles.Open(segment, FileName(segment));
            }

            Write(file, offset, source[..count]);
            NoteUnsynced(segment);
            GrowAhead(segment, file, offset + count, count);
            address += count;
            source = source[count..];
        }
    }

    /// <summary>Makes everything written durable, files first and then their names.</summary>
    public void Sync()
    {
        foreach (long segment in _unsynced)
        {
            _open[segment].Sync();
        }

        _unsynced.Clear();
        SyncDirectory();
    }

    /// <summary>Does as <see cref="Sync"/> for the names, which seldom change, and leaves the files to another
    /// thread.</summary>
    /// <param name="flush">How many were left to others before.</param>
    /// <returns>Handles to sync, which no other flush under way has; they stay this object's.</returns>
    public IFile[] HandOverSync(long flush)
    {
        IFile[] handles = [.. _unsynced.Select(segment => _syncHandles.Of(segment, flush))];
        _unsynced.Clear();
        SyncDirectory();
        return handles;
    }

    /// <summary>Takes note that everything below an address is durable.</summary>
    public void NoteDurable(long address) => _syncHandles.CloseBefore(Geometry.SegmentOf(address));

    /// <summary>Has the segments from one on read as the disk holds them, as far as the kernel follows the advice: what
    /// a former process left in memory becomes durable, and what a failed sync of it left there is
    /// forgotten.</summary>
    public void Distrust(long first)
    {
        foreach ((long segment, IFile file) in _open)
        {
            if (segment >= first)
            {
                file.Sync();
                file.DropCache();
            }
        }

        _directoryUnsynced = true;
    }

    /// <summary>Takes everything from an address on off the disk; durable after <see cref="Sync"/>.</summary>
    public void Cut(long address)
    {
        long segment = Geometry.SegmentOf(address);
        foreach (long later in Segments.Where(candidate => candidate > segment).ToArray())
        {
            Delete(later);
        }

        // In front of the first record nothing is kept either: a torn first write may have left garbage there.
        long offset = address <= RecordGeometry.FirstAddress ? 0 : Geometry.OffsetInSegment(address);
        if (LengthOf(segment) > offset)
        {
            _open[segment].SetLength(offset);
            _tail = (-1, 0);
            NoteUnsynced(segment);
        }
    }

    /// <summary>
    /// Turns the segments before one into spares past the last, by rename, and deletes those in excess.
    /// </summary>
    /// <param name="firstKept">The first segment that stays what it is.</param>
    /// <param name="tail">The segment that is written now; spares come after it.</param>
    public void Recycle(long firstKept, long tail)
    {
        int spares = _files.GetFreeBytes() < LowSpaceSegments * Geometry.SegmentBytes ? 0 : SparesMax;
        foreach (long doomed in Segments.Where(segment => segment < firstKept).ToArray())
        {
            long target = Math.Max(Segments[^1], tail) + 1;
            if (doomed < FirstReusable || target > tail + spares || LengthOf(doomed) != Geometry.SegmentBytes
                || IsDeleted(doomed))
            {
                Delete(doomed);
                continue;
            }

            IFile file = _open[doomed];
            _files.Rename(FileName(doomed), FileName(target));
            _directoryUnsynced = true;
            Replace(open =>
            {
                open.Remove(doomed);
                open.Add(target, file);
            });
        }

        SyncDirectory();
    }

    /// <summary>Deletes the segments before one.</summary>
    public void DeleteBefore(long firstKept)
    {
        foreach (long doomed in Segments.Where(segment => segment < firstKept).ToArray())
        {
            Delete(doomed);
        }

        SyncDirectory();
    }

    public void Dispose()
    {
        _syncHandles.Dispose();
        foreach (IFile file in _open.Values)
        {
            file.Dispose();
        }
    }

    /// <summary>Makes an error that names the file and the place of an address.</summary>
    public StorageCorruptedException Corrupted(long address, string message) =>
        new(FileName(Geometry.SegmentOf(address)), Geometry.OffsetInSegment(address), message);

    public static bool TryParse(string name, out long segment)
    {
        segment = 0;
        return name.StartsWith(Prefix, StringComparison.Ordinal)
            && long.TryParse(name.AsSpan(Prefix.Length), NumberStyles.None, CultureInfo.InvariantCulture, out segment);
    }

    private bool IsDeleted(long segment) => !_files.List(_directory).Contains(FilePath.Name(FileName(segment)));

    private IFile Create(long segment)
    {
        IFile file = _files.Open(FileName(segment), FileOpenMode.ExistingOrNew);
        _directoryUnsynced = true;
        Replace(open => open.Add(segment, file));
        return file;
    }

    private void Write(IFile file, long offset, ReadOnlySpan<byte> source)
    {
        if (_writesDirect && !FlushesOverlap)
        {
            file.WriteDirect(offset, source);
        }
        else
        {
            file.Write(offset, source);
        }
    }

    private void NoteUnsynced(long segment)
    {
        if (!_unsynced.Contains(segment))
        {
            _unsynced.Add(segment);
        }
    }

    // Zeros past the end of the log are no record; like old bytes of a recycled file they are written over.
    private void GrowAhead(long segment, IFile file, long end, int written)
    {
        if (written > _zeros.Length / 16)
        {
            return;
        }

        if (_tail.Segment != segment)
        {
            _tail = (segment, file.Length);
        }

        if (end >= _tail.Length && end < Geometry.SegmentBytes)
        {
            int bytes = (int)Math.Min(_zeros.Length, Geometry.SegmentBytes - end);
            Write(file, end, _zeros.AsSpan(0, bytes));
            _tail = (segment, end + bytes);
        }
    }

    private void Delete(long segment)
    {
        IFile file = _open[segment];
        Replace(open => open.Remove(segment));
        _unsynced.Remove(segment);
        file.Dispose();
        _files.Delete(FileName(segment));
        _directoryUnsynced = true;
    }

    private void SyncDirectory()
    {
        if (_directoryUnsynced)
        {
            _files.SyncDirectory(_directory);
            _directoryUnsynced = false;
        }
    }

    private void Replace(Action<SortedList<long, IFile>> change)
    {
        var next = new SortedList<long, IFile>(_open);
        change(next);
        Volatile.Write(ref _open, next);
    }
}
