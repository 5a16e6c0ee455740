using System.Runtime.ExceptionServices;

namespace Replication.Log.Producing.Shell;

/// <summary>Takes a queued batch for an early attempt, or gives a task that ends when it may be ready, or neither.
/// </summary>
/// <param name="index">Its place after the current batch, from 0.</param>
/// <param name="maxBytes">The most that it may have.</param>
internal delegate (PendingBatch? Batch, Task? Ready) EarlyBatchSource(int index, long maxBytes);

/// <summary>Makes the calls that a <see cref="ProducerState"/> asks for. Not thread-safe.</summary>
internal sealed class BatchSender(
    IReplicatedLog log, TimeSpan deliveryTimeout, TimeProvider time, EarlyBatchSource source, CancellationToken aborted)
{
    private const int DefaultMaxRecordBytes = 1 << 20;

    private static readonly LogMessage[] Probe = [new(new byte[1])];
    private static readonly TimeSpan SessionMargin = TimeSpan.FromMinutes(1);

    private readonly ProducerState _state = new(SessionMargin / 2);
    private readonly Queue<(PendingBatch Batch, EarlyAttempt Attempt)> _early = [];
    private readonly long _origin = time.GetTimestamp();

    // The session must outlast the retries of a batch.
    private readonly TimeSpan _sessionTimeout = deliveryTimeout + SessionMargin;
    private long _lastCommit = long.MinValue;
    private volatile int _maxRecordBytes = DefaultMaxRecordBytes;

    /// <summary>Gets the size limit that a node last reported, or the default. Thread-safe.</summary>
    public int MaxRecordBytes => _maxRecordBytes;

    /// <summary>Gets whether the log has lost an enqueued record that it had committed.</summary>
    private bool HasLostRecords => _state.LostFrom is not null;

    private TimeSpan Now => time.GetElapsedTime(_origin);

    /// <summary>Sends the oldest batch, or a part of it, until it has a result or its time is up. Time spent behind
    /// batches that commit does not count.</summary>
    public async Task<SendOutcome> SendAsync(PendingBatch batch, IReadOnlyList<LogMessage> records)
    {
        _state.Begin(Now, batch.Bytes);
        try
        {
            return new(await RetryAsync(batch, records).ConfigureAwait(false));
        }
        catch (Exception error)
        {
            if (_state.EarlyCount > 0 && !EarlyAttempt.IsRejection(error))
            {
                _state.OnAppended(new() { Outcome = WriteOutcome.Indeterminate }, Now);
            }

            SendOutcome outcome = new(_state.GiveUp(), ExceptionDispatchInfo.Capture(error))
            {
                IsLoss = HasLostRecords,
                IsRefusal = _state.Next == ProducerStep.Append
                    && error is ArgumentException or KeyValueStoreException { Error: StoreError.UpgradePending },
            };
            if (outcome.IsLoss)
            {
                _state.AcceptLoss();
            }

            // A deleted log or link gives the same error as a bad record, but also fails a renewal.
            _state.RequireRenewal();
            return outcome;
        }
        finally
        {
            // These attempts followed a batch that has failed.
            while (_early.Count > _state.EarlyCount)
            {
                (PendingBatch later, EarlyAttempt attempt) = _early.Dequeue();
                later.IsIndeterminate = _state.Abandoned > 0;
                await attempt.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    private async Task<LogAppendResult> RetryAsync(PendingBatch batch, IReadOnlyList<LogMessage> records)
    {
        TimeSpan left = deliveryTimeout - time.GetElapsedTime(Math.Max(batch.QueuedAt, _lastCommit));
        if (left <= TimeSpan.Zero)
        {
            return _state.GiveUp();
        }

        using CancellationTokenSource deadline = new(left, time);
        using CancellationTokenRegistration link = aborted.Register(deadline.Cancel);
        Backoff backoff = new(time: time);
        string? detail = null;
        while (!deadline.IsCancellationRequested)
        {
            try
            {
                await PrepareAsync(deadline.Token).ConfigureAwait(false);
                (bool wasEarly, bool isWhole) = (_state.AwaitsEarlyAttempt, records.Count == batch.Records.Count);
                LogAppendResult attempt = await AttemptAsync(records, isWhole, deadline.Token).ConfigureAwait(false);
                _maxRecordBytes = attempt.MaxRecordBytes > 0 ? attempt.MaxRecordBytes : _maxRecordBytes;
                if (_state.OnAppended(attempt, Now) is { } result)
                {
                    _lastCommit = result.Outcome == WriteOutcome.Committed ? time.GetTimestamp() : _lastCommit;
                    if (batch.IsEnqueued && result.Outcome == WriteOutcome.Committed)
                    {
                        _state.Require(result.HistoryId, result.Position + records.Count - 1);
                    }

                    return result;
                }

                detail = attempt.Detail ?? detail;
                if (wasEarly)
                {
                    continue;
                }

                if (_state.Next == ProducerStep.Append && !backoff.ShouldRetry(FailureOf(attempt)))
                {
                    break;
                }
            }
            catch (OperationCanceledException)
            {
                // The time is up, or the application stopped before its node started.
                break;
            }
            catch (KeyValueStoreException) when (HasLostRecords)
            {
                throw;
            }
            catch (Exception error) when (error is not NotPrimaryException && backoff.ShouldRetry(error))
            {
                detail = error.Message.TrimEnd('.');
            }
            catch (Exception error) when (_state.IsUnresolved)
            {
                detail = error.Message.TrimEnd('.');
                break;
            }
            catch (WriteFailedException error)
            {
                return _state.GiveUp() with { Reason = error.Reason };
            }

            await backoff.DelayAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return _state.GiveUp() with { Detail = detail };
    }

    /// <summary>Tries to close the session, which otherwise expires.</summary>
    public async Task CloseAsync()
    {
        if (_state.SessionId != 0 && !aborted.IsCancellationRequested)
        {
            using CancellationTokenSource deadline = new(TimeSpan.FromSeconds(2), time);
            await log.CloseSessionAsync(new ClientSession(_state.SessionId, _sessionTimeout), deadline.Token)
                .ConfigureAwait(false);
        }
    }

    public static WriteFailedException FailureOf(LogAppendResult result, string? scope = null) =>
        new(result.Outcome, result.Reason, result.Detail) { Scope = scope };

    // A probe stores nothing, so its unknown outcome says nothing about the batch.
    private static WriteFailedException FailureOfProbe(LogAppendResult probe) => FailureOf(
        probe.Outcome == WriteOutcome.Rejected
            ? probe
            : probe with { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NoQuorum });

    private async ValueTask<LogAppendResult> AttemptAsync(
        IReadOnlyList<LogMessage> records, bool isWhole, CancellationToken token)
    {
        if (!_state.AwaitsEarlyAttempt)
        {
            var call = log.TryAppendBatchAsync(records, _state.Condition, _state.Request, token).AsTask();

            // Later batches must not pass the other parts of a split one. An application's wrapper may not expect
            // concurrent calls, and may throw for a batch that is stored, whose successors would then be sent twice.
            return await (isWhole && log is IOwnedLog ? SendEarlyDuringAsync(call) : call).ConfigureAwait(false);
        }

        EarlyAttempt early = _early.Dequeue().Attempt;
        await using var owner = early.ConfigureAwait(false);
        using CancellationTokenRegistration link = token.Register(early.Cancel);
        return await SendEarlyDuringAsync(early.Result).ConfigureAwait(false);
    }

    private async Task<LogAppendResult> SendEarlyDuringAsync(Task<LogAppendResult> current)
    {
        while (!current.IsCompleted && _state.RoomAt(Now) is > 0 and long room)
        {
            (PendingBatch? next, Task? ready) = source(_state.EarlyCount, room);
            if (next is null)
            {
                await Task.WhenAny(current, ready ?? current).ConfigureAwait(false);
                continue;
            }

            _early.Enqueue((next, new(log, next.Records, _state.Condition, _state.SendEarly(Now, next.Bytes))));
        }

        return await current.ConfigureAwait(false);
    }

    private async ValueTask PrepareAsync(CancellationToken token)
    {
        if (_state.Next == ProducerStep.RenewSession)
        {
            LogAppendResult renewal = await log
                .TryAppendBatchAsync(Probe, _state.RenewalCondition, _state.Request, token).ConfigureAwait(false);
            _state.OnRenewed(renewal);
            if (_state.Next == ProducerStep.RenewSession)
            {
                throw FailureOfProbe(renewal);
            }
        }

        if (_state.Next == ProducerStep.ReadHistory)
        {
            // A failed condition names the history. Unlike GetInfoAsync, it needs no permission to read.
            LogAppendResult probe = await log
                .TryAppendBatchAsync(Probe, _state.ProbeCondition, default, token)
                .ConfigureAwait(false);
            if (probe.Outcome != WriteOutcome.ConditionFailed)
            {
                throw FailureOfProbe(probe);
            }

            _state.OnProbed(probe);
        }

        if (_state.LostFrom is long lost)
        {
            throw new KeyValueStoreException(
                StoreError.SessionLost,
                $"Log '{log.Name}' lost its records from position {lost} on in a failover, restore or recovery. This "
                + "producer had enqueued some of them, and has sent nothing after them. Enqueue them again.");
        }

        if (_state.Next == ProducerStep.OpenSession)
        {
            _state.OnSession((await log.OpenSessionAsync(_sessionTimeout, token).ConfigureAwait(false)).Id);
        }
    }
}
