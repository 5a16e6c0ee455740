using System.IO.Hashing;
using System.Text;
using Replication.Log;
using Replication.Log.Producing.Shell;

namespace Replication.Patterns.Transfer;

/// <summary>Imports log records in order and once, however often and from however many processes it runs.</summary>
/// <remarks>Each batch carries an <see cref="ImportMark"/>, and requires the position up to which the log was searched
/// for marks. Ordinary records may come between; see <c>ImportBatch</c>. While none do, an
/// <see cref="ImportChain"/> keeps several batches in flight.</remarks>
internal sealed class LogImport : Import
{
    private const int MaxConflicts = 200;
    private const int MinChainBatches = 8;
    private const int BatchesBetweenChains = 32;

    private readonly IReplicatedLog _log;
    private readonly PartitionedLogImport? _whole;
    private readonly InputHash _hash;
    private bool _hasFullHeaders;
    private ImportMark _mark;
    private long _historyId;

    // The log has _mark.Count records of the input before this position.
    private long _next;

    public LogImport(IReplicatedLog log, ImportOptions options, PartitionedLogImport? whole = null)
        : base(options, LogLimits.MaxBatchRecords, whole)
    {
        ArgumentNullException.ThrowIfNull(log);
        options.RefusePartitionedLogOptions();
        if (options is not { KeyField: null, KeyPrefix: null, AllowDuplicates: false, IgnoreExpiry: false })
        {
            throw new ArgumentException("A log has no keys. Omit ImportOptions.KeyField, ImportOptions.KeyPrefix, "
                + "ImportOptions.AllowDuplicates and ImportOptions.IgnoreExpiry.");
        }

        (_log, _next) = (log, options.SearchFrom ?? 1);
        (_whole, _hash) = (whole, whole?.Hash ?? new());
    }

    public override bool IsLog => true;

    public override void Add(
        long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
        Dictionary<string, string>? headers = null)
    {
        if (value.IsEmpty)
        {
            throw new ImportFormatException(line, "A log record cannot be empty. Fill in the value, or remove it.");
        }

        byte[] label = headers is null ? [] : CheckHeaders(line, headers);
        _hash.Add(label, value);
        Records++;
        Stage(line, default, label, value);
    }

    /// <summary>Tells this input from others with the same records. Call it before the first record.</summary>
    public void Identify(ReadOnlySpan<byte> identity) => _hash.Add(identity, default);

    protected override ReportImport CreateReportImport() => new LogReportImport([_log], Options);

    protected override async Task CheckAsync(CancellationToken cancellationToken)
    {
        _mark = _mark with
        {
            Start = _hash.Start!,
            Source = Source is null ? null : Convert.ToHexStringLower(XxHash3.Hash(Encoding.UTF8.GetBytes(Source))),
            Content = _hash.Content,
        };
        foreach (List<StagedRecord> batch in _hasFullHeaders ? ReadBatches(0, 1, cancellationToken) : [])
        {
            _ = MessagesOf(batch, 0, _next);
        }

        LogInfo info = await GetInfoAsync(cancellationToken).ConfigureAwait(false);
        _historyId = info.HistoryId;
        if (_next < 1 || _next > info.LastPosition + 1)
        {
            throw new ArgumentException($"ImportOptions.SearchFrom is {_next}; it must be from 1 to "
                + $"{info.LastPosition + 1}, the next position.");
        }

        try
        {
            // Only the nodes know their size limit. They check it even for an append whose condition cannot hold.
            await AppendAsync([new(Largest.Value)], long.MaxValue, cancellationToken).ConfigureAwait(false);
        }
        catch (ArgumentException error) when (error.Message.Contains("bytes", StringComparison.Ordinal))
        {
            throw TooLarge(Largest.Line, error);
        }

        await SearchAsync(cancellationToken).ConfigureAwait(false);
        Skipped = _mark.Count;
    }

