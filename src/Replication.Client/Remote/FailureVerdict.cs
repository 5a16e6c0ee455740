using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>What a failed attempt allows.</summary>
/// <param name="MayHaveEntered">Whether the write may stand in a log.</param>
/// <param name="MayRetry">Whether another attempt is safe and has a chance.</param>
/// <param name="IsUnreachable">Whether the node should be left alone for a moment.</param>
internal readonly record struct FailureVerdict(bool MayHaveEntered, bool MayRetry, bool IsUnreachable)
{
    /// <summary>Judges a failure. The one place that decides what is safe.</summary>
    public static FailureVerdict Of(CallException failure, ReplicationError? error, CallKind kind)
    {
        if (error is { Outcome: WriteOutcome.Indeterminate })
        {
            return new FailureVerdict(true, kind != CallKind.Write, false);
        }

        if (error is { Reason: RejectReason.StoreError })
        {
            bool dependsOnNode = error.StoreError
                is StoreErrorCode.SessionNotReady or StoreErrorCode.TooStale or StoreErrorCode.TooManyWatchers;
            return new FailureVerdict(false, dependsOnNode, false);
        }

        if (error is not null)
        {
            // Without a leader to name, the node is cut off or at its connection limit.
            return new FailureVerdict(false, IsPassing(error.Reason), error
                is { Reason: RejectReason.NodeFailed or RejectReason.Stopping }
                or { Reason: RejectReason.Overloaded or RejectReason.NoQuorum, Leader: null });
        }

        if (failure.IsFromServer && IsRefusedUnseen(failure.StatusCode))
        {
            return new FailureVerdict(false, false, false);
        }

        if (failure.WasNeverSent)
        {
            return new FailureVerdict(false, true, true);
        }

        // Nobody said what became of it.
        return new FailureVerdict(kind is not (CallKind.Read or CallKind.LocalRead), kind != CallKind.Write, true);
    }

    /// <summary>Codes that the service gives, without details of ours, only before a handler runs.</summary>
    private static bool IsRefusedUnseen(StatusCode code) => code is
        StatusCode.Unimplemented or StatusCode.Unauthenticated or StatusCode.PermissionDenied
        or StatusCode.ResourceExhausted;

    private static bool IsPassing(RejectReason reason) => reason is
        RejectReason.NotLeader or RejectReason.NoQuorum or RejectReason.Overloaded or RejectReason.TransferInProgress
        or RejectReason.Stopping or RejectReason.Starting or RejectReason.NodeFailed or RejectReason.UnknownGroup
        or RejectReason.CredentialsExpired;
}
