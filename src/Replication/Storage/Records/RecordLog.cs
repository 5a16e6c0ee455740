using System.Buffers;
using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.Storage.Records;

/// <summary>
/// What the record logs have in common: all but how records are buffered on their way to the segments.
/// </summary>
internal abstract class RecordLog : IRecordLog
{
    private readonly int _begunFlushesMax;
    private volatile LogStateFile _state;
    private volatile Exception? _fault;
    private bool _disposed;
    private long _beginAddress;
    private long _durableAddress;
    private long _flushesBegun;
    private long _flushesCompleted;

    protected RecordLog(RecordLogOpening opening, RecordLogOptions options)
    {
        Segments = opening.Segments;
        _state = opening.State;
        _begunFlushesMax = options.BegunFlushesMax;
        Appender = new RecordAppender(opening, options);
        _beginAddress = _state.State.BeginAddress;
        _durableAddress = FlushedAddress = Appender.DurableAddress;
    }

    public long BeginAddress => Volatile.Read(ref _beginAddress);

    public long TailAddress => Appender.TailAddress;

    public long DurableAddress => Volatile.Read(ref _durableAddress);

    protected SegmentFiles Segments { get; }

    protected RecordAppender Appender { get; }

    /// <summary>Gets where the last flush ends, completed or not: nothing below it may be written again.</summary>
    protected long FlushedAddress { get; private set; }

    private bool IsFlushing => _flushesCompleted < _flushesBegun;

