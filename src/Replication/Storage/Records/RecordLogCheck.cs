using Replication.Hosting;

namespace Replication.Storage.Records;

/// <summary>Reads every record of a log that nobody uses, and changes nothing.</summary>
/// <param name="BeginAddress">The address of the first record.</param>
/// <param name="EndAddress">The address after the last one.</param>
/// <param name="Report">What the next opening will report, but for the boot count, which is that of the last.</param>
internal readonly record struct RecordLogCheck(long BeginAddress, long EndAddress, RecordLogReport Report)
{
    /// <summary>What is found of a log that begins.</summary>
    public static readonly RecordLogCheck Empty = new(
        RecordGeometry.FirstAddress, RecordGeometry.FirstAddress, default);

    /// <summary>Reads a log.</summary>
    /// <param name="files">Where the files are.</param>
    /// <param name="directory">Their directory.</param>
    /// <param name="visitor">Makes who receives every record, from the sizes that the log was created with.</param>
    /// <returns>What was found; null if there is no log.</returns>
    /// <exception cref="StorageCorruptedException">Damage where everything had been durable.</exception>
    /// <exception cref="DataDirectoryException">Another release wrote it.</exception>
    public static RecordLogCheck? Run(
        IFileSystem files, string directory, Func<RecordLogOptions, IRecordVisitor> visitor)
    {
        using LogStateFile? state = LogStateFile.Open(files, directory);
        RecordLogOptions options = OptionsOf(directory, state?.State);
        using var segments = new SegmentFiles(files, options);
        if (state is null)
        {
            RecordLogOpening.RequireNone(segments);
            return null;
        }

        RecordLogOpening.DistrustUnclean(segments, state.State);
        var scanner = new RecordScanner(segments, state.State);
        scanner.Scan(visitor(options));
        long tornBytes = state.State.IsClean ? 0 : scanner.TornBytes();
        return new RecordLogCheck(
            state.State.BeginAddress, scanner.End, scanner.ReportOf(state.State.BootCount, tornBytes));
    }

    /// <summary>Cuts what a torn write left, as the next opening would.</summary>
    /// <param name="files">Where the files are.</param>
    /// <param name="directory">Their directory.</param>
    /// <exception cref="StorageCorruptedException">Damage where everything had been durable.</exception>
    public static void CutTornTail(IFileSystem files, string directory)
    {
        LogState? found;
        using (LogStateFile? state = LogStateFile.Open(files, directory))
        {
            found = state?.State;
        }

        SegmentRecordLog.Open(files, OptionsOf(directory, found), new NoVisitor(), out _).Dispose();
    }

    public static RecordLogOptions OptionsOf(string directory, LogState? state) => state is not { } found
        ? new RecordLogOptions { Directory = directory }
        : new RecordLogOptions
        {
            Directory = directory,
            PageSizeBits = found.PageBits,
            MemorySizeBits = found.PageBits + 1,
            SegmentSizeBits = found.SegmentBits,
            SectorBytes = found.SectorBytes,
        };

    private sealed class NoVisitor : IRecordVisitor
    {
        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
        }
    }
}