    protected override async Task WriteAsync(CancellationToken cancellationToken)
    {
        long end = 0;
        long confirmed = 0;
        (int index, int chainFrom) = (0, 0);
        foreach (List<StagedRecord> batch in ReadBatches(0, 1, cancellationToken))
        {
            if (_log is IOwnedLog && _mark.Count == end && index >= chainFrom && BatchCount - index >= MinChainBatches)
            {
                chainFrom = index + BatchesBetweenChains;
                var commits = ImportChain.SendAsync(_log, Predict(index, cancellationToken), cancellationToken);
                await foreach ((long first, int count) in commits.ConfigureAwait(false))
                {
                    confirmed = _mark.Count + count;
                    (_mark, _next, chainFrom) = (_mark with { Count = confirmed }, first + count, chainFrom + 1);
                    Report(confirmed);
                }
            }

            index++;
            end += batch.Count;
            for (int conflicts = 0; _mark.Count < end; conflicts++)
            {
                if (conflicts == MaxConflicts)
                {
                    throw new ReplicationException($"Other writers appended to log '{_log.Name}' ahead of the import "
                        + $"{MaxConflicts} times in a row. Pause them, and repeat the import.");
                }

                LogMessage[] messages = MessagesOf(batch[^(int)(end - _mark.Count)..], end, _next);
                if (await AppendAsync(messages, _next, cancellationToken).ConfigureAwait(false) is long position)
                {
                    (_mark, _next, confirmed) = (_mark with { Count = end }, position + messages.Length, end);
                }
                else if (await SearchAsync(cancellationToken).ConfigureAwait(false))
                {
                    // Another import came first, and it will end.
                    conflicts = 0;
                }
            }

            if (end == Records && confirmed < end)
            {
                await ConfirmAsync(cancellationToken).ConfigureAwait(false);
                confirmed = end;
            }

            Report(confirmed);
        }
    }

    private void Report(long confirmed)
    {
        Imported = Math.Max(0, confirmed - Skipped);
        Options.Progress?.Report(Result);
    }

    // Lists the remaining batches as they are sent if nobody else appends.
    private IEnumerable<(LogMessage[], LogAppendCondition)> Predict(int index, CancellationToken stop)
    {
        (long count, long position) = (_mark.Count, _next);
        foreach (List<StagedRecord> batch in ReadBatches(index, 1, stop))
        {
            count += batch.Count;
            yield return (MessagesOf(batch, count, position), ConditionAt(position));
            position += batch.Count;
        }
    }

    private LogAppendCondition ConditionAt(long position) =>
        new() { ExpectedPosition = position, ExpectedHistoryId = _historyId };

    // A mark shows only that a quorum has its batch. A later write that reaches the log's durability level covers all
    // records before it, and a trim before position 1 is a write that changes nothing.
    private async Task ConfirmAsync(CancellationToken stop)
    {
        await RetryAsync(
            async () => (await _log.TryTrimAsync(1, default, stop).ConfigureAwait(false)).EnsureCommitted(), stop)
            .ConfigureAwait(false);
        if ((await GetInfoAsync(stop).ConfigureAwait(false)).HistoryId != _historyId)
        {
            throw HistoryChanged(_log.Name);
        }
    }

    private Task<LogInfo> GetInfoAsync(CancellationToken stop) =>
        RetryAsync(() => _log.GetInfoAsync(ReadConsistency.Linearizable, stop).AsTask(), stop);

    private byte[] CheckHeaders(long line, Dictionary<string, string> headers)
    {
        headers.Remove(ImportMark.Header);
        int bytes = ImportMark.SizeOf(headers);
        if (headers.Count > LogLimits.MaxHeaders || bytes > LogLimits.MaxHeaderBytes)
        {
            throw new ImportFormatException(line, $"The record has {headers.Count} headers of {bytes} bytes; the "
                + $"limits are {LogLimits.MaxHeaders} and {LogLimits.MaxHeaderBytes}. Move some into the value.");
        }

        _hasFullHeaders |= !ImportMark.FitsBeside(headers);
        return StagedRecord.EncodeHeaders(headers);
    }

