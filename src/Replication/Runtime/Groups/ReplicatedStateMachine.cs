using Replication.Errors;
using Replication.Groups.Shell;
using Replication.StateMachines;

namespace Replication.Hosting;

/// <summary>The handle of a custom state machine, for commands and queries. Thread-safe.</summary>
/// <typeparam name="TMachine">The machine.</typeparam>
public sealed class ReplicatedStateMachine<TMachine>
    where TMachine : IStateMachine
{
    /// <summary>The largest command, in bytes.</summary>
    public const int CommandBytesMax = SizeLimits.CommandBytesMax;

    private readonly GroupClient _group;
    private readonly TMachine _machine;
    private readonly TimeSpan _sessionTimeout;
    private CopyRule? _acknowledgement;

    /// <summary>Opens the awaitable face of a machine.</summary>
    /// <param name="group">Its group.</param>
    /// <param name="machine">The machine that this node's applier owns.</param>
    /// <param name="sessionTimeout">The timeout of sessions that are opened without one.</param>
    internal ReplicatedStateMachine(GroupClient group, TMachine machine, TimeSpan sessionTimeout)
    {
        _group = group;
        _machine = machine;
        _sessionTimeout = GroupSessions.CheckedTimeout(sessionTimeout);
    }

    /// <summary>Gets the name of the group.</summary>
    public string Name => _group.Name;

    /// <summary>Gets the machine, for members that do not use its state.</summary>
    internal TMachine Machine => _machine;

    /// <summary>Gets what measures and traces the calls.</summary>
    internal RequestMeter Requests { get; init; } = RequestMeter.None;

    /// <summary>Gets a view whose commands are acknowledged only when their copies also satisfy a rule.</summary>
    /// <param name="rule">The rule. If the members can never satisfy it, commands are rejected with
    /// CopyRuleUnmet.</param>
    /// <remarks>A command is visible once it is committed. If its further copies are not confirmed in time, it ends as
    /// Indeterminate but stays committed.</remarks>
    public ReplicatedStateMachine<TMachine> WithAcknowledgement(CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        ReplicatedStateMachine<TMachine> other = (ReplicatedStateMachine<TMachine>)MemberwiseClone();
        other._acknowledgement = rule;
        return other;
    }

    /// <summary>Proposes a command, and waits until it is committed and applied.</summary>
    /// <param name="command">Its bytes, 0 to <see cref="CommandBytesMax"/>; copied before the call returns.</param>
    /// <param name="request">Makes a retry exactly-once; see <c>OpenSessionAsync</c>.</param>
    /// <param name="cancellationToken">Throws <see cref="OperationCanceledException"/> until the command is queued.
    /// After that, it ends the wait as Indeterminate.</param>
    /// <returns>What <see cref="IStateMachine.Apply"/> returned.</returns>
    /// <exception cref="ArgumentException">The command is too large, or an <see cref="IValidatingStateMachine"/>
    /// refused it. Nothing was written.</exception>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<StateMachineResult> ProposeAsync(
        ReadOnlyMemory<byte> command, RequestId request = default, CancellationToken cancellationToken = default) =>
        TryProposeAsync(command, request, cancellationToken).OrThrow();

    /// <summary>Like <see cref="ProposeAsync"/>, but returns a rejected or unknown outcome.</summary>
    public ValueTask<StateMachineResult> TryProposeAsync(
        ReadOnlyMemory<byte> command, RequestId request = default, CancellationToken cancellationToken = default)
    {
        SizeLimits.CheckCommand(command);
        try
        {
            (_machine as IValidatingStateMachine)?.ValidateCommand(command.Span);
        }
        catch (Exception error) when (error is not ArgumentException)
        {
            throw new ArgumentException(
                $"State machine '{Name}' refused the command: {error.Message}", nameof(command), error);
        }

        return ProposeValidatedAsync(command, request, cancellationToken);
    }

    internal ValueTask<StateMachineResult> ProposeValidatedAsync(
        ReadOnlyMemory<byte> command, RequestId request, CancellationToken cancellationToken)
    {
        byte[] payload = GroupSessions.EnvelopeOf(request).ToPayload(command.Span);
        return Requests.Run(
            "propose", RequestTags.Of(_acknowledgement),
            (_group, payload, request.Stamp, _acknowledgement, token: cancellationToken),
            static call => call._group.WriteAsync(
                call.payload, call.Stamp, call._acknowledgement, ResultOf, call.token),
            static result => RequestTags.Of(result.Outcome));
    }

    /// <summary>Reads the machine's state between two commands.</summary>
    /// <typeparam name="TResult">The result. It must not refer to state that later commands change.</typeparam>
    /// <param name="query">Must not change the state. Keep it short, because it delays the group's commands.</param>
    /// <param name="consistency">How fresh the state must be; linearizable by default.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>What the query returned.</returns>
    /// <exception cref="QuorumUnavailableException">The level can't be met now. Safe to retry.</exception>
    public ValueTask<TResult> QueryAsync<TResult>(
        Func<TMachine, TResult> query, ReadConsistency consistency = default,
            CancellationToken cancellationToken = default) => Requests.Run(
            "query", RequestTags.Of(consistency.Level), (machine: this, query, consistency, cancellationToken),
            static call => call.machine.RunQueryAsync(call.query, call.consistency, call.cancellationToken));

    /// <inheritdoc cref="IReplicatedLog.OpenSessionAsync"/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        OpenSessionAsync(new StoreRequest.OpenSession(timeout), cancellationToken);

    /// <inheritdoc cref="IReplicatedLog.CloseSessionAsync"/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(session);
        return CloseSessionAsync(new StoreRequest.CloseSession(session), cancellationToken);
    }

    internal ValueTask<ClientSession> OpenSessionAsync(StoreRequest.OpenSession request, CancellationToken token) =>
        GroupSessions.OpenAsync(_group, request.Timeout ?? _sessionTimeout, request.BoundId, request.Stamp, token);

    internal ValueTask<bool> CloseSessionAsync(StoreRequest.CloseSession request, CancellationToken token) =>
        GroupSessions.CloseAsync(_group, request.Session, request.Stamp, token);

    private async ValueTask<TResult> RunQueryAsync<TResult>(
        Func<TMachine, TResult> query, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(query);
        cancellationToken.ThrowIfCancellationRequested();
        _group.ThrowIfUnreadable();
        if (consistency.NeedsQuorumOutsideStore())
        {
            await _group.ReadIndexAsync(consistency.Level == ReadLevel.LeaseLinearizable, cancellationToken)
                .ConfigureAwait(false);
        }

        return await _group.QueryAsync(() => query(_machine), cancellationToken).ConfigureAwait(false);
    }

    private static StateMachineResult ResultOf(in ProposalCompletion completion)
    {
        if (completion.Outcome != WriteOutcome.Committed)
        {
            return Undone(completion);
        }

        CommandResult result = CommandResult.Read(completion);
        if (!result.IsApplied)
        {
            return Undone(completion) with { Outcome = WriteOutcome.Rejected, Reason = result.Reason };
        }

        return new StateMachineResult
        {
            Outcome = WriteOutcome.Committed,
            Leader = completion.Leader,
            Id = result.Id,
            Timestamp = result.Timestamp,
            DataCopies = completion.DataCopies,
            Result = result.Body,
        };
    }

    private static StateMachineResult Undone(in ProposalCompletion completion) => new()
    {
        Outcome = completion.Outcome,
        Reason = completion.Reason,
        Leader = completion.Leader,
        Id = completion.Id,
    };
}
