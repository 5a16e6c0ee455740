using System.Runtime.ExceptionServices;
using Replication.Diagnostics;
using Replication.Log.Producing;
using Replication.Log.Producing.Shell;

namespace Replication;

/// <summary>Appends records in call order and in batches, and retries them without duplicates. Thread-safe.</summary>
/// <remarks>Records are copied before a call returns, and get the current W3C trace context as headers. A record that
/// ends as Indeterminate is never sent again, and cannot appear after a later record of this producer.</remarks>
public sealed class LogProducer : IAsyncDisposable
{
    // The records of a batch share its deadline, so it takes records only for this fraction of the timeout.
    private const int BatchesPerTimeout = 16;

    // A batch that is not full follows one in flight only after this long, so that a nearby log gets large batches.
    private static readonly TimeSpan BatchSpacing = TimeSpan.FromMilliseconds(10);

    // Or from this size, so that the client, the leader and the disks work at the same time.
    private const int EarlyBatchBytes = 256 << 10;

    private const string Stopped = " The producer has stopped: create another, or set OnRecordFailed.";

    private static readonly SendOutcome Unknown =
        new(new() { Outcome = WriteOutcome.Indeterminate, Detail = "the outcome of an earlier batch is unknown" });

    private static readonly LogAppendResult Overloaded = new()
    {
        Outcome = WriteOutcome.Rejected,
        Reason = RejectReason.Overloaded,
        Detail = "the records of cancelled calls fill the producer's buffer",
    };

    private static readonly LogAppendResult Stopping = new()
    {
        Outcome = WriteOutcome.Rejected,
        Reason = RejectReason.Stopping,
        Detail = "the node is stopping, or the client was disposed before its producer",
    };

    private static readonly SendOutcome NotSent = new(Stopping with { Detail = "an earlier enqueued record failed" });

    private readonly Lock _lock = new();
    private readonly ProducerSet? _owner;
    private readonly Action<LogMessage, Exception>? _onRecordFailed;
    private readonly TimeSpan _maxBatchAge;
    private readonly BatchSender _sender;
    private readonly TimeProvider _time;
    private readonly long _maxBufferedBytes;

    // The batches after the current one. The first of them may have early attempts in flight.
    private readonly Queue<PendingBatch> _queued = [];

    // The batches beyond the buffer's limit, each with the number of bytes that must complete before it fits.
    private readonly Queue<(TaskCompletionSource Admission, long CompletedBytes)> _waiting = [];
    private PendingBatch? _last;
    private TaskCompletionSource? _ready;
    private int _awaitedIndex;
    private long _sentAt;
    private long _addedBytes;
    private long _completedBytes;
    private long _abandonedBytes;
    private bool _isSending;
    private Task? _disposal;
    private FailureReport _report = new();

