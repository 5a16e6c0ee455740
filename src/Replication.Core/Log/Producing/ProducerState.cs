namespace Replication.Log.Producing;

/// <summary>The call that a producer makes next for its current batch.</summary>
internal enum ProducerStep
{
    ReadHistory,
    OpenSession,
    RenewSession,
    Append,
}

/// <summary>Decides how a producer sends its batches. Stepped.</summary>
/// <remarks><para>The current batch is the oldest without a result, and only it is retried. Later batches may make
/// their first attempts early. They are chained: the log executes one only after its predecessor has succeeded.</para>
/// <para>Each request acknowledges those before the current batch, so the log refuses an abandoned batch once it has
/// seen a later one. That holds only within a session, which is therefore kept until it has refused a request or its
/// history has ended.</para></remarks>
/// <param name="maxIdle">How long a session may go unused and still outlast all attempts at a batch.</param>
internal sealed class ProducerState(TimeSpan maxIdle)
{
    private readonly Queue<(TimeSpan SentAt, long Bytes)> _early = [];
    private readonly SendWindow _window = new();
    private bool _canChain;
    private bool _wasSentEarly;
    private long _bytes;
    private long _earlyBytes;
    private TimeSpan _begunAt;
    private TimeSpan? _renewedAt;
    private long? _historyId;
    private long _sequence;
    private (long HistoryId, long Position)? _required;
    private RejectReason _lastReason = RejectReason.NoQuorum;

    public ProducerStep Next => _historyId is null ? ProducerStep.ReadHistory
        : SessionId == 0 ? ProducerStep.OpenSession
        : _wasSentEarly || _begunAt - _renewedAt <= maxIdle ? ProducerStep.Append
        : ProducerStep.RenewSession;

    /// <summary>Gets the session in use; 0 if there is none.</summary>
    public long SessionId { get; private set; }

    public RequestId Request => new(SessionId, _sequence, AcknowledgedBelow: _sequence);

    public LogAppendCondition Condition => new() { ExpectedHistoryId = _historyId, IsChained = true };

    /// <summary>Gets how many batches after the current one have early attempts that count. If the current batch fails,
    /// this drops to 0, and those batches are sent again unless they are <see cref="Abandoned"/>.</summary>
    public int EarlyCount => _early.Count;

    /// <summary>Gets whether <see cref="OnAppended"/> next takes the result of the current batch's early attempt.
    /// </summary>
    public bool AwaitsEarlyAttempt { get; private set; }

    /// <summary>Gets how many later batches have ended as Indeterminate with the current one. They get no
    /// <see cref="Begin"/>.</summary>
    public int Abandoned { get; private set; }

    /// <summary>Gets whether an attempt at the current batch may have been executed.</summary>
    public bool IsUnresolved { get; private set; }

    /// <summary>Gets a condition that always fails, and whose result <see cref="OnProbed"/> takes.</summary>
    public LogAppendCondition ProbeCondition =>
        new() { ExpectedPosition = long.MaxValue, ExpectedHistoryId = _required?.HistoryId };

    /// <summary>Gets a condition that always fails, and whose result <see cref="OnRenewed"/> takes.</summary>
    public LogAppendCondition RenewalCondition => Condition with { ExpectedPosition = long.MaxValue };

    /// <summary>Gets the first lost position, once a required record is lost. Nothing may be sent then.</summary>
    public long? LostFrom { get; private set; }

    /// <summary>Names a committed record that the log must have for any later batch to be sent.</summary>
    public void Require(long historyId, long position) => _required = (historyId, position);

    /// <summary>Allows sending again, because the loss is being reported.</summary>
    public void AcceptLoss() => (_required, LostFrom) = (null, null);

    /// <summary>Starts a batch, at a time of a monotonic clock.</summary>
    /// <remarks>An idle session is renewed first. If the batch itself found it expired, after an attempt without a
    /// response, its outcome would be unknown.</remarks>
    public void Begin(TimeSpan now, long bytes)
    {
        AwaitsEarlyAttempt = _wasSentEarly = _early.TryDequeue(out var early);
        (_begunAt, _bytes, Abandoned) = (_wasSentEarly ? early.SentAt : now, bytes, 0);
        _earlyBytes -= early.Bytes;
    }

    /// <summary>Gets the size of the largest batch that may be sent early, during an attempt at the current one.
    /// </summary>
    /// <remarks>Nothing follows a batch that is slow, so that an outage leaves few outcomes unknown.</remarks>
    public long RoomAt(TimeSpan now) =>
        _canChain && _early.Count + 1 < SendWindow.MaxBatches && now - _begunAt < SendWindow.Slow
            ? _window.RoomBeside(_bytes + _earlyBytes)
            : 0;

