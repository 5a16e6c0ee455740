using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Payloads;
using Replication.Storage.Records;
using Replication.Storage.Wal;

namespace Replication.Salvage;

/// <summary>Reads every intact record of a write-ahead log, also those after damage.</summary>
/// <remarks>A record's checksum covers its address, so the next one can be searched for, and the old records of a
/// recycled segment never match.</remarks>
internal sealed class DamagedWal : IRecordVisitor, IDisposable
{
    private readonly IFileSystem _files;
    private readonly RecordGeometry _geometry;
    private readonly IRecordVisitor _decrypting;
    private readonly SortedSet<long> _segments = [];
    private readonly List<Gap> _gaps = [];
    private readonly List<(SurvivingLog Log, LogId Entry, string Path)> _lostValues = [];
    private (long Segment, IFile? File) _open = (-1, null);
    private byte[] _record = [];
    private HybridTimestamp _newest;

    public DamagedWal(IFileSystem files, List<string> warnings)
    {
        _files = files;
        foreach (string name in files.List(DirectoryLayout.Log))
        {
            if (SegmentFiles.TryParse(name, out long segment))
            {
                _segments.Add(segment);
            }
        }

        LogState? state = ReadState(files);
        RecordLogOptions options = RecordLogCheck.OptionsOf(DirectoryLayout.Log, state);
        (_geometry, _decrypting) = (new(options), EncryptedRecordLog.Decrypting(files, options, this));

        // Without the state, nothing proves that the last record is the end.
        long first = Math.Max(RecordGeometry.FirstAddress, _geometry.SegmentStart(_segments.Min));
        Scan(state?.BeginAddress ?? first, state?.DurableAddress ?? long.MaxValue);
        warnings.AddRange(_gaps.Select(gap => state is null && gap == _gaps[^1]
            ? $"'{FilePath.Combine(DirectoryLayout.Log, LogStateFile.Name)}' is damaged or missing."
            : $"'{PathOf(_geometry.SegmentOf(gap.Address))}' is damaged or missing at offset "
                + $"{_geometry.OffsetInSegment(gap.Address)}, which was written after {TimeOf(gap.After)}."));

        // The files of compacted entries are deleted in the normal course.
        warnings.AddRange(_lostValues
            .Where(lost => lost.Entry.Index > lost.Log.Base.Index && lost.Log.Lacks(lost.Entry))
            .Select(lost => $"'{lost.Path}' is damaged or missing.").Distinct());
        if (_gaps.Count == 0 && state is { IsClean: false }
            && DamagedFiles.Try(() => RecordLogCheck.Run(files, DirectoryLayout.Log, _ => this)) is var check
            && check is not { Report.CutFile: null })
        {
            warnings.Add(
                "The last flush of the write-ahead log is incomplete, and was left out. That is normal after a crash. "
                + "If the disk damaged it instead, the last writes of any group may be lost.");
        }
    }

    public Dictionary<GroupId, SurvivingLog> Groups { get; } = [];

    public static string TimeOf(HybridTimestamp time) =>
        time == default ? "the start" : $"{DateTimeOffset.FromUnixTimeMilliseconds(time.UnixMilliseconds):u}";

    /// <summary>Tells whether a lost record may have been an entry after a group's last, or have replaced one.
    /// </summary>
    public bool MayLackEntries(SurvivingLog log) => _gaps.Exists(
        gap => gap.UnknownRecords > 0 && (gap.Address > log.LastAddress || gap.Replaced.Contains(log)));

    public LogEntry Read(RecordLocation location)
    {
        byte[] frame = new byte[RecordFrame.HeaderBytes + location.Length];
        byte[] data = new byte[location.Length];
        Read(location.Address, frame);
        if (!RecordFrame.TryReadData(frame, location.Address, data))
        {
            throw new StorageFailedException(
                $"'{PathOf(_geometry.SegmentOf(location.Address))}' gave different data on two reads. Copy the "
                + "directory to a healthy disk, and salvage the copy.");
        }

        _decrypting.Visit(location.Address, data);
        WalOperation operation = WalRecord.Read(_record);
        return operation.Entry with
        {
            Payload = SplitOf(operation)?.Join(_files, DirectoryLayout.Log)
                ?? _record.AsMemory(WalRecord.EntryHeadBytes),
        };
    }

    void IRecordVisitor.Visit(long address, ReadOnlySpan<byte> payload) => _record = payload.ToArray();

    public void Dispose() => _open.File?.Dispose();

    private static string PathOf(long segment) => SegmentFiles.FileName(DirectoryLayout.Log, segment);

    private static LogState? ReadState(IFileSystem files)
    {
        using LogStateFile? file = DamagedFiles.Try(() => LogStateFile.Open(files, DirectoryLayout.Log));
        return file?.State;
    }

