using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Groups.Shell;

/// <summary>Opens and closes client sessions of a group, and checks request ids. Callable from any thread.</summary>
internal static class GroupSessions
{
    /// <summary>Opens a session, under <paramref name="boundId"/> unless that is 0.</summary>
    /// <exception cref="SessionRefusedException">It was refused, or the answer was lost.</exception>
    public static ValueTask<ClientSession> OpenAsync(
        GroupClient group, TimeSpan timeout, long boundId, WriteStamp? stamp, CancellationToken cancellationToken)
    {
        CommandEnvelope opening = boundId == 0
            ? CommandEnvelope.ForOpening(CheckedTimeout(timeout))
            : CommandEnvelope.ForOpening(CheckedTimeout(timeout), boundId);
        return CommitAsync(opening.ToPayload([]));

        async ValueTask<ClientSession> CommitAsync(byte[] payload)
        {
            var completion = await group.WriteAsync(payload, stamp, cancellationToken).ConfigureAwait(false);
            long index = IndexOf(group, completion);
            return new(boundId == 0 ? group.IdBase + index : boundId, timeout);
        }
    }

    /// <summary>Closes a session: its results are forgotten at once.</summary>
    /// <returns>Whether this call closed it; false if it was gone already or nobody can say.</returns>
    public static async ValueTask<bool> CloseAsync(
        GroupClient group, ClientSession session, WriteStamp? stamp, CancellationToken cancellationToken)
    {
        byte[] payload = CommandEnvelope.ForClosing(session.Id).ToPayload([]);
        ProposalCompletion completion =
            await group.WriteAsync(payload, stamp, cancellationToken).ConfigureAwait(false);
        return completion.Outcome == WriteOutcome.Committed
            && CommandResult.Read(completion).Code == CommandResultCode.SessionClosed;
    }

    /// <summary>Takes a session's timeout.</summary>
    /// <exception cref="ArgumentOutOfRangeException">It is outside its bounds.</exception>
    public static TimeSpan CheckedTimeout(TimeSpan timeout)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(timeout, SessionLimits.TimeoutMin);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, SessionLimits.TimeoutMax);
        return timeout;
    }

    /// <summary>Makes the envelope of a command.</summary>
    /// <exception cref="ArgumentException">The request id can't be one.</exception>
    public static CommandEnvelope EnvelopeOf(RequestId request)
    {
        bool isPossible = request is (0, 0, 0)
            || (request is { SessionId: > 0, Sequence: > 0, AcknowledgedBelow: >= 0 }
                && request.AcknowledgedBelow <= request.Sequence);
        if (!isPossible)
        {
            throw new ArgumentException(
                $"{request} is not a valid request id. Session and sequence must be at least 1, and the acknowledged "
                + "sequence must not exceed the sequence.",
                nameof(request));
        }

        return CommandEnvelope.ForCommand(request);
    }

    private static long IndexOf(GroupClient group, ProposalCompletion completion)
    {
        if (completion.Outcome != WriteOutcome.Committed)
        {
            throw new SessionRefusedException(
                $"Group '{group.Name}' could not open a client session: {completion.Outcome} ({completion.Reason}). "
                + "Try again.",
                completion.Reason,
                completion.Leader);
        }

        CommandResult result = CommandResult.Read(completion);
        if (result.Code != CommandResultCode.SessionOpened)
        {
            throw new SessionRefusedException(
                $"Group '{group.Name}' has {SessionLimits.Default.SessionsMax} client sessions, which is the limit. "
                + "Close unused sessions, or try again when some have expired.",
                result.Reason,
                completion.Leader);
        }

        return result.Id.Index.Value;
    }
}
