using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Replication.Invoking;
using Replication.Kv.History;

namespace Replication.Patterns.Partitioning;

/// <summary>Reads or follows all partitions of a log.</summary>
internal sealed class PartitionReader(PartitionedLog log, ReadConsistency consistency, bool follows)
{
    private const double MaxProbesPerSecond = 32;

    private readonly TimeSpan _probeInterval =
        TimeSpan.FromSeconds(Math.Max(2, log.Partitions.Count / MaxProbesPerSecond));

    private readonly bool[] _hasDelivered = new bool[log.Partitions.Count];

    public async IAsyncEnumerable<PartitionedRecord> RunAsync(
        PartitionedPosition? after, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (after is not null)
        {
            await CheckAsync(after, cancellationToken).ConfigureAwait(false);
        }

        PartitionedPosition start =
            after ?? await log.SeekAsync(LogStart.Beginning, consistency, cancellationToken).ConfigureAwait(false);
        PartitionedPosition position = start;
        var records = PartitionCalls.InterleaveAsync<(int, LogRecord)>(
            PartitionCalls.All(log.Partitions.Count),
            (index, output, stop) => follows
                ? FollowAsync(index, start.CursorOf(index), output, stop)
                : CopyAsync(index, start.CursorOf(index), output, stop),
            cancellationToken);
        await foreach ((int index, LogRecord record) in records.ConfigureAwait(false))
        {
            position = position.With(index, record.Cursor);
            yield return new(index, record, position);
        }
    }

    /// <summary>Refuses the position of another log. A partition accepts any cursor before its first record, so it
    /// could deliver records before another partition refuses.</summary>
    public async Task CheckAsync(PartitionedPosition position, CancellationToken cancellationToken)
    {
        position.RequireOwner(log.Name, log.Partitions.Count, isLog: true);
        IReadOnlyList<LogInfo> infos = await log.GetInfoAsync(consistency, cancellationToken).ConfigureAwait(false);
        foreach ((int index, LogInfo info) in infos.Index())
        {
            long history = position.CursorOf(index).HistoryId;
            if (history != 0 && info.HistoryId != 0
                && HistoryIds.LineageOf(history) != HistoryIds.LineageOf(info.HistoryId))
            {
                throw PartitionedPosition.Foreign(log.Name);
            }
        }
    }

    private async Task CopyAsync(
        int index, LogCursor cursor, ChannelWriter<(int, LogRecord)> output, CancellationToken stop)
    {
        IAsyncEnumerable<LogRecord> records =
            ReaderPosition.After(cursor).OpenAsync(log.Partitions[index], follows ? null : consistency, stop);
        await foreach (LogRecord record in records.ConfigureAwait(false))
        {
            _hasDelivered[index] = true;
            await output.WriteAsync((index, record), stop).ConfigureAwait(false);
        }
    }

    private async Task FollowAsync(
        int index, LogCursor cursor, ChannelWriter<(int, LogRecord)> output, CancellationToken stop)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Task[] tasks = [CopyAsync(index, cursor, output, end.Token), MonitorAsync(index, end.Token)];
        Task first = await Task.WhenAny(tasks).ConfigureAwait(false);
        await end.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(tasks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    // A subscription waits through an outage, which the records of the other partitions would hide.
    private async Task MonitorAsync(int index, CancellationToken stop)
    {
        while (true)
        {
            await Task.Delay(_probeInterval * (0.5 + Random.Shared.NextDouble()), stop).ConfigureAwait(false);
            if (!Interlocked.Exchange(ref _hasDelivered[index], false))
            {
                await PartitionCalls.ProbeAsync(ReadAsync, stop).ConfigureAwait(false);
            }
        }

        async Task<LogCursor> ReadAsync()
        {
            try
            {
                return await log.Partitions[index].SeekAsync(LogStart.End, ReadConsistency.Linearizable, stop)
                    .ConfigureAwait(false);
            }
            catch (NotPrimaryException)
            {
                // A standby refuses only after its own leader has confirmed the read.
                return default;
            }
        }
    }
}