    private void Scan(long end, long durable)
    {
        long sequence = 0;
        foreach ((long address, RecordFrame frame, ReadOnlyMemory<byte> data) in Frames(end))
        {
            if (address > end)
            {
                if (end >= durable && !Frames(address).Any(later => later.Frame.DurableAddress > end))
                {
                    // A crash tore this flush, so none of it was acknowledged.
                    return;
                }

                _gaps.Add(new(end, _newest) { UnknownRecords = frame.Sequence - sequence - 1 });
            }

            (end, sequence) = (address + frame.FrameBytes, frame.Sequence);
            if (frame.Kind == RecordKind.Data)
            {
                Take(address, data.Span);
            }
        }

        if (end < durable)
        {
            _gaps.Add(new(end, _newest) { UnknownRecords = long.MaxValue });
        }
    }

    private void Take(long address, ReadOnlySpan<byte> data)
    {
        try
        {
            _decrypting.Visit(address, data);
        }
        catch (StorageCorruptedException)
        {
            _gaps.Add(new(address, _newest) { UnknownRecords = 1 });
            return;
        }

        WalOperation operation = WalRecord.Read(_record);
        if (!Groups.TryGetValue(operation.Group, out SurvivingLog? log))
        {
            log = Groups[operation.Group] = new();
        }

        if (operation.Kind == WalOperationKind.Entry && log.LastAddress > 0
            && _gaps is [.., var gap] && gap.Address > log.LastAddress)
        {
            // The indexes that this group skips tell whose records were lost, which clears the other groups.
            long skipped = operation.Entry.Id.Index.Value - log.Last - 1;
            bool isOnlyGap = _gaps.Count == 1 || _gaps[^2].Address < log.LastAddress;
            gap.UnknownRecords -= isOnlyGap && skipped > 0 && skipped <= gap.UnknownRecords ? skipped : 0;
            if (operation.Entry.Id.Term > log.LastTerm)
            {
                _gaps.FindAll(each => each.Address > log.LastAddress).ForEach(each => each.Replaced.Add(log));
            }
        }

        _newest = operation.Kind == WalOperationKind.Entry ? operation.Entry.Timestamp : _newest;
        log.Take(operation, new(address, data.Length), _record);
        if (SplitOf(operation) is { } split && DamagedFiles.Try(() => split.Join(_files, DirectoryLayout.Log)) is null)
        {
            log.Lose(operation.Entry.Id);
            _lostValues.Add((log, operation.Entry.Id, split.File.PathIn(DirectoryLayout.Log)));
        }
    }

    private SplitPayload? SplitOf(in WalOperation operation) =>
        operation.IsSplit ? SplitPayload.Decode(operation.Group, _record.AsSpan(WalRecord.EntryHeadBytes)) : null;

    private IEnumerable<(long Address, RecordFrame Frame, ReadOnlyMemory<byte> Data)> Frames(long from)
    {
        byte[] page = new byte[_geometry.PageBytes];
        foreach (long segment in _segments)
        {
            long start = Math.Max(_geometry.SegmentStart(segment), from & -page.Length);
            long end = _geometry.SegmentStart(segment) + (FileOf(segment)?.Length ?? 0);
            for (; start < end; start += page.Length)
            {
                Read(start, page);
                int last = page.AsSpan().LastIndexOfAnyExcept((byte)0);
                for (int at = (int)Math.Max(0, from - start); at <= last;)
                {
                    bool isIntact = RecordFrame.TryReadContent(page.AsSpan(at), start + at, out RecordFrame frame);
                    if (isIntact)
                    {
                        yield return (start + at, frame, page.AsMemory(at + RecordFrame.HeaderBytes, frame.DataBytes));
                    }

                    at += isIntact ? frame.FrameBytes : RecordFrame.LengthBytes;
                }
            }
        }
    }

    private void Read(long address, Span<byte> destination) =>
        DamagedFiles.Read(FileOf(_geometry.SegmentOf(address)), _geometry.OffsetInSegment(address), destination);

    private IFile? FileOf(long segment)
    {
        if (_open.Segment != segment)
        {
            _open.File?.Dispose();
            _open = (segment, DamagedFiles.Open(_files, PathOf(segment)));
        }

        return _open.File;
    }

    private sealed class Gap(long address, HybridTimestamp after)
    {
        /// <summary>Gets the time of the last entry before it.</summary>
        public HybridTimestamp After => after;

        public long Address => address;

        /// <summary>Gets or sets how many lost records cannot be attributed to a group.</summary>
        public long UnknownRecords { get; set; }

        /// <summary>Gets the groups whose next entry is from another term.</summary>
        public HashSet<SurvivingLog> Replaced { get; } = [];
    }
}