    private LogMessage[] MessagesOf(List<StagedRecord> batch, long count, long position)
    {
        LogMessage[] messages = [.. batch.Select(record => new LogMessage(record.Value, record.DecodeHeaders()))];
        int carrier = Array.FindLastIndex(messages, message => ImportMark.FitsBeside(message.Headers));
        if (carrier < 0)
        {
            throw new ImportFormatException(batch[0].Line, "The headers are at their limit, and the import must add "
                + $"'{ImportMark.Header}' to one record of each batch. Remove a header.");
        }

        Dictionary<string, string> headers = batch[carrier].DecodeHeaders() ?? [];
        headers[ImportMark.Header] = (_mark with { Count = count }).TextAt(position + carrier);
        messages[carrier] = messages[carrier] with { Headers = headers };
        return messages;
    }

    /// <summary>Returns where the batch starts; null if another came first, perhaps its own lost attempt.</summary>
    private async Task<long?> AppendAsync(LogMessage[] messages, long position, CancellationToken stop)
    {
        LogAppendCondition condition = ConditionAt(position);
        LogAppendResult last = await RetryAsync(SendAsync, stop).ConfigureAwait(false);
        return last.HistoryId != _historyId ? throw HistoryChanged(_log.Name)
            : last.Outcome == WriteOutcome.Committed ? last.Position : null;

        async Task<LogAppendResult> SendAsync()
        {
            var result = await _log.TryAppendBatchAsync(messages, condition, default, stop).ConfigureAwait(false);
            return result.Outcome == WriteOutcome.ConditionFailed ? result : result.EnsureCommitted();
        }
    }

    /// <summary>Reads to the end of the log. The highest mark of this input tells its progress.</summary>
    /// <returns>Whether it passed the mark of any import.</returns>
    private async Task<bool> SearchAsync(CancellationToken stop)
    {
        string? doubt = null;
        bool isAtEnd = false;
        bool hasMarks = false;
        while (!isAtEnd)
        {
            isAtEnd = await RetryAsync(TryReadAsync, stop).ConfigureAwait(false);
        }

        if (doubt is not null && _mark.Count < Records)
        {
            string remedy = _whole is null ? $"SearchFrom to {_next}" : $"SearchAfter to {_whole.End}";
            throw new ReplicationException($"Log '{_log.Name}' may already have received some of these records: "
                + $"{doubt}. To append them all as new records, set ImportOptions.{remedy}.");
        }

        return hasMarks;

        async Task<bool> TryReadAsync()
        {
            try
            {
                await foreach (LogRecord record in
                    _log.ReadAsync(_next, ReadConsistency.Linearizable, stop).ConfigureAwait(false))
                {
                    _next = record.Position + 1;
                    ImportMark? mark = ImportMark.Of(record.Headers, record.Position);
                    hasMarks |= mark is not null;
                    if (mark?.Content == _mark.Content)
                    {
                        (_mark, doubt) = (_mark with { Count = Math.Max(_mark.Count, mark.Value.Count) }, null);
                    }
                    else if (mark?.Start == _mark.Start && _mark.Count == 0)
                    {
                        doubt = $"position {record.Position} is from another import with the same first record";
                    }
                    else if (Source is not null && mark?.Source == _mark.Source && _mark.Count == 0)
                    {
                        doubt = $"position {record.Position} is from another export of '{Source}'. Make sure that "
                            + "this export has only the records that are missing";
                    }
                }

                return true;
            }
            catch (LogTrimmedException trimmed)
            {
                _next = trimmed.FirstPosition;
                doubt = $"the positions before {_next} were trimmed, and cannot be searched for an earlier run";
                return false;
            }
        }
    }
}
