using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Payloads;
using Replication.Storage.Records;

namespace Replication.Storage.Wal;

/// <summary>Finds damage in the open write-ahead log, and has the log move past it.</summary>
/// <remarks>The writer fills up the damaged segment if it is the last one. The ordinary cleaning then copies what the
/// groups need, and deletes the segment. Terms, votes and bases come from memory. Thread-safe, except for the two
/// methods of the writer.</remarks>
internal sealed class WalRepair(IRecordLog log, IFileSystem files, RecordLogOptions options, PayloadFolder payloads)
{
    private const long None = -1;

    // Null for a custom log, whose files are unknown.
    private readonly RecordLog? _records = (log as EncryptedRecordLog)?.Stored ?? log as RecordLog;
    private readonly RecordGeometry _geometry = new(options);
    private long _lastDamage = None;
    private long _cleanBelow;
    private int _count;
    private volatile bool _isStateDamaged;
    private volatile string? _damagedPayload;

    /// <summary>Gets the file that the next start could refuse; null if there is none.</summary>
    public string? DamagedFile => LastDamage is not None and long address
        ? _damagedPayload ?? SegmentFiles.FileName(options.Directory, _geometry.SegmentOf(address))
        : _isStateDamaged ? FilePath.Combine(options.Directory, LogStateFile.Name) : null;

    /// <summary>Gets how often damage was found.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>Gets the end of the damaged segments once the durable log has passed it; otherwise 0.</summary>
    public long CleanBelow => Volatile.Read(ref _cleanBelow);

    /// <summary>Gets whether the writer has work that it does with its next flush.</summary>
    public bool NeedsFlush => _isStateDamaged || DamageEnd > CleanBelow;

    private long LastDamage => Volatile.Read(ref _lastDamage);

    private long DamageEnd =>
        LastDamage is not None and long address ? _geometry.SegmentStart(_geometry.SegmentOf(address) + 1) : 0;

    /// <summary>Verifies all that is durable now. Each element is a step, and tells the bytes that it read.</summary>
    public IEnumerable<long> Scrub()
    {
        foreach (PayloadFile file in payloads.Files)
        {
            Verify(file);
            yield return file.Length;
        }

        if (_records is null)
        {
            yield break;
        }

        VerifyState();
        SegmentCheck check = new(log, files, options);
        while (check.Step(address => Report(address)) is > 0 and int bytes)
        {
            yield return bytes;
        }
    }

    /// <summary>Finds deleted files by one listing. Their open handles would hide that until the next scrub.</summary>
    public void FindDeleted()
    {
        (IReadOnlyList<PayloadFile> known, long last) = (payloads.Files, log.DurableAddress - 1);
        HashSet<string> names = [.. files.List(options.Directory)];
        foreach (PayloadFile file in known.Where(file => !names.Contains(FilePath.Name(file.Path))))
        {
            Verify(file);
        }

        if (!names.Contains(LogStateFile.Name))
        {
            VerifyState();
        }

        // The owner moves the begin before it deletes or recycles a file, so it is read after the listing.
        for (long at = log.BeginAddress; _records is not null && at <= last;)
        {
            long segment = _geometry.SegmentOf(at);
            if (!names.Contains(FilePath.Name(SegmentFiles.FileName(options.Directory, segment))))
            {
                Report(at);
            }

            at = _geometry.SegmentStart(segment + 1);
        }
    }

    /// <summary>Notes that the record at an address is damaged, or its values in a payload file are.</summary>
    public void Report(long address, PayloadName? file = null)
    {
        _damagedPayload = address > LastDamage ? file?.PathIn(options.Directory) : _damagedPayload;
        for (long known = LastDamage; address > known; known = LastDamage)
        {
            if (Interlocked.CompareExchange(ref _lastDamage, address, known) == None)
            {
                Interlocked.Increment(ref _count);
            }
        }
    }

    /// <summary>The writer's work before a flush. It waits for disk space, because a failed write stops the node.
    /// </summary>
    /// <returns>Whether segments may have become free.</returns>
    public bool BeforeFlush()
    {
        if (!NeedsFlush)
        {
            return false;
        }

        long spareBytes = files.GetFreeBytes() - _geometry.PageBytes - (2 * LogStateFile.SlotDistance);
        if (_isStateDamaged && spareBytes > 0)
        {
            _records!.RewriteState(files, options.Directory);
            _isStateDamaged = false;
        }

        long end = DamageEnd;
        _records?.NeverRecycleBefore(_geometry.SegmentOf(end));
        if (end > log.TailAddress && spareBytes > 2 * (end - log.TailAddress))
        {
            _records?.FillSegment();
        }

        if (end > log.TailAddress)
        {
            return false;
        }

        log.Flush();
        Volatile.Write(ref _cleanBelow, end);
        return true;
    }

    /// <summary>The writer's work after a flush and its truncation.</summary>
    public void AfterFlush()
    {
        if (LastDamage is not None and long address && address < log.BeginAddress)
        {
            Interlocked.CompareExchange(ref _lastDamage, None, address);
            Volatile.Write(ref _cleanBelow, 0);
        }
    }

    private void VerifyState()
    {
        if (!_isStateDamaged && _records?.IsStateDamaged(files, options.Directory) == true)
        {
            _isStateDamaged = true;
            Interlocked.Increment(ref _count);
        }
    }

    private void Verify(PayloadFile file)
    {
        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            file.Verify();
        }
        catch (ReplicationException error) when (FileErrors.IsDamage(error))
        {
            Report(file.LastAddress, file.Name);
        }
        catch (StorageFailedException)
        {
            // It is inaccessible for now. The next pass reads it.
        }
    }
}
