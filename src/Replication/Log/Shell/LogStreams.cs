using System.Runtime.CompilerServices;
using Replication.Groups.Shell;

namespace Replication.Log.Shell;

/// <summary>Reads and follows this node's replica of a log, page by page.</summary>
internal sealed class LogStreams(ReplicatedLog log, GroupClient group, LogPages pages, PublishSignal signal)
{
    public async IAsyncEnumerable<LogRecord> ReadAsync(
        long from, LogCursor cursor, ReadConsistency consistency,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await log.ReachAsync(cursor, cancellationToken).ConfigureAwait(false);
        long end = await log.GetEndAsync(consistency, needsData: true, cancellationToken).ConfigureAwait(false);
        var page = new List<LogRecord>();
        do
        {
            await StepLoop.LeaveAsync();
            cursor = log.ReadPage(from, end, page, cursor);
            if (page.Count == 0 && from < end)
            {
                throw pages.Replaced(from);
            }

            foreach (LogRecord record in page)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return record;
            }

            from += page.Count;
        }
        while (from < end);
    }

    public async IAsyncEnumerable<LogRecord> FollowAsync(
        long from, LogCursor cursor, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await AwaitCursorAsync(cursor, cancellationToken).ConfigureAwait(false);
        var page = new List<LogRecord>();
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Task published = signal.Next();
            await StepLoop.LeaveAsync();
            cursor = log.ReadPage(from, long.MaxValue, page, cursor);
            foreach (LogRecord record in page)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return record;
            }

            from += page.Count;
            if (page.Count == 0)
            {
                await published.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    // A subscription waits out an outage, also at its start.
    private async ValueTask AwaitCursorAsync(LogCursor cursor, CancellationToken cancellationToken)
    {
        while (true)
        {
            group.ThrowIfUnreadable();
            try
            {
                await log.ReachAsync(cursor, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (QuorumUnavailableException)
            {
                await group.DelayAsync(TimeSpan.FromMilliseconds(100), cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
