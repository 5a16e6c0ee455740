using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Payloads;
using Replication.Storage.Records;

namespace Replication.Storage.Wal;

/// <summary>Has the write-ahead log leave all its files behind, so that records which nobody needs are gone.</summary>
/// <remarks>The writer ends the last segment and the payload files. The ordinary cleaning then copies what the groups
/// need, and deletes those files. Only the writer changes it.</remarks>
internal sealed class WalPurge(IRecordLog log, IFileSystem files, RecordLogOptions options, PayloadFolder payloads)
{
    // Null for a custom log, whose files are unknown.
    private readonly RecordLog? _records = (log as EncryptedRecordLog)?.Stored ?? log as RecordLog;
    private readonly RecordGeometry _geometry = new(options);
    private long _end;
    private long _deletedBelow;

    public bool IsSupported => _records is not null;

    /// <summary>Gets the space that a segment takes.</summary>
    public long SegmentBytes => _geometry.SegmentBytes;

    /// <summary>Gets or sets whether the next flush ends the segment.</summary>
    public bool IsDue { get; set; }

    /// <summary>Gets where the last attempt has ended the segment; null if the disk had no space for that.</summary>
    public long? LastEnd { get; private set; }

    /// <summary>Gets the address below which the segments must go; 0 if they have. Thread-safe.</summary>
    public long CleanBelow => Volatile.Read(ref _end) is var end && end > DeletedBelow ? end : 0;

    /// <summary>Gets the address below which no segment or payload file is left. Thread-safe.</summary>
    public long DeletedBelow => Volatile.Read(ref _deletedBelow);

    /// <summary>The writer's work before a flush.</summary>
    /// <returns>Whether segments may have become free.</returns>
    public bool BeforeFlush()
    {
        if (!IsDue)
        {
            return false;
        }

        // A failed write would stop the node.
        (IsDue, LastEnd) = (false, null);
        long fillerBytes = _geometry.SegmentBytes - _geometry.OffsetInSegment(log.TailAddress);
        if (_records is null || files.GetFreeBytes() <= 2 * (fillerBytes + _geometry.PageBytes))
        {
            return false;
        }

        _records.EndSegment();
        foreach (PayloadFile file in payloads.Files)
        {
            file.Seal();
        }

        LastEnd = _geometry.SegmentStart(_geometry.SegmentOf(log.TailAddress));
        Volatile.Write(ref _end, LastEnd.Value);
        return true;
    }

    /// <summary>The writer's work after a flush and its truncation.</summary>
    public void AfterFlush() => Volatile.Write(ref _deletedBelow, log.BeginAddress);
}
