using Aspire.Hosting.ApplicationModel;
using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Net.Client;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Replication.Aspire.Hosting;

/// <summary>Asks a node whether it is ready. Unlike an HTTP probe, this needs no route in a service.</summary>
internal sealed class NodeHealthCheck(IResourceWithEndpoints node) : IHealthCheck
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        Uri address = NodeSettings.AllocatedAddressOf(node);
        using SocketsHttpHandler handler = new() { UseProxy = false };
        using GrpcChannel channel = GrpcChannel.ForAddress(
            address, new() { HttpHandler = handler, ThrowOperationCanceledOnCancellation = true });
        try
        {
            HealthCheckResponse response = await new Health.HealthClient(channel)
                .CheckAsync(new() { Service = "readiness" }, cancellationToken: cancellationToken)
                .ConfigureAwait(false);
            return response.Status == HealthCheckResponse.Types.ServingStatus.Serving
                ? HealthCheckResult.Healthy()
                : HealthCheckResult.Unhealthy("The node cannot serve current data. Its log says why.");
        }
        catch (RpcException e)
        {
            return HealthCheckResult.Unhealthy($"No node serves at {address.Authority}. {e.Status.Detail}");
        }
    }
}
