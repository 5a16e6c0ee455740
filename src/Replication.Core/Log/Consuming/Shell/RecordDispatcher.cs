using System.Diagnostics;
using Replication.Diagnostics;
using Replication.Log.Producing;

namespace Replication.Log.Consuming.Shell;

/// <summary>Calls a consumer's handler in the record's trace, with retries and the dead-letter log.</summary>
internal sealed class RecordDispatcher(
    string log, string consumer, Func<LogRecord, CancellationToken, ValueTask> handler, LogConsumerOptions options,
    HandlerWatch watch)
{
    private const string SpanName = "replication.log.process";

    /// <summary>Returns only if the consumer may move past the record.</summary>
    /// <param name="record">The record.</param>
    /// <param name="stop">Prevents further attempts.</param>
    /// <param name="token">Cancels the running attempt.</param>
    public async ValueTask DispatchAsync(LogRecord record, CancellationToken stop, CancellationToken token)
    {
        for (int retry = 0; ; retry++)
        {
            Exception failure;
            using (Activity? activity = StartActivity(record))
            {
                try
                {
                    watch.Begin(record.Position);
                    await handler(record, token).ConfigureAwait(false);
                    return;
                }
                catch (Exception error)
                {
                    // An interrupted handler can throw anything, and that says nothing about the record.
                    stop.ThrowIfCancellationRequested();
                    token.ThrowIfCancellationRequested();
                    activity?.Fail(error.GetType().Name);
                    failure = error;
                }
                finally
                {
                    watch.End();
                }
            }

            if (retry == options.MaxRetries)
            {
                await GiveUpAsync(record, failure, token).ConfigureAwait(false);
                return;
            }

            options.Logger?.HandlerFailed(failure, consumer, log, record.Position);
            TimeSpan delay = new RetrySchedule(options.RetryDelay, options.MaxRetryDelay).DelayOf(retry);
            await Task.Delay(delay, options.Time, stop).ConfigureAwait(false);
        }
    }

    private Activity? StartActivity(LogRecord record)
    {
        Activity? activity;
        if (record.Headers.TryGetValue(MessageHeaders.TraceParent, out string? id) && ActivityContext.TryParse(
            id, record.Headers.GetValueOrDefault(MessageHeaders.TraceState), isRemote: true, out var parent))
        {
            // The handler's own spans and logs need the context even if nobody listens to this library.
            activity = Tracing.Source.StartActivity(SpanName, ActivityKind.Consumer, parent)
                ?? new Activity(SpanName) { TraceStateString = parent.TraceState }.SetParentId(id).Start();
        }
        else
        {
            activity = Tracing.Start(SpanName, ActivityKind.Consumer);
        }

        return activity?.SetTag("messaging.destination.name", log).SetTag("messaging.consumer.group.name", consumer);
    }

    private async Task GiveUpAsync(LogRecord record, Exception failure, CancellationToken token)
    {
        IReplicatedLog deadLetters = options.DeadLetterLog ?? throw new ReplicationException(
            $"Consumer '{consumer}' cannot handle record {record.Position} of log '{log}'. Fix the handler, set a "
            + $"dead-letter log, or reset the consumer to a later position. The error: {failure.Message}", failure);

        Dictionary<string, string> headers = new(record.Headers, StringComparer.Ordinal);
        MessageHeaders.TrySet(headers, "dead-letter-cursor", record.Cursor.ToString());
        MessageHeaders.TrySet(headers, "dead-letter-log", log);
        MessageHeaders.TrySet(headers, "dead-letter-consumer", consumer);
        MessageHeaders.TrySet(headers, "dead-letter-error", failure.GetType().ToString());
        LogAppendResult result = await deadLetters
            .TryAppendBatchAsync([new(record.Value, headers)], cancellationToken: token).ConfigureAwait(false);
        if (result.Outcome != WriteOutcome.Committed)
        {
            throw new WriteFailedException(result.Outcome, result.Reason, result.Detail);
        }

        options.Logger?.RecordDeadLettered(failure, consumer, log, record.Position, deadLetters.Name);
    }
}
