using System.Buffers;
using Replication.Geo;

namespace Replication.Patterns.Transfer;

/// <summary>The checked changes of one report of an input. Keys and values wait in a <see cref="Spool"/>.</summary>
internal sealed class StagedReport(ReportLine first, long firstLine, Spool spool)
{
    private readonly ReportChecksum? _checksum =
        first.Summary is { } summary ? new(first.ReportId, first.Partition, summary) : null;

    private readonly List<Entry> _entries = [];

    public long Id { get; } = first.ReportId;

    public int? Partition { get; } = first.Partition;

    /// <summary>Gets the summary; null in an export of release 0.4.</summary>
    public ReportSummary? Summary { get; } = first.Summary;

    public long Line => firstLine;

    public string Name => Partition is null ? $"Report {Id}" : $"Report {Id} of partition {Partition}";

    /// <summary>Gets the lowest revision of a change; 0 if none is known. Valid after <see cref="End"/>.</summary>
    public long FirstRevision => _entries[0].Revision;

    public void Add(ReportLine line, long number, ArrayBufferWriter<byte> buffer)
    {
        DivergentChange change = line.Change;
        if (line.Checksum != _checksum?.Add(change))
        {
            throw new ImportFormatException(number, (_checksum is null
                ? $"{Name} lacks its first line, which has the summary. "
                : "The checksum does not match, so this line was edited, or lines were added, removed or moved. ")
                + ReportLine.Remedy);
        }

        buffer.ResetWrittenCount();
        StagedRecord.Write(
            buffer, number, new(change.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0),
            change.Key.IsEmpty ? StagedRecord.EncodeHeaders(new(change.Headers)) : change.Key.Span, change.Value.Span);
        _entries.Add(new(
            _entries.Count, change.Revision, change.Timestamp, change.LeaseId, change.IsDelete,
            spool.Write(buffer.WrittenSpan)));
    }

    /// <summary>Checks that the report is whole, and orders its changes.</summary>
    public void End(long line)
    {
        if (Summary is { Changes: long changes } && changes != _entries.Count)
        {
            throw new ImportFormatException(
                line, $"{Name} is cut off after {_entries.Count} of its {changes} changes. {ReportLine.Remedy}");
        }

        // An incomplete report is in key order, and does not know the revisions of its deletes.
        _entries.Sort((a, b) => (Rank(a), a.Index).CompareTo((Rank(b), b.Index)));

        static long Rank(Entry entry) => entry.Revision == 0 ? long.MaxValue : entry.Revision;
    }

    /// <summary>Reads the changes of one atomic write after another. The records of a log's batch share their
    /// timestamp.</summary>
    public IEnumerable<List<LostChange>> ReadRevisions(bool isLog, CancellationToken cancellationToken)
    {
        List<LostChange> changes = [];
        List<StagedRecord> read = [];
        byte[] buffer = [];
        foreach (Entry entry in _entries)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (changes is [var start, ..] && !(isLog
                ? entry.Timestamp == start.Timestamp && entry.Timestamp != default
                : entry.Revision == start.Revision && entry.Revision != 0))
            {
                yield return changes;
                changes = [];
            }

            StagedRecord.Read(spool.Read(entry.Block, ref buffer).ToArray(), read);
            changes.Add(new(entry.Revision, entry.Timestamp, entry.LeaseId, entry.IsDelete, read[0]));
        }

        yield return changes;
    }

    public SkippedRevision Skip(List<LostChange> changes, SkipReason reason, ReadOnlyMemory<byte> key = default) =>
        new()
        {
            ReportId = Id,
            Partition = Partition,
            Revision = changes[0].Revision,
            Line = changes[0].Record.Line,
            Changes = changes.Count,
            Reason = reason,
            Key = key,
        };

    private readonly record struct Entry(
        int Index, long Revision, HybridTimestamp Timestamp, long LeaseId, bool IsDelete, Spool.Block Block);
}

/// <summary>A change of a <see cref="StagedReport"/>.</summary>
internal readonly record struct LostChange(
    long Revision, HybridTimestamp Timestamp, long LeaseId, bool IsDelete, StagedRecord Record)
{
    public ReadOnlyMemory<byte> Key => Record.Label;

    public DateTimeOffset? ExpiresAt => Record.Expiry.Deadline;
}
