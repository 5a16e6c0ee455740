using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Excerpt = Replication.Primitives.Excerpt;

namespace Replication.Grpc.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Puts a <see cref="ReplicationError"/> into the status of a call, and gets it out again.</summary>
internal static class ErrorDetails
{
    private const string Trailer = "grpc-status-details-bin";

    /// <summary>Makes the exception that ends a call with an error.</summary>
    public static RpcException ToException(ReplicationError error, string message, Exception? inner = null)
    {
        StatusCode code = CodeOf(error);
        message = Excerpt.OfMessage(message);
        return new RpcException(new Status(code, message, inner), Pack(error, code, message));
    }

    /// <summary>Says that a server lacks a service by design, so that a client does not advise an upgrade.</summary>
    public static CallException ToUnimplemented(string message) => ToException(new CallFailure
    {
        Code = (int)StatusCode.Unimplemented,
        Message = message,
        Error = new() { Reason = RejectReason.InvalidArgument, Outcome = WriteOutcome.Rejected },
    });

    /// <summary>Finds the error in how a call ended; null if it carries none.</summary>
    public static ReplicationError? Find(RpcException exception)
    {
        if (exception.Trailers.GetValueBytes(Trailer) is not { } bytes)
        {
            return null;
        }

        try
        {
            foreach (Any detail in Rpc.Status.Parser.ParseFrom(bytes).Details)
            {
                if (detail.TryUnpack(out ReplicationError error))
                {
                    return error;
                }
            }
        }
        catch (InvalidProtocolBufferException)
        {
            // Details that nobody can read are none.
        }

        return null;
    }

    /// <summary>Says how a call ended where there are no trailers: as a message.</summary>
    public static CallFailure ToFailure(RpcException exception) => new()
    {
        Code = (int)exception.StatusCode,
        Message = Excerpt.OfMessage(exception.Status.Detail),
        Error = Find(exception),
    };

    /// <summary>Makes the exception of a call that ended with such a message.</summary>
    public static CallException ToException(CallFailure failure) =>
        new(new Status((StatusCode)failure.Code, failure.Message),
            failure.Error is null ? null : Pack(failure.Error, (StatusCode)failure.Code, failure.Message))
        {
            IsFromServer = true,
        };

    private static Metadata Pack(ReplicationError error, StatusCode code, string message)
    {
        // The name comes from the request. A valid one stays whole.
        error.Group = Excerpt.OfMessage(error.Group);
        Rpc.Status details = new() { Code = (int)code, Message = message };
        details.Details.Add(Any.Pack(error));
        return new Metadata { { Trailer, details.ToByteArray() } };
    }

    private static StatusCode CodeOf(ReplicationError error) => error.Outcome == WriteOutcome.Indeterminate
        ? StatusCode.Unknown
        : error.Reason switch
        {
            RejectReason.NotLeader when error.Leader is not null => StatusCode.FailedPrecondition,
            RejectReason.NotLeader or RejectReason.NoQuorum or RejectReason.TransferInProgress
                or RejectReason.Stopping or RejectReason.NodeFailed or RejectReason.Starting => StatusCode.Unavailable,
            RejectReason.Overloaded or RejectReason.DiskFull or RejectReason.LogFull or RejectReason.SessionsFull
                or RejectReason.MemoryFull => StatusCode.ResourceExhausted,
            RejectReason.SessionExpired or RejectReason.MajorityNotActive or RejectReason.CopyRuleUnmet
                or RejectReason.WitnessCantTurn or RejectReason.NotPrimary
                or RejectReason.StampRefused => StatusCode.FailedPrecondition,
            RejectReason.SequenceReused or RejectReason.InvalidArgument => StatusCode.InvalidArgument,
            RejectReason.SequenceOutOfWindow or RejectReason.LogTrimmed => StatusCode.OutOfRange,
            RejectReason.UnknownGroup => StatusCode.NotFound,
            RejectReason.AccessDenied => StatusCode.PermissionDenied,
            RejectReason.Unauthenticated or RejectReason.CredentialsExpired => StatusCode.Unauthenticated,
            RejectReason.SourceUnavailable => StatusCode.Unavailable,
            RejectReason.StoreError => CodeOf(error.StoreError),
            _ => StatusCode.Internal,
        };

    private static StatusCode CodeOf(StoreErrorCode error) => error switch
    {
        StoreErrorCode.Compacted or StoreErrorCode.FutureRevision or StoreErrorCode.FutureTimestamp =>
            StatusCode.OutOfRange,
        StoreErrorCode.SessionNotReady or StoreErrorCode.TooStale or StoreErrorCode.IndexNotReady =>
            StatusCode.Unavailable,
        StoreErrorCode.TokenForeign or StoreErrorCode.IndexValueTooLarge => StatusCode.InvalidArgument,
        StoreErrorCode.LeaseNotFound or StoreErrorCode.IndexNotFound => StatusCode.NotFound,
        StoreErrorCode.UniqueViolation => StatusCode.AlreadyExists,
        StoreErrorCode.TransactionTooLarge or StoreErrorCode.TooManyLeases or StoreErrorCode.TooManyWatchers
            or StoreErrorCode.TooManyHolds or StoreErrorCode.TooManyConsumers or StoreErrorCode.TooManyIndexes =>
            StatusCode.ResourceExhausted,
        _ => StatusCode.FailedPrecondition,
    };
}
