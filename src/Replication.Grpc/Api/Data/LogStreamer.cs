using Grpc.Core;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;

namespace Replication.Grpc.Api;

/// <summary>Sends the records of one stream. A slow reader holds one page on the node, and no snapshot.</summary>
internal sealed class LogStreamer(
    ReplicatedLog log, LogStreamRequest request, MemoryReservation memory, TimeProvider time)
{
    // Several pages fit into a client's HTTP/2 window, so that the node reads while the client processes.
    private const int PageBytes = 256 << 10;
    private const int ItemOverheadBytes = 24;
    private const int MaxKeptRecords = 64;
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    private readonly List<LogRecord> _records = [];
    private readonly long _end = request.HasEnd ? request.End : long.MaxValue;
    private long _next = request.From;
    private LogCursor _cursor = request.Cursor.ToLog();

    public async Task RunAsync(IServerStreamWriter<LogReadResponse> pages, bool hasHeartbeats, CancellationToken token)
    {
        await log.ReachAsync(_cursor, token).ConfigureAwait(false);
        while (!request.HasEnd || _next < _end)
        {
            // A standby may not have the cursor's record yet.
            long logEnd = await log
                .WaitForRecordAsync(Math.Max(_next, _cursor.Position), HeartbeatInterval, time, token)
                .ConfigureAwait(false);
            using MemoryReservation held = memory;
            LogReadResponse? page;
            while ((page = TryReadPage(logEnd, out long cost)) is null)
            {
                await memory.WaitAsync(cost, timeLeft: null, token).ConfigureAwait(false);
            }

            if (hasHeartbeats || page.Records.Count > 0)
            {
                await pages.WriteAsync(page, token).ConfigureAwait(false);
            }

            if (page.Records.Count == 0)
            {
                // An idle log and a partitioned node look alike, but the latter cannot catch up with its cluster.
                await log.Barrier.CatchUpAsync(mayUseLease: false, token).ConfigureAwait(false);
            }
        }
    }

    // A page that does not fit in memory is read again.
    private LogReadResponse? TryReadPage(long logEnd, out long cost)
    {
        (long next, LogCursor cursor) = (_next, _cursor);
        LogReadResponse page = ReadPage(logEnd);
        cost = ResponseCosts.Of(page);
        if (memory.TryFit(cost))
        {
            return page;
        }

        (_next, _cursor) = (next, cursor);
        return null;
    }

    private LogReadResponse ReadPage(long logEnd)
    {
        LogReadResponse page = new() { End = logEnd };
        long end = Math.Min(logEnd, _end);
        int bytes = 0;
        do
        {
            LogCursor cursor = log.ReadPage(_next, end, _records, _cursor);
            if (page.Records.Count > 0 && cursor.HistoryId != _cursor.HistoryId)
            {
                // All records of a page have the history id of its cursor.
                break;
            }

            foreach (LogRecord record in _records)
            {
                LogItem item = record.ToApi();
                page.Records.Add(item);
                bytes += ItemOverheadBytes + record.Value.Length + (item.Headers?.CalculateSize() ?? 0);
            }

            _cursor = cursor;
            _next += _records.Count;
        }
        while (_records.Count > 0 && _next < end && bytes < PageBytes);

        _records.Clear();
        _records.Capacity = Math.Min(_records.Capacity, MaxKeptRecords);
        page.Cursor = _cursor.ToApi();
        return page;
    }
}
