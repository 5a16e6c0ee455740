using Replication.StateMachines;

namespace Replication.Hosting;

/// <summary>An append-only log of checksummed records in segment files. It stores the write-ahead log.</summary>
/// <remarks>One owner appends, flushes and truncates. Any thread may <see cref="Read"/> durable records. After a call
/// fails, every later call throws the same error.</remarks>
public interface IRecordLog : IDisposable
{
    /// <summary>Gets the address of the first record.</summary>
    long BeginAddress { get; }

    /// <summary>Gets the address that the next record gets.</summary>
    long TailAddress { get; }

    /// <summary>Gets the address below which everything is durable.</summary>
    long DurableAddress { get; }

    /// <summary>
    /// Appends a record made of two parts. In memory only until <see cref="Flush"/>, though it may reach the disk
    /// earlier.
    /// </summary>
    /// <param name="head">The first part.</param>
    /// <param name="body">
    /// The second part; may be empty. Both together are at least 1 byte and at most <see
    /// cref="RecordLogOptions.RecordBytesMax"/>.
    /// </param>
    /// <returns>The record's address.</returns>
    /// <exception cref="ArgumentException">Empty or too large.</exception>
    long Append(ReadOnlySpan<byte> head, ReadOnlySpan<byte> body);

    /// <summary>
    /// Makes every appended record durable, ending on a sector boundary, so that no durable sector is ever written
    /// again.
    /// </summary>
    /// <exception cref="StorageFailedException">A write or sync failed.</exception>
    /// <exception cref="InvalidOperationException">A flush that was begun is not completed.</exception>
    void Flush();

    /// <summary>Like <see cref="Flush"/>, but leaves the wait for the disk to another thread, so the owner can append
    /// and begin further flushes.</summary>
    /// <returns>The work. Several may run concurrently, but complete them in the order begun, which advances
    /// <see cref="DurableAddress"/>. After one fails, none can be completed.</returns>
    /// <remarks>Each syncs through its own handles; see <see cref="IFile.Sync"/>. A log that is disposed with
    /// incomplete flushes reopens as after a crash.</remarks>
    /// <exception cref="StorageFailedException">A write failed.</exception>
    /// <exception cref="InvalidOperationException"><see cref="RecordLogOptions.BegunFlushesMax"/> flushes are already
    /// incomplete.</exception>
    IBackgroundWork BeginFlush();

    /// <summary>Discards the records below an address. Disk space is freed in whole segments.</summary>
    /// <param name="address">
    /// The address of the first record that is still needed, or the tail; at most <see cref="DurableAddress"/>.
    /// </param>
    /// <remarks>Opening the log again may show records below it whose segment is still there.</remarks>
    void TruncatePrefix(long address);

    /// <summary>Durably records how far the log has been flushed. Opening it then reports damage below that point,
    /// instead of truncating it as a torn tail.</summary>
    /// <remarks>Each record already does this for earlier flushes, so only the last ones need it. The owner calls it
    /// after <see cref="RecordLogOptions.HintInterval"/> without an append. Disposal also calls it.</remarks>
    /// <exception cref="StorageFailedException">A write or sync failed.</exception>
    void WriteHint();

    /// <summary>Reads a durable record.</summary>
    /// <param name="address">Its address.</param>
    /// <param name="destination">A buffer with the length of the record's head and body together.</param>
    /// <exception cref="StorageCorruptedException">The checksum or length doesn't fit.</exception>
    void Read(long address, Span<byte> destination);
}

/// <summary>Receives the records of a log while it is opened, in order.</summary>
public interface IRecordVisitor
{
    /// <summary>Takes one record.</summary>
    /// <param name="address">Its address.</param>
    /// <param name="payload">Head and body; valid during the call.</param>
    void Visit(long address, ReadOnlySpan<byte> payload);
}

/// <summary>Opens record logs of one kind.</summary>
public interface IRecordLogFactory
{
    /// <summary>Opens or creates a log. It scans the records, and truncates a torn tail.</summary>
    /// <param name="files">Where the files are.</param>
    /// <param name="options">Name, sizes and limits.</param>
    /// <param name="visitor">Receives every record found.</param>
    /// <param name="report">What was found and truncated.</param>
    /// <returns>The open log.</returns>
    /// <exception cref="StorageCorruptedException">A record that had been durable is damaged.</exception>
    IRecordLog Open(IFileSystem files, RecordLogOptions options, IRecordVisitor visitor, out RecordLogReport report);
}

