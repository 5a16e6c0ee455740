using System.Diagnostics;
using Replication.Diagnostics;
using Replication.Log.Producing;

namespace Replication.Log.Consuming.Shell;

/// <summary>Gives the handlers of one claim their traces, retries and dead-letter log. Thread-safe.</summary>
/// <param name="log">The log's name.</param>
/// <param name="consumer">The consumer's name.</param>
/// <param name="options">Its settings.</param>
/// <param name="watch">Logs slow attempts.</param>
/// <param name="stop">Prevents further attempts.</param>
/// <param name="interrupt">Cancels the running attempts.</param>
internal sealed class RecordDispatcher(
    string log, string consumer, LogConsumerOptions options, HandlerWatch watch, CancellationToken stop,
    CancellationToken interrupt)
{
    private const string SpanName = "replication.log.process";

    public LogConsumerOptions Options => options;

    public CancellationToken Stop => stop;

    public CancellationToken Interrupt => interrupt;

    /// <summary>Starts the span of one call of a handler.</summary>
    public Attempt Begin(LogRecord record)
    {
        watch.Begin(record.Position);
        return new(StartActivity(record), watch, record.Position);
    }

    /// <summary>Call this first after an error. An interrupted handler can throw anything, and that says nothing about
    /// the record.</summary>
    public void ThrowIfStopped()
    {
        stop.ThrowIfCancellationRequested();
        interrupt.ThrowIfCancellationRequested();
    }

    /// <summary>Retries a record whose first attempt has failed. Returns only if the consumer may move past it.
    /// </summary>
    /// <param name="record">The record.</param>
    /// <param name="failure">The error of the first attempt.</param>
    /// <param name="attempt">Returns the record's error, or null. It throws what is not the record's fault.</param>
    public async Task RetryAsync(LogRecord record, Exception? failure, Func<LogRecord, ValueTask<Exception?>> attempt)
    {
        for (int retry = 0; failure is not null; retry++)
        {
            ThrowIfStopped();
            if (retry == options.MaxRetries)
            {
                await GiveUpAsync(record, failure, interrupt).ConfigureAwait(false);
                return;
            }

            options.Logger?.HandlerFailed(failure, consumer, log, record.Position);
            TimeSpan delay = new RetrySchedule(options.RetryDelay, options.MaxRetryDelay).DelayOf(retry);
            await Task.Delay(delay, options.Time, stop).ConfigureAwait(false);
            failure = await attempt(record).ConfigureAwait(false);
        }
    }

    private Activity? StartActivity(LogRecord record) => Tracing
        .StartConsumer(
            SpanName, record.Headers.GetValueOrDefault(MessageHeaders.TraceParent),
            record.Headers.GetValueOrDefault(MessageHeaders.TraceState))
        ?.SetTag("messaging.destination.name", log).SetTag("messaging.consumer.group.name", consumer);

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

    /// <summary>One call of a handler, until it is disposed of.</summary>
    internal readonly struct Attempt(Activity? activity, HandlerWatch watch, long position) : IDisposable
    {
        public void Fail(Exception error) => activity?.Fail(error.GetType().Name);

        public void Dispose()
        {
            watch.End(position);
            activity?.Dispose();
        }
    }
}
