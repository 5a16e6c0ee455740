using Grpc.Health.V1;

namespace Replication.Grpc.Calls;

/// <summary>The unary methods of the Health stub, as values that the retry loop can call on any channel.</summary>
internal static class HealthMethods
{
    /// <summary>The service name that asks whether a node is ready.</summary>
    public const string Readiness = "readiness";

    public static readonly UnaryMethod<HealthCheckRequest, HealthCheckResponse> Check =
        static (channel, request, options) => channel.Health.CheckAsync(request, options);

    public static bool HasRoute(string route) => route.StartsWith("/grpc.health.v1.Health/", StringComparison.Ordinal);
}