    internal LogProducer(IReplicatedLog log, LogProducerOptions options)
    {
        ArgumentNullException.ThrowIfNull(log);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxBufferedBytes);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.DeliveryTimeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.DeliveryTimeout, TimeSpan.FromDays(1));
        _time = options.TimeProvider ?? TimeProvider.System;
        _maxBufferedBytes = options.MaxBufferedBytes;
        _maxBatchAge = options.DeliveryTimeout / BatchesPerTimeout;
        _onRecordFailed = options.OnRecordFailed;
        (LogName, _owner) = (log.Name, (log as IOwnedLog)?.Producers);
        _sender = new(log, options.DeliveryTimeout, _time, TakeEarly, _owner?.Aborted ?? default);
    }

    internal string LogName { get; }

    internal long CompletedBytes => Volatile.Read(ref _completedBytes);

    // An exception may reach another caller than the one whose record failed. Only the callback reports every gap.
    private bool StopsOnFailure => _onRecordFailed is null;

    private LogAppendResult Rejection => _owner is { IsStopping: true } ? Stopping : Overloaded;

    /// <inheritdoc cref="AppendAsync(LogMessage, CancellationToken)"/>
    public ValueTask<LogAppendResult> AppendAsync(
        ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        AppendAsync(new LogMessage(value), cancellationToken);

    /// <inheritdoc cref="TryAppendAsync(LogMessage, CancellationToken)"/>
    public ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        TryAppendAsync(new LogMessage(value), cancellationToken);

    /// <summary>Appends a record after those of all earlier calls, which need not have completed.</summary>
    /// <returns>The committed result, whose <see cref="LogAppendResult.Position"/> is the record's.</returns>
    /// <remarks>A failure does not stop later records. Cancellation ends only the wait, as Indeterminate. While the
    /// records of cancelled calls fill the buffer, new ones are rejected as Overloaded.</remarks>
    /// <exception cref="ArgumentException">The record is empty or too large, or so are its headers.</exception>
    /// <exception cref="NotPrimaryException">The log is a standby.</exception>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<LogAppendResult> AppendAsync(LogMessage message, CancellationToken cancellationToken = default) =>
        Append(message, throws: true, cancellationToken);

    /// <summary>Like <c>AppendAsync</c>, but returns a rejected or unknown outcome.</summary>
    public ValueTask<LogAppendResult> TryAppendAsync(
        LogMessage message, CancellationToken cancellationToken = default) =>
        Append(message, throws: false, cancellationToken);

    private ValueTask<LogAppendResult> Append(LogMessage message, bool throws, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<LogAppendResult>(cancellationToken);
        }

        (PendingBatch? batch, short index, long bytes) = Add(message, isEnqueued: false);
        if (batch is not null && !cancellationToken.CanBeCanceled)
        {
            return batch.ResultOf(index, throws);
        }

        var append = batch is null ? new(Rejection) : WaitAsync(batch, index, bytes, cancellationToken);
        return throws ? append.OrThrow() : append;
    }

    /// <inheritdoc cref="EnqueueAsync(LogMessage, CancellationToken)"/>
    public ValueTask EnqueueAsync(ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        EnqueueAsync(new LogMessage(value), cancellationToken);

    /// <summary>Queues a record after those of all earlier calls, and waits only while the buffer is full. Call
    /// <see cref="FlushAsync"/> to learn that it was committed.</summary>
    /// <remarks><para>If the log does not take the record, the producer stops, so that the log has no gap: it sends
    /// nothing more, and its methods throw that failure. With <see cref="LogProducerOptions.OnRecordFailed"/> it
    /// continues instead. Cancellation ends only the wait.</para>
    /// <para>A record that is too large fails alone. Without that callback, a call with a record above the last known
    /// limit waits for the node, and throws its refusal. Any other refusal is thrown by every later flush.</para>
    /// </remarks>
    /// <exception cref="ArgumentException">The record is empty or too large, or so are its headers.</exception>
    /// <exception cref="WriteFailedException">An enqueued record was rejected, or its outcome is unknown.</exception>
    /// <exception cref="KeyValueStoreException">SessionLost: a failover or restore lost an earlier one.</exception>
    public ValueTask EnqueueAsync(LogMessage message, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled(cancellationToken);
        }

        bool isAwaited = StopsOnFailure && message.Value.Length > _sender.MaxRecordBytes;
        (PendingBatch? batch, _, long bytes) = Add(message, isEnqueued: true, isAwaited);
        return batch is null ? throw BatchSender.FailureOf(Rejection)
            : isAwaited ? WaitForNodeAsync(batch, bytes, cancellationToken)
            : batch.Admission is { } admission ? AdmitAsync(batch, admission.Task, bytes, cancellationToken)
            : default;
    }

    /// <summary>Waits until the records of all earlier calls have their outcomes.</summary>
    /// <remarks>With <see cref="LogProducerOptions.OnRecordFailed"/>, it does not repeat a failure that was thrown
    /// before it began, even to another thread.</remarks>
    /// <exception cref="ArgumentException">The node refused an enqueued record.</exception>
    /// <exception cref="WriteFailedException">An enqueued record was rejected, or its outcome is unknown.</exception>
    /// <exception cref="KeyValueStoreException">SessionLost: a failover or restore lost an earlier one.</exception>
    public async Task FlushAsync(CancellationToken cancellationToken = default)
    {
        FailureReport report = Volatile.Read(ref _report);
        await Drained().WaitAsync(cancellationToken).ConfigureAwait(false);
        Throw(report);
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
        if (!_report.IsReported)
        {
            Throw(_report);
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

        if (batch.FailedWith is { } report)
        {
            Throw(report);
        }
    }

    private async ValueTask WaitForNodeAsync(PendingBatch batch, long bytes, CancellationToken token)
    {
        try
        {
            await AdmitAsync(batch, batch.Done, bytes, token).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                // After a cancellation, a later refusal goes to the next flush.
                batch.IsAwaited = false;
                batch.Refusal?.Throw();
            }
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

    internal Task Drained()
    {
        lock (_lock)
        {
            return _last?.Done ?? Task.CompletedTask;
        }
    }

    // Throws a report's error, if it has one. A producer that continues then starts a new report.
    private void Throw(FailureReport report)
    {
        lock (_lock)
        {
            if ((report.Failure ?? report.Refusal) is not { } error)
            {
                return;
            }

            report.IsReported = true;
            if (report == _report && !StopsOnFailure && _disposal is not { IsCompleted: true })
            {
                _report = new() { Refusal = report.Failure is null ? null : report.Refusal };
            }

            error.Throw();
        }
    }

    // Returns no batch for a record that is rejected.
    private (PendingBatch? Batch, short Index, long Bytes) Add(
        LogMessage message, bool isEnqueued, bool isAwaited = false)
    {
        if (message is not { Value.Length: > 0 and <= LogArguments.RecordBytesMax, Headers: null })
        {
            LogArguments.CheckBatch([message], default, maxRecordBytes: null);
        }

        message = message with { Headers = MessageHeaders.CopyWithTrace(message.Headers) };
        long bytes = PendingBatch.SizeOf(message);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_disposal is not null, this);
            if (_report.Failure is not null)
            {
                Throw(_report);
            }

            if (_abandonedBytes > _maxBufferedBytes || _owner is { IsStopping: true } || !TryStartSending())
            {
                if (isEnqueued && StopsOnFailure)
                {
                    // The records that were accepted before it are still sent.
                    _report.Failure = ExceptionDispatchInfo.Capture(BatchSender.FailureOf(Rejection, Stopped));
                    Throw(_report);
                }

                return default;
            }

            long now = _time.GetTimestamp();
            if (_queued.Count == 0 || _last!.IsEnqueued != isEnqueued || !_last.HasRoom(bytes)
                || isAwaited || _last.IsAwaited
                || _last.FailedWith is not null || _time.GetElapsedTime(_last.QueuedAt, now) > _maxBatchAge)
            {
                _last = new() { QueuedAt = now, IsEnqueued = isEnqueued, IsAwaited = isAwaited };
                _queued.Enqueue(_last);
            }

            short index = _last.Add(message, bytes);
            _addedBytes += bytes;
            if (isEnqueued && _addedBytes - _completedBytes > _maxBufferedBytes
                && _last.Admission is not { Task.IsCompleted: false })
            {
                _last.Admission = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _waiting.Enqueue((_last.Admission, _addedBytes - _maxBufferedBytes));
            }

            if (_ready is not null && IsReady(_awaitedIndex, now))
            {
                _ready.SetResult();
                _ready = null;
            }

            return (_last, index, bytes);
        }
    }

    private bool IsReady(int index, long now) => index < _queued.Count - 1
        || (index < _queued.Count
            && (_last!.Bytes >= EarlyBatchBytes || _time.GetElapsedTime(_sentAt, now) >= BatchSpacing));

    private (PendingBatch? Batch, Task? Ready) TakeEarly(int index, long maxBytes)
    {
        lock (_lock)
        {
            long now = _time.GetTimestamp();
            if (!IsReady(index, now))
            {
                (_awaitedIndex, _ready) = (index, new(TaskCreationOptions.RunContinuationsAsynchronously));
                return (null, _ready.Task);
            }

            PendingBatch batch = _queued.ElementAt(index);
            if (batch.Bytes > maxBytes)
            {
                return default;
            }

            (batch.IsSealed, _sentAt) = (true, now);
            return (batch, null);
        }
    }

    private bool TryStartSending()
    {
        if (!_isSending && _owner?.TryAdd(this) != false)
        {
            // The loop serves all callers, so it must not inherit this one's trace context.
            _isSending = true;
            ThreadPool.UnsafeQueueUserWorkItem(static self => _ = self.SendAllAsync(), this, preferLocal: false);
        }

        return _isSending;
    }

    // Never throws, and ends with the last batch, which disposal awaits.
    private async Task SendAllAsync()
    {
        for (PendingBatch? batch = TakeNext(0); batch is not null; batch = TakeNext(batch.Bytes))
        {
            SendOutcome[] outcomes = await SendAsync(batch, 0, batch.Records.Count).ConfigureAwait(false);
            lock (_lock)
            {
                _abandonedBytes -= batch.AbandonedBytes;
                batch.Complete(outcomes);
            }
        }
    }

    // Returns an outcome for each record, or one for a whole batch.
    private async ValueTask<SendOutcome[]> SendAsync(PendingBatch batch, int start, int count)
    {
        bool isWhole = count == batch.Records.Count;
        List<LogMessage> records = isWhole ? batch.Records : batch.Records.GetRange(start, count);
        SendOutcome outcome = batch.IsIndeterminate ? Unknown
            : batch.FailedWith is null ? await _sender.SendAsync(batch, records).ConfigureAwait(false)
            : NotSent;
        if (outcome.IsRefusal && count > 1)
        {
            // Only the node knows which sizes and headers it accepts. A refused record must not fail the others.
            int half = count / 2;
            SendOutcome[] first = await SendAsync(batch, start, half).ConfigureAwait(false);
            return [.. first, .. await SendAsync(batch, start + half, count - half).ConfigureAwait(false)];
        }

        if (outcome.IsRefusal && TryTellCaller(batch, outcome))
        {
            return [outcome];
        }

        if (batch.IsEnqueued && !outcome.IsCommitted)
        {
            NotifyFailed(records, outcome.ToException());
        }

        if (batch.FailedWith is null && !outcome.IsCommitted && (batch.IsEnqueued || outcome.IsLoss))
        {
            (Exception error, long failed) = Fail(batch, start, count, outcome);
            _owner?.Logger.RecordsFailed(error, LogName, failed);
        }

        return isWhole ? [outcome] : outcome.PerRecord(count);
    }

    private bool TryTellCaller(PendingBatch batch, SendOutcome refusal)
    {
        lock (_lock)
        {
            batch.Refusal = batch.IsAwaited ? refusal.Error : null;
            return batch.IsAwaited;
        }
    }

    // Fails the queued records too, so that none passes a record that the application may send again.
    private (Exception Error, long Records) Fail(PendingBatch batch, int start, int count, SendOutcome outcome)
    {
        lock (_lock)
        {
            if (outcome.IsRefusal && (!StopsOnFailure || outcome.ToException() is ArgumentException))
            {
                _report.IsReported = false;
                _report.Refusal ??= StopsOnFailure ? outcome.AsSkipped(LogName) : outcome.Error;
                return (outcome.ToException(), count);
            }

            long records = batch.IsEnqueued ? -start : 0;
            foreach (PendingBatch each in _queued.Prepend(batch))
            {
                each.FailedWith = _report;
                records += each.IsEnqueued ? each.Records.Count : 0;
            }

            LogAppendResult result = outcome.Result;
            count += _queued.Where(each => each.IsEnqueued && each.IsIndeterminate).Sum(each => each.Records.Count);
            string stored = result.Outcome == WriteOutcome.Indeterminate ? $"the first {count} may be" : "none is";
            string advice = StopsOnFailure ? Stopped : "";
            _report.IsReported = false;
            _report.Failure = outcome.ErrorWith(advice) ?? ExceptionDispatchInfo.Capture(BatchSender.FailureOf(
                result, $" Of the last {records} records enqueued for log '{LogName}', {stored} stored.{advice}"));
            return (_report.Failure.SourceException, records);
        }
    }

    private void NotifyFailed(List<LogMessage> records, Exception error)
    {
        foreach (LogMessage record in records)
        {
            try
            {
                _onRecordFailed?.Invoke(record with { Value = record.Value.ToArray() }, error);
            }
            catch (Exception thrown)
            {
                _owner?.Logger.FailureCallbackFailed(thrown, LogName);
            }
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

            _isSending = _queued.TryDequeue(out PendingBatch? next);
            (_ready, _sentAt) = (null, next is { IsSealed: false } ? _time.GetTimestamp() : _sentAt);
            if (!_isSending)
            {
                _owner?.Remove(this);
            }

            return next;
        }
    }
}
