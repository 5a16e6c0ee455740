using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Records;

/// <summary>One pass over the durable records of an open log, a page at a time, beside the log's owner.</summary>
/// <remarks>The checksums cover any ciphertext, so it needs no key.</remarks>
internal sealed class SegmentCheck(IRecordLog log, IFileSystem files, RecordLogOptions options)
{
    private readonly RecordGeometry _geometry = new(options);
    private readonly long _end = log.DurableAddress;
    private byte[] _page = [];
    private long _next;

    /// <summary>Verifies the next page. After an error, it continues with the next segment.</summary>
    /// <param name="damaged">Gets the address of a damaged record.</param>
    /// <returns>The bytes read; 0 at the end.</returns>
    public int Step(Action<long> damaged)
    {
        long from = Math.Max(_next, log.BeginAddress);
        long to = Math.Min(_end, from + _geometry.RoomInPage(from));
        if (from >= to)
        {
            return 0;
        }

        _next = _geometry.SegmentStart(_geometry.SegmentOf(from) + 1);
        try
        {
            // The second read rules out a stale page from a read-ahead that raced with a direct write.
            if (FindDamage(from, to) is null || FindDamage(from, to) is not { } address)
            {
                _next = to;
            }
            else if (address >= log.BeginAddress)
            {
                // The owner moves the begin before it deletes or recycles a file, so this one was still in use.
                damaged(address);
            }
        }
        catch (StorageFailedException error) when (FileErrors.IsTemporary(error))
        {
            // The next pass tries again.
        }

        return (int)(to - from);
    }

    private long? FindDamage(long from, long to)
    {
        // A start also requires the zeros in front of the first record.
        int zeros = from == RecordGeometry.FirstAddress ? (int)from : 0;
        int length = zeros + (int)(to - from);
        _page = _page.Length < length ? new byte[length] : _page;
        Span<byte> rest = _page.AsSpan(0, length);
        if (!TryRead(from - zeros, rest) || rest[..zeros].ContainsAnyExcept((byte)0))
        {
            return from;
        }

        RecordFrame last = default;
        for (rest = rest[zeros..]; !rest.IsEmpty; rest = rest[last.FrameBytes..])
        {
            if (!RecordFrame.TryRead(rest, to - rest.Length, out RecordFrame frame)
                || (last.Sequence != 0 && frame.Sequence != last.Sequence + 1) || frame.BootCount < last.BootCount)
            {
                return to - rest.Length;
            }

            last = frame;
        }

        return null;
    }

    // A handle of its own also notices a file that was deleted or replaced while the log keeps it open.
    private bool TryRead(long address, Span<byte> destination)
    {
        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            using IFile file = files.Open(
                SegmentFiles.FileName(options.Directory, _geometry.SegmentOf(address)), FileOpenMode.Existing);
            file.DropCache();
            int read = file.Read(_geometry.OffsetInSegment(address), destination);
            file.DropCache();
            return read == destination.Length;
        }
        catch (Exception error) when (FileErrors.IsDamage(error))
        {
            return false;
        }
    }
}