    public long Append(ReadOnlySpan<byte> head, ReadOnlySpan<byte> body)
    {
        ThrowIfUnusable();
        RecordFrame? filler = Appender.PageFiller(head.Length + body.Length);
        try
        {
            if (filler is { } pageFiller)
            {
                AppendFrame(pageFiller, default, default);
            }

            long address = TailAddress;
            AppendFrame(Appender.Data(head.Length + body.Length), head, body);
            return address;
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    /// <summary>Gets the address that the next record gets if it has this size.</summary>
    public long AddressOfNext(int bytes) => TailAddress + (Appender.PageFiller(bytes)?.FrameBytes ?? 0);

    /// <summary>Durably fills up the last segment and removes the spares, so that new records share no file with old
    /// bytes. Call it before the first append.</summary>
    /// <returns>The segment of the next record.</returns>
    public long BeginFreshSegment()
    {
        try
        {
            Segments.Cut(TailAddress);
            Segments.Sync();
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }

        FillSegment();
        Flush();
        WriteHint();
        return Segments.Geometry.SegmentOf(TailAddress);
    }

    /// <summary>Flushes, and appends fillers up to the end of the last segment.</summary>
    public void FillSegment()
    {
        Flush();
        try
        {
            while (TailAddress > RecordGeometry.FirstAddress && Segments.Geometry.OffsetInSegment(TailAddress) > 0)
            {
                AppendFrame(Appender.HalfPageFiller(), default, default);
            }
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    /// <inheritdoc cref="LogStateFile.IsDamaged"/>
    public bool IsStateDamaged(IFileSystem files, string directory) => _state.IsDamaged(files, directory);

    /// <summary>Replaces the state file atomically with a new one of the same content.</summary>
    public void RewriteState(IFileSystem files, string directory)
    {
        ThrowIfUnusable();
        try
        {
            // Windows does not replace an open file.
            _state.Dispose();
            _state = LogStateFile.Create(files, directory, _state.State);
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    /// <summary>Has earlier segments deleted when they are given up, instead of kept as spares.</summary>
    public void NeverRecycleBefore(long segment) => Segments.FirstReusable = Math.Max(Segments.FirstReusable, segment);

    /// <summary>Durably fills up the last segment, and removes the spares. No segment before the next record is
    /// recycled, so truncating up to that record leaves no earlier byte in any file.</summary>
    public void EndSegment()
    {
        FillSegment();
        Flush();
        NeverRecycleBefore(Segments.Geometry.SegmentOf(TailAddress));
        try
        {
            Segments.Cut(TailAddress);
            Segments.Sync();
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    public void Flush()
    {
        ThrowIfUnusable();
        if (IsFlushing)
        {
            throw new InvalidOperationException("A flush that was begun is not completed.");
        }

        Segments.FlushesOverlap = false;
        if (TailAddress == DurableAddress)
        {
            return;
        }

        try
        {
            WriteWholeSectors();
            Segments.Sync();
            MoveDurable(TailAddress);
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    public IBackgroundWork BeginFlush()
    {
        ThrowIfUnusable();
        if (_flushesBegun - _flushesCompleted == _begunFlushesMax)
        {
            throw new InvalidOperationException(
                $"BegunFlushesMax is {_begunFlushesMax}, and as many flushes are not completed.");
        }

        Segments.FlushesOverlap = true;
        try
        {
            WriteWholeSectors();
            return new BegunFlush(this, Segments.HandOverSync(_flushesBegun), _flushesBegun++, TailAddress);
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    public void TruncatePrefix(long address)
    {
        ThrowIfUnusable();
        if (address > DurableAddress)
        {
            throw new ArgumentOutOfRangeException(
                nameof(address), address, $"Only durable records can be given up: those below {DurableAddress}.");
        }

        if (address <= BeginAddress)
        {
            return;
        }

        Volatile.Write(ref _beginAddress, address);
        RecordGeometry geometry = Segments.Geometry;
        long firstKept = geometry.SegmentOf(address);
        if (Segments.Segments.Count == 0 || Segments.Segments[0] >= firstKept)
        {
            return;
        }

        try
        {
            // The begin is durable before a file leaves, and so is the warning that later files hold old bytes.
            long tail = geometry.SegmentOf(TailAddress);
            long nextSpare = Math.Max(Segments.Segments[^1], tail) + 1;
            _state.Write(_state.State with
            {
                BeginAddress = address,
                DurableAddress = DurableAddress,
                RecycledFrom = Math.Min(_state.State.RecycledFrom, nextSpare),
            });
            Segments.Recycle(firstKept, tail);
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    public void WriteHint()
    {
        ThrowIfUnusable();
        if (_state.State.DurableAddress == DurableAddress)
        {
            return;
        }

        try
        {
            _state.Write(_state.State with { BeginAddress = BeginAddress, DurableAddress = DurableAddress });
        }
        catch (Exception exception)
        {
            throw Faulted(exception);
        }
    }

    public void Read(long address, Span<byte> destination)
    {
        if (_fault is { } fault)
        {
            throw Again(fault);
        }

        if (address < BeginAddress || address + RecordFrame.HeaderBytes + destination.Length > DurableAddress)
        {
            throw new ArgumentOutOfRangeException(
                nameof(address), address, $"Not a durable record of {destination.Length} bytes: the log holds "
                    + $"addresses {BeginAddress} to {DurableAddress}.");
        }

        int length = RecordFrame.SizeOf(destination.Length);
        byte[] buffer = ArrayPool<byte>.Shared.Rent(length);
        try
        {
            int read = Segments.Read(address, buffer.AsSpan(0, length));
            if (!RecordFrame.TryReadData(buffer.AsSpan(0, read), address, destination))
            {
                throw Segments.Corrupted(
                    address,
                        $"the record of {destination.Length} bytes that was durable at address {address} does not "
                        + $"match its checksum. {StorageCorruptedException.WhatToDo}");
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        try
        {
            if (_fault is null && !IsFlushing)
            {
                Flush();
                _state.WriteBoth(
                    _state.State with { BeginAddress = BeginAddress, DurableAddress = DurableAddress, IsClean = true });
            }
        }
        catch (StorageFailedException)
        {
            // Nobody waits for what this flush held, and the next opening sees that the log was not closed cleanly.
        }
        finally
        {
            _disposed = true;
            Release();
            Segments.Dispose();
            _state.Dispose();
        }
    }

    /// <summary>Takes a frame into the buffers and tells the appender.</summary>
    protected abstract void AppendFrame(in RecordFrame frame, ReadOnlySpan<byte> head, ReadOnlySpan<byte> body);

    /// <summary>Hands everything appended to the segments, unsynced.</summary>
    protected abstract void WriteOut();

    /// <summary>Frees what the buffers hold; must not touch the disk, nor hang on it.</summary>
    protected abstract void Release();

    private static Exception Again(Exception fault) =>
        fault is StorageFailedException ? fault : new StorageFailedException(
            $"The log failed before: {fault.Message}", fault);

    private void WriteWholeSectors()
    {
        if (Appender.SectorFiller() is { } filler)
        {
            AppendFrame(filler, default, default);
        }

        WriteOut();
        FlushedAddress = TailAddress;
    }

    private void MoveDurable(long address)
    {
        Appender.DurableAddress = address;
        Volatile.Write(ref _durableAddress, address);
        Segments.NoteDurable(address);
    }

    private void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (_fault is { } fault)
        {
            throw Again(fault);
        }
    }

    private Exception Faulted(Exception exception)
    {
        Interlocked.CompareExchange(ref _fault, exception, null);
        return Again(exception);
    }

    private sealed class BegunFlush(RecordLog log, IFile[] segments, long number, long end) : IBackgroundWork
    {
        private bool _hasRun;

        public void Run()
        {
            try
            {
                Array.ForEach(segments, segment => segment.Sync());
                _hasRun = true;
            }
            catch (Exception exception)
            {
                // At once: the sync that failed may have been the one to write what an earlier flush holds.
                throw log.Faulted(exception);
            }
        }

        public void Completed()
        {
            log.ThrowIfUnusable();
            if (!_hasRun || number != log._flushesCompleted)
            {
                throw new InvalidOperationException(
                    $"The flush up to address {end} has not run, or is not the oldest that is not completed.");
            }

            log._flushesCompleted++;
            log.MoveDurable(end);
        }
    }
}
