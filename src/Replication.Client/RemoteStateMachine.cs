using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Hosting;

namespace Replication;

/// <summary>A state machine that implements <c>IRemotelyAccessible</c>, reached over gRPC.</summary>
/// <remarks>Thread-safe. Calls fail over and are retried like those of <see cref="RemoteKeyValueStore"/>.</remarks>
public sealed class RemoteStateMachine
{
    private readonly RemoteCaller _caller;
    private readonly Grpc.Api.V1.CopyRule? _acknowledgement;

    internal RemoteStateMachine(string name, RemoteCaller caller, Grpc.Api.V1.CopyRule? acknowledgement = null) =>
        (Name, _caller, _acknowledgement) = (name, caller, acknowledgement);

    /// <summary>Gets the name of the group.</summary>
    public string Name { get; }

    /// <summary>Gets a view whose writes are acknowledged only when their copies also satisfy a rule.</summary>
    public RemoteStateMachine WithAcknowledgement(CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        return new(Name, _caller, rule.ToApi());
    }

    /// <summary>Proposes a command and waits until it is executed.</summary>
    /// <param name="command">At most 2 MiB; copied before the call returns.</param>
    /// <param name="request">Makes retries exactly-once; see <see cref="OpenSessionAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait; the outcome is then Indeterminate.</param>
    /// <returns>The machine's result. The outcome is Indeterminate if it does not fit into a message of 33 MiB.
    /// </returns>
    /// <exception cref="ArgumentException">The command was refused.</exception>
    /// <exception cref="GroupNotFoundException">No such machine is accessible.</exception>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<StateMachineResult> ProposeAsync(
        ReadOnlyMemory<byte> command, RequestId request = default, CancellationToken cancellationToken = default) =>
        TryProposeAsync(command, request, cancellationToken).OrThrow();

    /// <summary>Like <see cref="ProposeAsync"/>, but returns a rejected or unknown outcome.</summary>
    public async ValueTask<StateMachineResult> TryProposeAsync(
        ReadOnlyMemory<byte> command, RequestId request = default, CancellationToken cancellationToken = default)
    {
        SizeLimits.CheckCommand(command);
        ProposeRequest message = new()
        {
            Group = Name,
            Command = ApiConversions.Copy(command),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement,
        };
        RemoteResult<ProposeResponse> result = await _caller
            .CallAsync(StateMachineMethods.Propose, message, CallKinds.Of(request), cancellationToken)
            .ConfigureAwait(false);
        if (result.Response is not { } response)
        {
            KeyValueWriteResult failed = RemoteOutcomes.OfFailedWrite(result, Name, cancellationToken);
            return new()
            {
                Outcome = failed.Outcome,
                Reason = failed.Reason,
                Detail = failed.Detail,
                Leader = failed.Leader,
                Id = failed.Id,
            };
        }

        return new()
        {
            Outcome = Replication.WriteOutcome.Committed,
            Leader = RemoteOutcomes.LeaderOf(response.Header),
            Id = response.Header.Applied.ToLogId(),
            DataCopies = response.DataCopies,
            Timestamp = new(response.Timestamp),
            Result = response.Result.Memory,
        };
    }

    /// <summary>Runs <c>IRemotelyAccessible.Query</c> on a node, and returns its result.</summary>
    /// <param name="query">The query; copied before the call returns.</param>
    /// <param name="consistency">How fresh the state must be; linearizable by default.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="ArgumentException">The query was refused.</exception>
    /// <exception cref="GroupNotFoundException">No such machine is accessible.</exception>
    /// <exception cref="QuorumUnavailableException">The level cannot be met now. Safe to retry.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> QueryAsync(
        ReadOnlyMemory<byte> query, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default)
    {
        QueryRequest message = new()
        {
            Group = Name,
            Query = ApiConversions.Copy(query),
            Level = ReadConversions.BasicLevelOf(consistency),
        };
        RemoteResult<QueryResponse> result = await _caller
            .CallAsync(StateMachineMethods.Query, message, CallKinds.Of(consistency), cancellationToken)
            .ConfigureAwait(false);
        return result.Response?.Result.Memory ?? throw RemoteOutcomes.OfFailedRead(result, Name, cancellationToken);
    }

    /// <inheritdoc cref="IReplicatedLog.OpenSessionAsync"/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _caller.OpenSessionAsync(StateMachineMethods.OpenSession, Name, timeout, cancellationToken);

    /// <inheritdoc cref="IReplicatedLog.CloseSessionAsync"/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default) =>
        _caller.CloseSessionAsync(StateMachineMethods.CloseSession, Name, session, cancellationToken);
}
