namespace Replication.Log.Consuming;

/// <summary>Decides what a consumer instance may deliver and commit under one claim. Stepped.</summary>
/// <remarks>Times come from one monotonic clock. The claim's time counts from when a request was sent, so it ends here
/// no later than in the cluster. Progress never carries over to another claim, which may follow a reset.</remarks>
/// <param name="claim">The claim.</param>
/// <param name="timeout">The timeout that was requested with it.</param>
/// <param name="requestedAt">When that request was sent.</param>
internal sealed class ConsumerState(LogConsumerClaim claim, TimeSpan timeout, TimeSpan requestedAt)
{
    private (LogCursor Cursor, TimeSpan At) _committed = (claim.Cursor, requestedAt);
    private (LogCursor Cursor, TimeSpan At) _sent;
    private bool _isRefused;

    public LogConsumerClaim Claim { get; } = claim;

    /// <summary>Gets the last record that was handled. Reading continues after it.</summary>
    public LogCursor Handled { get; private set; } = claim.Cursor;

    /// <summary>Gets how long the claim still holds; zero if it may have ended.</summary>
    public TimeSpan TimeLeft(TimeSpan now) =>
        _isRefused || now >= _committed.At + timeout ? TimeSpan.Zero : _committed.At + timeout - now;

    /// <summary>Tells whether a record may go to the handler. If not, the instance must claim again.</summary>
    public bool MayDeliver(long position, TimeSpan now) =>
        position == Handled.Position + 1 && TimeLeft(now) > TimeSpan.Zero;

    /// <summary>Notes that the handler has finished a record, or that the dead-letter log has it.</summary>
    public void OnHandled(LogCursor cursor) => Handled = cursor;

    public bool IsCommitDue(TimeSpan now) => Handled != _committed.Cursor || now - _committed.At >= timeout / 4;

    /// <summary>Gets the cursor to commit. The response to any earlier commit must be ignored from now on.</summary>
    public LogCursor BeginCommit(TimeSpan now)
    {
        _sent = (Handled, now);
        return _sent.Cursor;
    }

    /// <summary>Takes the response to the last commit. One that failed or timed out has none.</summary>
    public void OnCommitted(bool isAccepted)
    {
        _isRefused |= !isAccepted;
        _committed = isAccepted ? _sent : _committed;
    }
}
