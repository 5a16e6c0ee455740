using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Replication.Grpc;
using Replication.Grpc.Dashboard;

namespace Replication;

/// <summary>Adds the read-only dashboard to a web application.</summary>
public static class ReplicationDashboardExtensions
{
    private const string Closed = "The dashboard is closed. To open it, call RequireAuthorization() or "
        + "AllowAnonymous() on the result of MapReplicationDashboard, or give the node an access policy.";

    /// <summary>Serves the dashboard of the node that <c>AddReplicationNode</c> added.</summary>
    /// <remarks>If the node has an access policy, viewers need a token or certificate that it accepts, and see only
    /// the groups in which they have a right. Otherwise the endpoints respond with 403 until the application calls
    /// <c>RequireAuthorization</c> or <c>AllowAnonymous</c> on the result. In the Development environment they are
    /// open, unless the node requires client certificates. The dashboard shows the names, addresses and state of
    /// groups and nodes, but never keys or values.</remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="prefix">The path of the page. Its files and data are below <c>PREFIX/dashboard/</c>.</param>
    /// <returns>A builder for conventions, such as <c>RequireAuthorization</c>, on all of its endpoints.</returns>
    /// <exception cref="InvalidOperationException">The application has no node.</exception>
    public static IEndpointConventionBuilder MapReplicationDashboard(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string prefix = "/replication")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(prefix);
        ReplicationNode node = endpoints.ServiceProvider.GetService<ReplicationNode>()
            ?? throw new InvalidOperationException(
                "MapReplicationDashboard needs a node. Call AddReplicationNode first. For a remote cluster, open the "
                + "dashboard of one of its nodes.");
        node.EnableDashboard();
        IServiceProvider services = endpoints.ServiceProvider;
        return DashboardEndpoints.Map(
            endpoints, prefix, node.OpenDashboard, http => IsOpen(services, http) ? null : Closed);
    }

    // ASP.NET Core does not run an endpoint with authorization metadata unless its middleware has admitted the caller.
    private static bool IsOpen(IServiceProvider services, HttpContext http)
    {
        GrpcTransportOptions network = services.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value.Transport;
        return network.Access.HasPolicy
            || http.GetEndpoint()?.Metadata.Any(item => item is IAuthorizeData or IAllowAnonymous) == true
            || (network.RequireClientCertificate != true
                && services.GetService<IHostEnvironment>()?.IsDevelopment() == true);
    }
}
