using System.Buffers.Binary;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using Replication.Geo;

namespace Replication.Patterns.Transfer;

/// <summary>The running hash of an exported report. It covers the meaning of the lines, so a program may reformat
/// them.</summary>
/// <remarks>Files keep it, so its input must not change.</remarks>
internal sealed class ReportChecksum
{
    private readonly XxHash3 _hash = new();

    public ReportChecksum(long reportId, int? partition, ReportSummary summary) => Append(
        reportId, partition ?? -1, summary.Cut, summary.Changes, summary.IsComplete ? 1 : 0, summary.HistoryId,
        summary.ExportedAt);

    /// <summary>Adds the next change, and returns the checksum of its line.</summary>
    public string Add(in DivergentChange change)
    {
        byte[] headers = change.Headers.Count == 0 ? [] : StagedRecord.EncodeHeaders(new(change.Headers));
        Append(
            change.Revision, change.Timestamp.Value, change.IsDelete ? 1 : 0, change.LeaseId,
            change.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0, change.Key.Length, change.Value.Length, headers.Length);
        _hash.Append(change.Key.Span);
        _hash.Append(change.Value.Span);
        _hash.Append(headers);
        return Convert.ToHexStringLower(_hash.GetCurrentHash());
    }

    private void Append(params Span<long> numbers)
    {
        if (!BitConverter.IsLittleEndian)
        {
            BinaryPrimitives.ReverseEndianness(numbers, numbers);
        }

        _hash.Append(MemoryMarshal.AsBytes(numbers));
    }
}
