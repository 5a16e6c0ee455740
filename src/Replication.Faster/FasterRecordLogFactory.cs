using Replication.Faster.Records;
using Replication.Hosting;
using Replication.Storage.Records;

namespace Replication.Faster;

/// <summary>Opens record logs on Microsoft FASTER's FasterLog. Thread-safe.</summary>
/// <remarks>Its files are identical to those of <see cref="SegmentRecordLogFactory"/>, so a node can switch between the
/// two.</remarks>
public sealed class FasterRecordLogFactory : IRecordLogFactory, IBuiltInRecordLogFactory
{
    /// <inheritdoc/>
    public IRecordLog Open(
        IFileSystem files, RecordLogOptions options, IRecordVisitor visitor, out RecordLogReport report)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(visitor);
        return FasterRecordLog.Open(files, options, visitor, out report);
    }
}
