using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Groups.Resources;

/// <summary>Has the free disk space measured, and compares it with the reserve and the floor.</summary>
internal sealed class DiskSpaceWatch(TurnContext turn, IFileSystem files, long reserveBytes)
{
    // Deletes may use the reserve down to this fraction. The rest is for elections and checkpoints.
    private const int FloorFraction = 4;

    // Fast writers would use up the reserve within one interval: measure again after this fraction of it.
    private const int MeasureFraction = 16;

    // With less than this fraction of the disk free, logs stop keeping records beyond their retention.
    private const int LowFraction = 5;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private long _writtenBytes;
    private long _unwrittenBytes;
    private Instant _regularAt;

    /// <summary>Gets when <see cref="Run"/> is due; never while a measurement is in progress.</summary>
    public Instant Deadline { get; private set; }

    /// <summary>Gets the space that cleaning the write-ahead log may take; null unless the disk is full.</summary>
    public long? CopyBytesMax { get; private set; }

    public void Written(long bytes) => _writtenBytes += bytes;

    public void Stop() => Deadline = Instant.Never;

    public void Run()
    {
        // A small delete can copy a large value into history.
        long growth = Math.Max(_writtenBytes, turn.Memory.UnwrittenBytes - _unwrittenBytes);
        if (turn.Now >= Deadline || (Deadline != Instant.Never && growth > reserveBytes / MeasureFraction))
        {
            (Deadline, _writtenBytes, _unwrittenBytes) = (Instant.Never, 0, turn.Memory.UnwrittenBytes);
            turn.Measurements.Post(new FreeSpaceItem(turn.Home, files));
        }
    }

    /// <summary>Takes a measurement.</summary>
    /// <returns>Whether it is the regular one of its interval, not an early one.</returns>
    public bool Measured(long freeBytes, long totalBytes)
    {
        bool isRegular = turn.Now >= _regularAt;
        Deadline = _regularAt = isRegular ? turn.Now + Interval : _regularAt;

        // The next checkpoints need space for what is already applied.
        long available = Math.Max(0, freeBytes - turn.Memory.UnwrittenBytes);
        long forWrites = Math.Max(0, available - turn.Memory.CheckpointBytes);
        bool isFull = forWrites < reserveBytes;
        bool isExhausted = available < reserveBytes / FloorFraction;
        if (isFull && !turn.IsDiskFull)
        {
            turn.Logger.DiskIsFull(forWrites, reserveBytes);
        }
        else if (!isFull && turn.IsDiskFull)
        {
            turn.Logger.DiskHasRoom(forWrites);
        }

        if (isExhausted && !turn.IsDiskExhausted)
        {
            turn.Logger.DiskIsExhausted(available, reserveBytes / FloorFraction);
        }

        CopyBytesMax = isFull ? (available - (reserveBytes / FloorFraction)) / 2 : null;
        turn.Disk.AvailableBytes = forWrites;
        turn.IsDiskLow = isFull || freeBytes < totalBytes / LowFraction;
        turn.IsDiskFull = isFull;
        turn.IsDiskExhausted = isExhausted;
        turn.CheckpointSpaceBytes = available - (reserveBytes / MeasureFraction);
        return isRegular;
    }
}
