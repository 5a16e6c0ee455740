using System.Buffers;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.StateMachines;
using ServedMachine = Replication.Hosting.ReplicatedStateMachine<Replication.IRemotelyAccessible>;

namespace Replication.Grpc.Api;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.StateMachine</c> for the machines that have opted in.</summary>
internal sealed class StateMachineService(GroupCalls calls, ILogger logger) : StateMachine.StateMachineBase
{
    private const int MaxQueryResultBytes = 3 << 20;

    public override async Task<ProposeResponse> Propose(ProposeRequest request, ServerCallContext context)
    {
        string group = request.Group;
        ServedMachine served = Find(group, WriteOutcome.Rejected);
        if (request.Request is { IsStamp: true })
        {
            calls.Refuse(group, "A state machine takes no stamps. Use the request ids of a session.");
        }

        if (calls.ValidateWrite(group, request.Request, request.Acknowledgement, CheckCommand) is { } rule)
        {
            served = served.WithAcknowledgement(rule);
        }

        StateMachineResult result = await calls.RunAsync(
            group, WriteOutcome.Rejected,
            () => served.ProposeValidatedAsync(
                request.Command.Memory, context.RequestOf(request.Request), context.ShortWorkToken()))
            .ConfigureAwait(false);
        return new ProposeResponse
        {
            Header = calls.ConfirmWrite(group, result.Outcome, result.Reason, result.Id, result.Leader),
            Result = ApiConversions.Wrap(result.Result),
            Timestamp = result.Timestamp.Value,
            DataCopies = result.DataCopies,
        };

        void CheckCommand()
        {
            SizeLimits.CheckCommand(request.Command.Memory);
            RunUserCode(group, () => served.Machine.ValidateCommand(request.Command.Span));
            if (served.Machine is IValidatingStateMachine validating)
            {
                // A machine may implement the two checks separately.
                RunUserCode(group, () => validating.ValidateCommand(request.Command.Span));
            }
        }
    }

    public override Task<QueryResponse> Query(QueryRequest request, ServerCallContext context)
    {
        ServedMachine served = Find(request.Group);
        ReadConsistency consistency = calls.ConsistencyOf(request.Level, request.Group);
        return calls.RunAsync(
            request.Group, WriteOutcome.Unspecified,
            () => served.QueryAsync(machine => Answer(machine, request), consistency, context.WorkToken()));
    }

    public override Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context)
    {
        ServedMachine served = Find(request.Group, WriteOutcome.Rejected);
        var open = context.Opener(request.Group, served.OpenSessionAsync);
        return calls.OpenSessionAsync(request, open, context.WorkToken());
    }

    public override Task<CloseSessionResponse> CloseSession(CloseSessionRequest request, ServerCallContext context) =>
        calls.CloseSessionAsync(request, context.Closer(Find(request.Group).CloseSessionAsync), context.WorkToken());

    private ServedMachine Find(string group, WriteOutcome outcome = WriteOutcome.Unspecified) =>
        calls.Find(group, $"{nameof(IRemotelyAccessible)} state machine", outcome, host => host.FindMachine(group));

    private QueryResponse Answer(IRemotelyAccessible machine, QueryRequest request)
    {
        ArrayBufferWriter<byte> result = new();
        calls.Validate(request.Group, WriteOutcome.Unspecified, () =>
        {
            RunUserCode(request.Group, () => machine.Query(request.Query.Span, result));
            if (result.WrittenCount > MaxQueryResultBytes)
            {
                throw new ArgumentException(
                    $"The result has {result.WrittenCount} bytes; the limit is {MaxQueryResultBytes}. Query less.");
            }
        });
        return new QueryResponse { Result = ApiConversions.Wrap(result.WrittenMemory) };
    }

    // Parsers throw many types for bad input. Another replica would fail alike, so the client must not retry.
    private void RunUserCode(string group, Action code)
    {
        try
        {
            code();
        }
        catch (Exception e) when (e is not ArgumentException)
        {
            logger.StateMachineInputFailed(group, e);
            throw new ArgumentException(
                $"State machine '{group}' threw {e.GetType().Name} for this input. See the node's log.", e);
        }
    }
}
