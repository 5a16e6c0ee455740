using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Linking;

/// <summary>Helps with the generated stubs of LinkAdmin and StandbyAdmin.</summary>
internal static class AdminCalls
{
    public static ClusterEndpoints EndpointsOf(Site site) =>
        new() { Endpoints = { site.Address.ToString() }, ClusterId = $"{site.Id}" };

    public static async Task FailsAsync<T>(StatusCode status, LinkErrorCode code, AsyncUnaryCall<T> call)
    {
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.Equal((status, code), (error.StatusCode, ErrorDetails.Find(error)!.LinkError));
    }

    public static Task<T> RetryAsync<T>(Func<AsyncUnaryCall<T>> call) => Wait.RetryAsync(
        () => call().ResponseAsync, error => error is RpcException { StatusCode: StatusCode.Unavailable });
}
