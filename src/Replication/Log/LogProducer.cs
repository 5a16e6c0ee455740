using System.Runtime.ExceptionServices;
using Replication.Kv;
using Replication.Log.Machine;
using Replication.Log.Producing;
using Replication.Log.Producing.Shell;
using Replication.Primitives;

namespace Replication.Log;

/// <summary>Appends records in call order and in batches, and retries them without duplicates. Thread-safe.</summary>
/// <remarks>Records are copied before a call returns, and get the current W3C trace context as headers. A record that
/// ends as Indeterminate is never sent again, and cannot appear after a later record of this producer.</remarks>
public sealed class LogProducer : IAsyncDisposable
{
    private static readonly LogAppendResult Overloaded = new()
    {
        Outcome = WriteOutcome.Rejected,
        Reason = RejectReason.Overloaded,
        Detail = "the records of cancelled calls fill the producer's buffer",
    };

    private readonly Lock _lock = new();
    private readonly BatchSender _sender;
    private readonly TimeProvider _time;
    private readonly long _maxBufferedBytes;
    private readonly Queue<PendingBatch> _unsent = [];

    // The batches beyond the buffer's limit, each with the number of bytes that must complete before it fits.
    private readonly Queue<(TaskCompletionSource Admission, long CompletedBytes)> _waiting = [];
    private PendingBatch? _last;
    private long _addedBytes;
    private long _completedBytes;
    private long _abandonedBytes;
    private bool _isSending;
    private Task? _disposal;
    private volatile ExceptionDispatchInfo? _failure;
    private volatile bool _isFailureReported;

