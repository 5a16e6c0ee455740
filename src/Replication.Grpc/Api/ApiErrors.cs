using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Says in statuses why a node can't serve a call.</summary>
internal sealed class ApiErrors(NodeId self, NodeAddresses addresses)
{
    /// <summary>Gets or sets what the node is doing while it has no host.</summary>
    public string StartPhase { get; set; } = "starting";

    /// <summary>Turns what a host throws into a status; null for what is none of its own.</summary>
    /// <remarks>An <see cref="ArgumentException"/> may come from a bug, even after a write was executed. Only
    /// <see cref="Validate"/> blames the caller.</remarks>
    public RpcException? Explain(Exception error, string group, WriteOutcome outcome) => error switch
    {
        RpcException => null,
        AccessDeniedException e => Denials.ToStatus(e),
        QuorumUnavailableException e => Refusal(group, (RejectReason)e.Reason, outcome, e.Leader, e),
        SessionRefusedException { Reason: Replication.RejectReason.None } e =>
            Of(group, RejectReason.None, WriteOutcome.Indeterminate, e.Message, e.Leader, e),
        SessionRefusedException e => Refusal(group, (RejectReason)e.Reason, outcome, e.Leader, e),
        Replication.KeyValueStoreException e => ErrorDetails.ToException(
            new ReplicationError
            {
                Group = group,
                NodeId = self.Value,
                Reason = RejectReason.StoreError,
                Outcome = outcome,
                StoreError = (StoreErrorCode)e.Error,
                AvailableRevision = e.AvailableRevision,
                StalenessKnown = e.Staleness.HasValue,
                StalenessMs = e.Staleness?.TotalMilliseconds ?? 0,
                IndexName = e.IndexName ?? "",
            },
            e.Message),
        NotPrimaryException e => ErrorDetails.ToException(
            new ReplicationError
            {
                Group = group,
                NodeId = self.Value,
                Reason = RejectReason.NotPrimary,
                Outcome = outcome,
                PrimaryEndpoints = { e.Primary.Select(endpoint => endpoint.OriginalString) },
            },
            e.Message),
        ClusterException e => ErrorDetails.ToException(new CallFailure
        {
            Code = (int)StatusCode.FailedPrecondition,
            Message = e.Message,
            Error = new() { Group = group, NodeId = self.Value, ClusterError = (ClusterErrorCode)e.Error },
        }),
        WriteFailedException e => Refusal(group, (RejectReason)e.Reason, (WriteOutcome)e.Outcome, default, e),
        LogTrimmedException { FirstPosition: long first } => ErrorDetails.ToException(
            new() { Group = group, NodeId = self.Value, Reason = RejectReason.LogTrimmed, FirstPosition = first },
            error.Message),
        GroupRemovedException { IsMoved: true } => ErrorDetails.ToException(
            new ReplicationError
            {
                Group = group,
                NodeId = self.Value,
                Reason = RejectReason.NotLeader,
                Outcome = outcome,
                Moved = true,
            },
            error.Message),
        PartitionedNameException => Of(group, RejectReason.InvalidArgument, outcome, error.Message),
        GroupRemovedException or GroupNotFoundException => Of(group, RejectReason.UnknownGroup, outcome, error.Message),
        StorageFailedException or StorageCorruptedException =>
            Of(group, RejectReason.NodeFailed, outcome, error.Message),
        ObjectDisposedException => Of(group, RejectReason.Stopping, outcome, $"Node {self} is stopping."),
        _ => null,
    };

    /// <summary>Runs code that validates or converts a request and has no other effect.</summary>
    /// <exception cref="RpcException">INVALID_ARGUMENT: the code threw an <see cref="ArgumentException"/>.</exception>
    public T Validate<T>(string group, WriteOutcome outcome, Func<T> validate)
    {
        try
        {
            return validate();
        }
        catch (ArgumentException e)
        {
            throw Of(group, RejectReason.InvalidArgument, outcome, e.Message);
        }
    }

    /// <summary>Makes the error of a node that has no host yet.</summary>
    public RpcException Starting(string group, WriteOutcome outcome) =>
        Of(group, RejectReason.Starting, outcome, $"{(self.IsNone ? "The node" : $"Node {self}")} is {StartPhase}.");

    /// <summary>Makes an error.</summary>
    public RpcException Of(
        string group, RejectReason reason, WriteOutcome outcome, string message, NodeId leader = default,
        Exception? inner = null) =>
        ErrorDetails.ToException(
            new ReplicationError
            {
                Group = group,
                NodeId = self.Value,
                Reason = reason,
                Outcome = outcome,
                Leader = addresses.Find(leader),
            },
            message,
            inner);

    private RpcException Refusal(
        string group, RejectReason reason, WriteOutcome outcome, NodeId leader, Exception error) =>
        Of(group, reason, outcome, RejectionAdvice.AppendTo(error.Message, reason), leader, error);
}
