using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Replication.Groups.Resources;
using Replication.Grpc.Api;

namespace Replication.Grpc.Budgeting;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>The statuses of calls for which the node has no memory.</summary>
internal static class MemoryRefusals
{
    public static RpcException TooManyCalls() => Overloaded(
        "The node has as many open calls, streams and watches as its memory allows. Retry with backoff, or raise "
        + "the node's memory limit.");

    // A client takes a node whose error has no leader field for unreachable, and leaves it.
    public static RpcException Overloaded(string message) => ErrorDetails.ToException(
        new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.Overloaded, Leader = new() }, message);

    public static RpcException Of(RequestMemoryException refusal) =>
        refusal.CanRetry ? Overloaded(refusal.Message) : TooLarge(refusal.Message);

    public static RpcException TooLarge(string message) => ErrorDetails.ToException(
        new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.InvalidArgument }, message);

    public static RpcException ResultDropped(long bytes) => ErrorDetails.ToException(
        new() { Outcome = WriteOutcome.Indeterminate },
        $"The call was executed, but the node has no memory free for its result ({bytes} bytes). Repeat it only with "
        + "the same request id.");

    /// <summary>Puts a refusal into the words of a call's API. The clients of etcd compare the whole text.</summary>
    public static RpcException For(string path, RpcException refusal)
    {
        if (refusal.StatusCode != StatusCode.ResourceExhausted || !CallTraits.IsEtcd(path))
        {
            return refusal;
        }

        // Go's client resumes a watch stream that is unavailable, but gives up one whose resources are exhausted.
        StatusCode code = CallTraits.IsEtcdWatch(path) ? StatusCode.Unavailable : StatusCode.ResourceExhausted;
        return new(new Status(code, "etcdserver: too many requests"));
    }

    /// <summary>Refuses a call before it has a handler.</summary>
    public static Task WriteAsync(HttpResponse response, RpcException refusal, bool isGrpc)
    {
        (int code, string text) = ((int)refusal.StatusCode, refusal.Status.Detail);
        if (!isGrpc)
        {
            (response.StatusCode, response.ContentType) = (StatusCodes.Status429TooManyRequests, "application/json");
            return response.WriteAsync($$"""{"error":"{{text}}","code":{{code}},"message":"{{text}}"}""");
        }

        response.ContentType = "application/grpc";
        response.Headers.GrpcStatus = $"{code}";
        response.Headers.GrpcMessage = text;
        foreach (Metadata.Entry trailer in refusal.Trailers)
        {
            response.Headers[trailer.Key] = Convert.ToBase64String(trailer.ValueBytes);
        }

        return Task.CompletedTask;
    }
}