    internal LogProducer(IReplicatedLog log, LogProducerOptions options)
    {
        ArgumentNullException.ThrowIfNull(log);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxBufferedBytes);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.DeliveryTimeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.DeliveryTimeout, TimeSpan.FromDays(1));
        _time = options.TimeProvider ?? TimeProvider.System;
        _maxBufferedBytes = options.MaxBufferedBytes;
        _sender = new(log, options.DeliveryTimeout, _time);
    }

    /// <inheritdoc cref="AppendAsync(LogMessage, CancellationToken)"/>
    public ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        AppendAsync(new LogMessage(value), cancellationToken);

    /// <summary>Appends a record after those of all earlier calls, which need not have completed.</summary>
    /// <returns>The outcome and, if committed, the record's position.</returns>
    /// <remarks>A failure does not stop later records. Cancellation ends only the wait, as Indeterminate. While the
    /// records of cancelled calls fill the buffer, new ones are rejected as Overloaded.</remarks>
    /// <exception cref="ArgumentException">The record is empty or too large, or so are its headers.</exception>
    /// <exception cref="Errors.NotPrimaryException">The log is a standby.</exception>
    public ValueTask<LogAppendResult> AppendAsync(LogMessage message, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<LogAppendResult>(cancellationToken);
        }

        (PendingBatch? batch, short index, long bytes) = Add(message, isEnqueued: false);
        return batch is null ? new(Overloaded)
            : cancellationToken.CanBeCanceled ? WaitAsync(batch, index, bytes, cancellationToken)
            : new(batch, index);
    }

    /// <inheritdoc cref="EnqueueAsync(LogMessage, CancellationToken)"/>
    public ValueTask EnqueueAsync(ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        EnqueueAsync(new LogMessage(value), cancellationToken);

    /// <summary>Queues a record after those of all earlier calls, and waits only while the buffer is full. Call
    /// <see cref="FlushAsync"/> to learn that it was committed.</summary>
    /// <remarks>If the record fails, the producer stops, so that the log has no gap: it sends nothing more, and its
    /// methods throw that failure. Cancellation ends only the wait.</remarks>
    /// <exception cref="ArgumentException">The record is empty or too large, or so are its headers.</exception>
    /// <exception cref="WriteFailedException">An enqueued record was rejected, or its outcome is unknown.</exception>
    /// <exception cref="KeyValueStoreException">SessionLost: a failover or restore lost an earlier one.</exception>
    public ValueTask EnqueueAsync(LogMessage message, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled(cancellationToken);
        }

        (PendingBatch? batch, _, long bytes) = Add(message, isEnqueued: true);
        return batch!.Admission is { } admission
            ? AdmitAsync(batch, admission.Task, bytes, cancellationToken)
            : default;
    }

    /// <summary>Waits until the records of all earlier calls have their outcomes.</summary>
    /// <exception cref="WriteFailedException">An enqueued record was rejected, or its outcome is unknown.</exception>
    /// <exception cref="KeyValueStoreException">SessionLost: a failover or restore lost an earlier one.</exception>
    public async Task FlushAsync(CancellationToken cancellationToken = default)
    {
        await Drained().WaitAsync(cancellationToken).ConfigureAwait(false);
        ThrowIfFailed();
    }

    /// <summary>Flushes and closes the producer. In an outage this takes up to the delivery timeout.</summary>
    /// <exception cref="WriteFailedException">An enqueued record failed, and no call has reported it.</exception>
    public async ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            _disposal ??= Task.Run(async () =>
            {
                await Drained().ConfigureAwait(false);
                await _sender.CloseAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            });
        }

        await _disposal.ConfigureAwait(false);
        if (!_isFailureReported)
        {
            ThrowIfFailed();
        }
    }

    private async ValueTask<LogAppendResult> WaitAsync(
        PendingBatch batch, short index, long bytes, CancellationToken token)
    {
        await batch.Done.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (batch.Done.IsCompleted)
        {
            return batch.GetResult(index);
        }

        Abandon(batch, bytes);
        return new() { Outcome = WriteOutcome.Indeterminate };
    }

    private async ValueTask AdmitAsync(PendingBatch batch, Task admission, long bytes, CancellationToken token)
    {
        try
        {
            await admission.WaitAsync(token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            Abandon(batch, bytes);
            throw;
        }
    }

    // Waiting no longer slows down the caller of this record, so such records need a limit of their own.
    private void Abandon(PendingBatch batch, long bytes)
    {
        lock (_lock)
        {
            if (!batch.Done.IsCompleted)
            {
                batch.AbandonedBytes += bytes;
                _abandonedBytes += bytes;
            }
        }
    }

    private Task Drained()
    {
        lock (_lock)
        {
            return _last?.Done ?? Task.CompletedTask;
        }
    }

    private void ThrowIfFailed()
    {
        if (_failure is { } failure)
        {
            _isFailureReported = true;
            failure.Throw();
        }
    }

    // Returns no batch for an append that is rejected as overloaded.
    private (PendingBatch? Batch, short Index, long Bytes) Add(LogMessage message, bool isEnqueued)
    {
        if (message is not { Value.Length: > 0 and <= LogCommandCodec.RecordBytesMax, Headers: null })
        {
            LogBatch.Check([message], default, LogCommandCodec.RecordBytesMax);
        }

        message = message with { Headers = MessageHeaders.CopyWithTrace(message.Headers) };
        long bytes = PendingBatch.SizeOf(message);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_disposal is not null, this);
            bool isOverloaded = _abandonedBytes > _maxBufferedBytes;
            if (isOverloaded && isEnqueued)
            {
                _failure ??= ExceptionDispatchInfo.Capture(BatchSender.FailureOf(Overloaded));
            }

            ThrowIfFailed();
            if (isOverloaded)
            {
                return default;
            }

            if (_unsent.Count == 0 || _last!.IsEnqueued != isEnqueued || !_last.HasRoom(bytes))
            {
                _last = new() { QueuedAt = _time.GetTimestamp(), IsEnqueued = isEnqueued };
                _unsent.Enqueue(_last);
            }

            short index = _last.Add(message, bytes);
            _addedBytes += bytes;
            if (isEnqueued && _addedBytes - _completedBytes > _maxBufferedBytes
                && _last.Admission is not { Task.IsCompleted: false })
            {
                _last.Admission = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _waiting.Enqueue((_last.Admission, _addedBytes - _maxBufferedBytes));
            }

            if (!_isSending)
            {
                // The loop serves all callers, so it must not inherit this one's trace context.
                _isSending = true;
                ThreadPool.UnsafeQueueUserWorkItem(static self => _ = self.SendAllAsync(), this, preferLocal: false);
            }

            return (_last, index, bytes);
        }
    }

    // Never throws, and ends with the last batch, which disposal awaits.
    private async Task SendAllAsync()
    {
        for (PendingBatch? batch = TakeNext(0); batch is not null; batch = TakeNext(batch.Bytes))
        {
            SendOutcome[] outcomes = [await SendAsync(batch, batch.Records).ConfigureAwait(false)];
            if (batch.Records.Count > 1 && !batch.IsEnqueued && outcomes[0].Error?.SourceException
                is ArgumentException or KeyValueStoreException { Error: StoreError.UpgradePending })
            {
                // Only the node knows which sizes and headers it accepts. A refused record must not fail other callers.
                outcomes = new SendOutcome[batch.Records.Count];
                for (int i = 0; i < outcomes.Length; i++)
                {
                    outcomes[i] = await SendAsync(batch, [batch.Records[i]]).ConfigureAwait(false);
                }
            }

            if ((batch.IsEnqueued || _sender.HasLostRecords)
                && outcomes[^1] is { Result.Outcome: not WriteOutcome.Committed } failed)
            {
                _failure ??= failed.Error ?? ExceptionDispatchInfo.Capture(BatchSender.FailureOf(failed.Result));
            }

            lock (_lock)
            {
                _abandonedBytes -= batch.AbandonedBytes;
                batch.Complete(outcomes);
            }
        }
    }

    private async ValueTask<SendOutcome> SendAsync(PendingBatch batch, List<LogMessage> records)
    {
        try
        {
            return new(_failure is null
                ? await _sender.SendAsync(records, batch.QueuedAt, batch.IsEnqueued).ConfigureAwait(false)
                : new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.Stopping });
        }
        catch (Exception error)
        {
            return new(default, ExceptionDispatchInfo.Capture(error));
        }
    }

    private PendingBatch? TakeNext(long completedBytes)
    {
        lock (_lock)
        {
            _completedBytes += completedBytes;
            while (_waiting.TryPeek(out var first) && first.CompletedBytes <= _completedBytes)
            {
                _waiting.Dequeue().Admission.SetResult();
            }

            _isSending = _unsent.TryDequeue(out PendingBatch? next);
            return next;
        }
    }
}