    /// <summary>Gets the request id for the early attempt of the next batch that has none.</summary>
    public RequestId SendEarly(TimeSpan now, long bytes)
    {
        _early.Enqueue((now, bytes));
        _earlyBytes += bytes;
        return Request with { Sequence = _sequence + _early.Count };
    }

    /// <summary>Takes the result of a renewal, which was sent with <see cref="Request"/>.</summary>
    public void OnRenewed(LogAppendResult result)
    {
        _sequence++;
        if (result.Outcome == WriteOutcome.ConditionFailed && result.HistoryId == _historyId)
        {
            _renewedAt = _begunAt;
        }
        else if (result.Outcome != WriteOutcome.Indeterminate)
        {
            OnAppended(result, _begunAt);
        }
    }

    /// <summary>Makes the next batch start with a renewal.</summary>
    public void RequireRenewal() => _renewedAt = null;

    public void OnProbed(LogAppendResult probe)
    {
        if (_required is { } last && probe.HistoryId != last.HistoryId && probe.KeptThrough < last.Position)
        {
            LostFrom = probe.KeptThrough + 1;
        }
        else
        {
            OnHistory(probe.HistoryId);
        }
    }

    public void OnHistory(long historyId) => _historyId = historyId;

    public void OnSession(long sessionId) => (SessionId, _sequence, _renewedAt) = (sessionId, 1, _begunAt);

    /// <summary>Takes the result of an attempt. One without a response counts as Indeterminate.</summary>
    /// <returns>The batch's final result; null to continue with <see cref="Next"/>, or to give up.</returns>
    public LogAppendResult? OnAppended(LogAppendResult result, TimeSpan now)
    {
        bool wasEarly = AwaitsEarlyAttempt;
        AwaitsEarlyAttempt = false;
        if (result.Outcome == WriteOutcome.Committed)
        {
            // After a retry, the early attempts have probably been refused. More would only be refused too.
            _canChain = result.IsChained && (_canChain || _early.Count == 0);
            _window.OnCommitted(_bytes, _bytes + _earlyBytes, _begunAt, now);
            _renewedAt = _begunAt;
            _sequence++;
            return Finish(result);
        }

        _canChain = false;
        _window.Shrink(_begunAt, now);
        switch (result)
        {
            case { Outcome: WriteOutcome.Rejected } when wasEarly:
                // It may only have arrived out of turn.
                return null;
            case { Outcome: WriteOutcome.Indeterminate }:
                IsUnresolved = true;
                return null;
            case { Outcome: WriteOutcome.ConditionFailed }:
                // The history has changed.
                return LoseSession();
            case { Reason: RejectReason.SessionExpired }:
            case { Reason: RejectReason.SequenceReused or RejectReason.SequenceOutOfWindow }:
                // A wrong sequence means that a client from another history has used the same session id. The
                // early batches may then have followed that client's write.
                IsUnresolved |= _early.Count > 0 && result.Reason != RejectReason.SessionExpired;
                _lastReason = result.Reason;
                return LoseSession();
            default:
                _lastReason = result.Reason;
                return null;
        }
    }

    /// <summary>Abandons the current batch, and returns its final result.</summary>
    public LogAppendResult GiveUp()
    {
        bool mayBeStored = IsUnresolved || AwaitsEarlyAttempt;
        Abandoned = mayBeStored ? _early.Count : 0;
        BreakChain();
        return Finish(mayBeStored
            ? new() { Outcome = WriteOutcome.Indeterminate }
            : new() { Outcome = WriteOutcome.Rejected, Reason = _lastReason });
    }

    // A new session would not recognize a duplicate.
    private LogAppendResult? LoseSession()
    {
        (_historyId, SessionId) = (null, 0);
        if (IsUnresolved)
        {
            return GiveUp();
        }

        BreakChain();
        return null;
    }

    // Acknowledging only the failed sequence would let the early attempt after it execute.
    private void BreakChain()
    {
        _sequence += 1 + _early.Count;
        _early.Clear();
        (_earlyBytes, _canChain, _wasSentEarly, AwaitsEarlyAttempt) = (0, false, false, false);
    }

    private LogAppendResult Finish(LogAppendResult result)
    {
        (IsUnresolved, _lastReason) = (false, RejectReason.NoQuorum);
        return result;
    }
}