/// <summary>What the opening of a record log found.</summary>
/// <param name="Records">How many records.</param>
/// <param name="BootCount">How often the log was opened, this time included.</param>
/// <param name="CutFile">The file whose torn tail was cut; null if none was.</param>
/// <param name="CutOffset">Where the cut is, in bytes.</param>
/// <param name="CutBytes">How many bytes that are not zero were cut, at most.</param>
public readonly record struct RecordLogReport(
    long Records, int BootCount, string? CutFile, long CutOffset, long CutBytes);

/// <summary>Name, sizes and limits of a record log.</summary>
public sealed class RecordLogOptions
{
    /// <summary>Gets the directory of the segment files, relative to the file system's root.</summary>
    public required string Directory { get; init; }

    /// <summary>
    /// Gets the page size as a power of two; a record fits in one page. Fixed once the log is created.
    /// </summary>
    /// <value>The default value is 22 (4 MiB). From 10 to 24.</value>
    public int PageSizeBits { get; init; } = 22;

    /// <summary>Gets the memory for pages as a power of two; at least two pages. A log of
    /// <see cref="SegmentRecordLogFactory"/> takes at most 256 KiB of it, or one larger record.</summary>
    /// <value>The default value is 24 (16 MiB). From one more than <see cref="PageSizeBits"/> to 30.</value>
    public int MemorySizeBits { get; init; } = 24;

    /// <summary>Gets the segment size as a power of two; at least one page. Fixed once the log is created.</summary>
    /// <value>The default value is 26 (64 MiB). From <see cref="PageSizeBits"/> to 30.</value>
    public int SegmentSizeBits { get; init; } = 26;

    /// <summary>
    /// Gets the sector size in bytes: a power of two; flushes end on its multiples. Fixed once the log is created.
    /// </summary>
    /// <value>The default value is 4,096. From 512 to 65,536, at most a page.</value>
    public int SectorBytes { get; init; } = 4096;

    /// <summary>Gets how many bytes of zeros a segment file is extended ahead of small flushes; 0 for none.</summary>
    /// <remarks>A flush that does not extend the file saves the file system a metadata write and a barrier. Flushes
    /// above a sixteenth of this size, and recycled segments, get no zeros.</remarks>
    /// <value>The default value is 0. From 0 to 16 MiB.</value>
    public int GrowthBytes { get; init; }

    /// <summary>Gets whether segments are written by <see cref="IFile.WriteDirect"/>: for a log that is flushed often
    /// and seldom read. <see cref="IRecordLog.BeginFlush"/> writes through the page cache.</summary>
    /// <value>The default value is false.</value>
    public bool DirectWrites { get; init; }

    /// <summary>Gets how many flushes of <see cref="IRecordLog.BeginFlush"/> may be incomplete. Each needs another
    /// handle of the current segment.</summary>
    /// <value>The default value is 0. From 0 to 8.</value>
    public int BegunFlushesMax { get; init; }

    /// <summary>
    /// Gets how long after the last flush the owner writes the durable-until hint, see <see
    /// cref="IRecordLog.WriteHint"/>.
    /// </summary>
    /// <value>The default value is 50 ms. From 1 ms to 10 s.</value>
    public TimeSpan HintInterval { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>Gets the largest payload of a record in bytes: a page less the framing.</summary>
    public int RecordBytesMax => (1 << PageSizeBits) - 64;

    /// <summary>Checks the values against their bounds and each other.</summary>
    /// <exception cref="ArgumentException">A value is out of its bounds; the message names both.</exception>
    internal void Validate()
    {
        ArgumentException.ThrowIfNullOrEmpty(Directory);
        Check(nameof(PageSizeBits), PageSizeBits, 10, 24);
        Check(nameof(MemorySizeBits), MemorySizeBits, PageSizeBits + 1, 30);
        Check(nameof(SegmentSizeBits), SegmentSizeBits, PageSizeBits, 30);
        Check(nameof(SectorBytes), SectorBytes, 512, Math.Min(65_536, 1 << PageSizeBits));
        Check(nameof(GrowthBytes), GrowthBytes, 0, 16 << 20);
        Check(nameof(BegunFlushesMax), BegunFlushesMax, 0, 8);
        if (!System.Numerics.BitOperations.IsPow2(SectorBytes))
        {
            throw new ArgumentException($"SectorBytes is {SectorBytes}; it must be a power of two.");
        }

        if (HintInterval < TimeSpan.FromMilliseconds(1) || HintInterval > TimeSpan.FromSeconds(10))
        {
            throw new ArgumentException($"HintInterval is {HintInterval}; it must be from 1 ms to 10 s.");
        }
    }

    private static void Check(string name, int value, int min, int max)
    {
        if (value < min || value > max)
        {
            throw new ArgumentException($"{name} is {value}; it must be from {min} to {max}.");
        }
    }
}
