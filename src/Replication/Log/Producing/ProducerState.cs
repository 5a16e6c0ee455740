using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Log.Producing;

/// <summary>The call that a producer makes next for its current batch.</summary>
internal enum ProducerStep
{
    ReadHistory,
    OpenSession,
    RenewSession,
    Append,
}

/// <summary>Decides how a producer sends its batches, one at a time. Stepped.</summary>
/// <remarks>Each request acknowledges all earlier ones, so the log refuses an abandoned batch once it has seen a later
/// one. That holds only within a session, which is therefore kept until it has refused a request or its history has
/// ended.</remarks>
/// <param name="maxIdle">How long a session may go unused and still outlast all attempts at a batch.</param>
internal sealed class ProducerState(TimeSpan maxIdle)
{
    private TimeSpan _begunAt;
    private TimeSpan? _renewedAt;
    private long? _historyId;
    private long _sequence;
    private (long HistoryId, long Position)? _required;
    private RejectReason _lastReason = RejectReason.NoQuorum;

    public ProducerStep Next => _historyId is null ? ProducerStep.ReadHistory
        : SessionId == 0 ? ProducerStep.OpenSession
        : _begunAt - _renewedAt <= maxIdle ? ProducerStep.Append
        : ProducerStep.RenewSession;

    /// <summary>Gets the session in use; 0 if there is none.</summary>
    public long SessionId { get; private set; }

    public RequestId Request => new(SessionId, _sequence, AcknowledgedBelow: _sequence);

    public LogAppendCondition Condition => new() { ExpectedHistoryId = _historyId };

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
    public void Begin(TimeSpan now) => _begunAt = now;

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
            OnAppended(result);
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

    /// <summary>Takes a new request id for a changed batch, because the session remembers the refusal.</summary>
    public void OnRefused() => _sequence++;

    public void OnHistory(long historyId) => _historyId = historyId;

    public void OnSession(long sessionId) => (SessionId, _sequence, _renewedAt) = (sessionId, 1, _begunAt);

    /// <summary>Takes the result of an attempt. One without a response counts as Indeterminate.</summary>
    /// <returns>The batch's final result; null to continue with <see cref="Next"/>, or to give up.</returns>
    public LogAppendResult? OnAppended(LogAppendResult result)
    {
        switch (result)
        {
            case { Outcome: WriteOutcome.Committed }:
                _renewedAt = _begunAt;
                return Finish(result);
            case { Outcome: WriteOutcome.Indeterminate }:
                IsUnresolved = true;
                return null;
            case { Outcome: WriteOutcome.ConditionFailed }:
                // The history has changed.
                return LoseSession();
            case { Reason: RejectReason.SessionExpired }:
            case { Reason: RejectReason.SequenceReused or RejectReason.SequenceOutOfWindow }:
                // A wrong sequence means that a client from another history has used the same session id.
                _lastReason = result.Reason;
                return LoseSession();
            default:
                _lastReason = result.Reason;
                return null;
        }
    }

    /// <summary>Abandons the current batch, and returns its final result.</summary>
    public LogAppendResult GiveUp() => Finish(IsUnresolved
        ? new() { Outcome = WriteOutcome.Indeterminate }
        : new() { Outcome = WriteOutcome.Rejected, Reason = _lastReason });

    // A new session would not recognize a duplicate.
    private LogAppendResult? LoseSession()
    {
        (_historyId, SessionId) = (null, 0);
        return IsUnresolved ? GiveUp() : null;
    }

    private LogAppendResult Finish(LogAppendResult result)
    {
        _sequence++;
        (IsUnresolved, _lastReason) = (false, RejectReason.NoQuorum);
        return result;
    }
}
