using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Classifies a failed gRPC attempt for <see cref="RetryState"/>.</summary>
/// <param name="Failure">How it failed.</param>
/// <param name="IsUnreachable">Whether the node should be left alone for a moment.</param>
internal readonly record struct FailureVerdict(AttemptFailure Failure, bool IsUnreachable = false)
{
    /// <summary>Gets whether another attempt may succeed. That does not make it safe for a write.</summary>
    public bool IsTemporary => Failure is AttemptFailure.Transient or AttemptFailure.Unknown;

    public static FailureVerdict Of(CallException failure, ReplicationError? error) => error switch
    {
        { Outcome: WriteOutcome.Indeterminate, Reason: RejectReason.CopyRuleUnmet } => new(AttemptFailure.Undecidable),
        { Outcome: WriteOutcome.Indeterminate } => new(AttemptFailure.Unknown),

        // Without a leader to name, the node is cut off or at its connection limit.
        { Reason: RejectReason.NodeFailed or RejectReason.Stopping }
            or { Reason: RejectReason.Overloaded or RejectReason.NoQuorum, Leader: null } =>
            new(AttemptFailure.Transient, IsUnreachable: true),
        not null => new(DependsOnNodeOrTime(error) ? AttemptFailure.Transient : AttemptFailure.Permanent),
        _ when failure.IsFromServer && IsRefusedUnseen(failure.StatusCode) => new(AttemptFailure.Permanent),
        _ => new(failure.WasNeverSent ? AttemptFailure.Transient : AttemptFailure.Unknown, IsUnreachable: true),
    };

    /// <summary>Codes that the service gives, without details of ours, only before a handler runs.</summary>
    private static bool IsRefusedUnseen(StatusCode code) => code is
        StatusCode.Unimplemented or StatusCode.Unauthenticated or StatusCode.PermissionDenied
        or StatusCode.ResourceExhausted;

    private static bool DependsOnNodeOrTime(ReplicationError error) => error.Reason == RejectReason.StoreError
        ? error.StoreError
            is StoreErrorCode.SessionNotReady or StoreErrorCode.TooStale or StoreErrorCode.TooManyWatchers
        : error.Reason is RejectReason.NotLeader or RejectReason.NoQuorum or RejectReason.Overloaded
            or RejectReason.TransferInProgress or RejectReason.Starting or RejectReason.UnknownGroup
            or RejectReason.CredentialsExpired;
}
