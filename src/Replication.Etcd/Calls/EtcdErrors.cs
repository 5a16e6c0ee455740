using Grpc.Core;
using Replication.Groups.Resources;
using Replication.Primitives;

namespace Replication.Etcd.Calls;

/// <summary>The errors of etcd. Clients compare the whole text, so it must not change.</summary>
internal static class EtcdErrors
{
    public static RpcException Compacted() => Of(StatusCode.OutOfRange, "mvcc: required revision has been compacted");

    public static RpcException FutureRevision() =>
        Of(StatusCode.OutOfRange, "mvcc: required revision is a future revision");

    public static RpcException LeaseNotFound() => Of(StatusCode.NotFound, "requested lease not found");

    public static RpcException LeaseExists() => Of(StatusCode.FailedPrecondition, "lease already exists");

    public static RpcException LeaseTtlTooLarge() => Of(StatusCode.OutOfRange, "too large lease TTL");

    public static RpcException EmptyKey() => Of(StatusCode.InvalidArgument, "key is not provided");

    public static RpcException KeyNotFound() => Of(StatusCode.InvalidArgument, "key not found");

    public static RpcException ValueProvided() => Of(StatusCode.InvalidArgument, "value is provided");

    public static RpcException LeaseProvided() => Of(StatusCode.InvalidArgument, "lease is provided");

    public static RpcException DuplicateKey() => Of(StatusCode.InvalidArgument, "duplicate key given in txn request");

    public static RpcException TooManyOperations() =>
        Of(StatusCode.InvalidArgument, "too many operations in txn request");

    public static RpcException InvalidSortOption() => Of(StatusCode.InvalidArgument, "invalid sort option");

    public static RpcException RequestTooLarge() => Of(StatusCode.InvalidArgument, "request is too large");

    public static RpcException UserEmpty() => Of(StatusCode.InvalidArgument, "user name is empty");

    public static RpcException AuthenticationFailed() =>
        Of(StatusCode.InvalidArgument, "authentication failed, invalid user ID or password");

    public static RpcException AuthenticationOff() =>
        Of(StatusCode.FailedPrecondition, "authentication is not enabled");

    public static RpcException InvalidToken() => Of(StatusCode.Unauthenticated, "invalid auth token");

    /// <summary>Not one of etcd's. Its code makes Go's client resume a stream with its current credentials.</summary>
    public static RpcException Expired(string credential) => Of(StatusCode.Unavailable, $"{credential} has expired");

    public static RpcException PermissionDenied() => Of(StatusCode.PermissionDenied, "permission denied");

    public static RpcException NoSpace() => Of(StatusCode.ResourceExhausted, "mvcc: database space exceeded");

    public static RpcException TooManyRequests() => Of(StatusCode.ResourceExhausted, "too many requests");

    public static RpcException NoLeader() => Of(StatusCode.Unavailable, "no leader");

    public static RpcException Stopped() => Of(StatusCode.Unavailable, "server stopped");

    public static RpcException TimedOut() => Of(StatusCode.Unavailable, "request timed out");

    public static RpcException Unsupported(string text) => Of(StatusCode.Unimplemented, text);

    public static RpcException Of(StatusCode code, string text) =>
        new(new Status(code, "etcdserver: " + Excerpt.OfMessage(text)));

    /// <summary>Translates an exception of the store; null if it is unexpected.</summary>
    public static RpcException? From(Exception error) => error switch
    {
        RpcException known => known,
        RequestMemoryException { CanRetry: true } => TooManyRequests(),
        RequestMemoryException => Of(StatusCode.ResourceExhausted, error.Message),
        AccessDeniedException => PermissionDenied(),
        WriteFailedException { Outcome: WriteOutcome.Indeterminate } => TimedOut(),
        WriteFailedException { Outcome: WriteOutcome.Rejected } write => From(write.Reason, error),
        WriteFailedException => Of(StatusCode.InvalidArgument, error.Message),
        QuorumUnavailableException read => From(read.Reason, error),
        KeyValueStoreException refusal => refusal.Error switch
        {
            StoreError.Compacted => Compacted(),
            StoreError.FutureRevision => FutureRevision(),
            StoreError.LeaseNotFound => LeaseNotFound(),
            StoreError.UniqueViolation => Of(StatusCode.AlreadyExists, error.Message),
            StoreError.TransactionTooLarge or StoreError.IndexValueTooLarge =>
                Of(StatusCode.InvalidArgument, error.Message),
            StoreError.TooManyLeases or StoreError.TooManyWatchers => Of(StatusCode.ResourceExhausted, error.Message),
            _ => Of(StatusCode.Unavailable, error.Message),
        },
        ArgumentException => Of(StatusCode.InvalidArgument, error.Message),
        ObjectDisposedException => Stopped(),
        ReplicationException => Of(StatusCode.Unavailable, error.Message),
        _ => null,
    };

    /// <summary>Tells whether a call had no effect, and may succeed once a leader is elected.</summary>
    public static bool IsElection(Exception error) => error switch
    {
        WriteFailedException { Outcome: WriteOutcome.Rejected } write => IsElection(write.Reason),
        QuorumUnavailableException read => IsElection(read.Reason),
        _ => false,
    };

    // The node that stops may be the leader to which this one forwarded the call.
    private static bool IsElection(RejectReason reason) => reason
        is RejectReason.NotLeader or RejectReason.NoQuorum or RejectReason.TransferInProgress or RejectReason.Stopping;

    private static RpcException From(RejectReason reason, Exception error) => reason switch
    {
        RejectReason.DiskFull or RejectReason.MemoryFull => NoSpace(),
        RejectReason.Overloaded or RejectReason.LogFull => TooManyRequests(),
        RejectReason.Stopping => Stopped(),
        _ => IsElection(reason) ? NoLeader() : Of(StatusCode.Unavailable, error.Message),
    };
}
