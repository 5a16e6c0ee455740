using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Authorization;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Converts denials to statuses and back. A denied call has not been executed.</summary>
internal static class Denials
{
    // A message may quote the request, and a status must fit in the response headers.
    private const int MaxMessageChars = 500;

    public static RpcException ToStatus(AccessDeniedException denial) =>
        ToStatus(denial.IsUnauthenticated ? RejectReason.Unauthenticated : RejectReason.AccessDenied, denial.Message);

    public static RpcException ToStatus(RejectReason reason, string message) => ErrorDetails.ToException(
        new ReplicationError { Reason = reason, Outcome = WriteOutcome.Rejected },
        message.Length <= MaxMessageChars ? message : string.Concat(message.EnumerateRunes().Take(MaxMessageChars)));

    public static bool IsDenial(ReplicationError? error) =>
        error?.Reason is RejectReason.AccessDenied or RejectReason.Unauthenticated or RejectReason.CredentialsExpired;

    /// <summary>Gets the exception for a failed call; null if it was not denied.</summary>
    public static AccessDeniedException? Find(RpcException failure) =>
        Find(ErrorDetails.Find(failure), failure.Status.Detail);

    public static AccessDeniedException? Find(ReplicationError? error, string? message) => IsDenial(error)
        ? new(message ?? "") { IsUnauthenticated = error!.Reason != RejectReason.AccessDenied }
        : null;
}
