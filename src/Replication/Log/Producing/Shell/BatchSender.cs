using System.Runtime.ExceptionServices;
using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Log.Producing.Shell;

/// <summary>Makes the calls that a <see cref="ProducerState"/> asks for. Not thread-safe.</summary>
internal sealed class BatchSender(
    IReplicatedLog log, TimeSpan deliveryTimeout, TimeProvider time, CancellationToken aborted)
{
    private static readonly LogMessage[] Probe = [new(new byte[1])];
    private static readonly TimeSpan SessionMargin = TimeSpan.FromMinutes(1);

    private readonly ProducerState _state = new(SessionMargin / 2);
    private readonly long _origin = time.GetTimestamp();

    // The session must outlast the retries of a batch.
    private readonly TimeSpan _sessionTimeout = deliveryTimeout + SessionMargin;
    private long _lastCommit = long.MinValue;

    /// <summary>Gets whether the log has lost an enqueued record that it had committed.</summary>
    private bool HasLostRecords => _state.LostFrom is not null;

    /// <summary>Sends a batch until it has a result or its time is up.</summary>
    /// <param name="records">The batch.</param>
    /// <param name="queuedAt">When it was queued. Time spent behind batches that commit does not count.</param>
    /// <param name="isEnqueued">Whether later batches may follow only in a history that has this one.</param>
    public async Task<SendOutcome> SendAsync(IReadOnlyList<LogMessage> records, long queuedAt, bool isEnqueued)
    {
        _state.Begin(time.GetElapsedTime(_origin));
        try
        {
            return new(await RetryAsync(records, queuedAt, isEnqueued).ConfigureAwait(false));
        }
        catch (Exception error)
        {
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
    }

    private async Task<LogAppendResult> RetryAsync(IReadOnlyList<LogMessage> records, long queuedAt, bool isEnqueued)
    {
        TimeSpan left = deliveryTimeout - time.GetElapsedTime(Math.Max(queuedAt, _lastCommit));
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
                LogAppendResult attempt = await log
                    .AppendBatchAsync(records, _state.Condition, _state.Request, deadline.Token).ConfigureAwait(false);
                if (_state.OnAppended(attempt) is { } result)
                {
                    _lastCommit = result.Outcome == WriteOutcome.Committed ? time.GetTimestamp() : _lastCommit;
                    if (isEnqueued && result.Outcome == WriteOutcome.Committed)
                    {
                        _state.Require(result.HistoryId, result.Position + records.Count - 1);
                    }

                    return result;
                }

                detail = attempt.Detail ?? detail;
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
            catch (KeyValueStoreException error)
                when (error.Error == StoreError.UpgradePending && records.Any(MessageHeaders.AreAutomatic))
            {
                // An older standby cannot copy headers.
                records = [.. records.Select(MessageHeaders.WithoutAutomatic)];
                _state.OnRefused();
                continue;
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

    public static WriteFailedException FailureOf(LogAppendResult result) =>
        new(result.Outcome, result.Reason, result.Detail);

    // A probe stores nothing, so its unknown outcome says nothing about the batch.
    private static WriteFailedException FailureOfProbe(LogAppendResult probe) => FailureOf(
        probe.Outcome == WriteOutcome.Rejected
            ? probe
            : probe with { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NoQuorum });

    private async ValueTask PrepareAsync(CancellationToken token)
    {
        if (_state.Next == ProducerStep.RenewSession)
        {
            LogAppendResult renewal = await log
                .AppendBatchAsync(Probe, _state.RenewalCondition, _state.Request, token).ConfigureAwait(false);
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
                .AppendBatchAsync(Probe, _state.ProbeCondition, default, token)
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
