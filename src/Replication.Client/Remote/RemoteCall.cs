using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Chooses the kind of a call from its arguments.</summary>
internal static class CallKinds
{
    public static CallKind Of(Replication.ReadConsistency consistency) =>
        consistency.Level is Replication.ReadLevel.Linearizable or Replication.ReadLevel.LeaseLinearizable
            ? CallKind.Read
            : CallKind.LocalRead;

    public static CallKind Of(RequestId request) => request.IsNone ? CallKind.Write : CallKind.RepeatableWrite;
}

/// <summary>How a call with its retries ended: a response, or why not.</summary>
internal readonly record struct RemoteResult<TResponse>
    where TResponse : class
{
    /// <summary>Gets the response; null if the call failed.</summary>
    public TResponse? Response { get; init; }

    /// <summary>Gets what to add to the revision of a put, whose response a <see cref="WriteRun"/> shares.</summary>
    public int RevisionOffset { get; init; }

    /// <summary>Gets the node that sent the response, or a failure that allows no retry.</summary>
    public Endpoint? Endpoint { get; init; }

    /// <summary>
    /// Gets how the last attempt ended; null if the caller cancelled or the time was up before one ended.
    /// </summary>
    public CallException? Failure { get; init; }

    /// <summary>Gets the last failure and its address, for messages.</summary>
    public string? FailureText => Failure is null ? null
        : Failure.Message.TrimEnd('.') + (Failure.Address is { } address ? $" (at {address.Authority})" : "")
            + (Failure.StatusCode == StatusCode.Unimplemented && Error is null
                ? ". The server may run an older release" : "");

    /// <summary>Gets what the cluster said about the last failure; null if it said nothing.</summary>
    public ReplicationError? Error { get; init; }

    /// <summary>Gets why a gateway lacks the service; null after any other failure.</summary>
    public string? LackReason =>
        Error is not null && Failure is { StatusCode: StatusCode.Unimplemented } ? Failure.Status.Detail : null;

    /// <summary>Gets whether some attempt, not only the last, may have entered a log.</summary>
    public bool MayHaveEntered { get; init; }

    /// <summary>Gets whether the caller's token ended the call.</summary>
    public bool IsCancelled { get; init; }

    /// <summary>Records that the client itself had no capacity for the last attempt. If the attempts before it used up
    /// the time because there was no leader, that remains the cause.</summary>
    public RemoteResult<TResponse> NotSent(string detail) =>
        Error is { Reason: RejectReason.NoQuorum or RejectReason.NotLeader } ? this : this with
        {
            Failure = new(StatusCode.ResourceExhausted, detail) { WasNeverSent = true },
            Error = new() { Reason = RejectReason.Overloaded },
        };
}
