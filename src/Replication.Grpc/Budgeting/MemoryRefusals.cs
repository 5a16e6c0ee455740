using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Replication.Groups.Resources;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Budgeting;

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

    /// <summary>Refuses a call before it has a handler.</summary>
    public static Task WriteAsync(HttpResponse response, bool isGrpc)
    {
        RpcException refusal = TooManyCalls();
        if (!isGrpc)
        {
            (response.StatusCode, response.ContentType) = (StatusCodes.Status429TooManyRequests, "application/json");
            return response.WriteAsync(
                $$"""{"code":{{(int)refusal.StatusCode}},"message":"{{refusal.Status.Detail}}"}""");
        }

        response.ContentType = "application/grpc";
        response.Headers.GrpcStatus = $"{(int)refusal.StatusCode}";
        response.Headers.GrpcMessage = refusal.Status.Detail;
        response.Headers[refusal.Trailers[0].Key] = Convert.ToBase64String(refusal.Trailers[0].ValueBytes);
        return Task.CompletedTask;
    }
}
