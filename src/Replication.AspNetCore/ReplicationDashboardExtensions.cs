using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Replication.Grpc.Dashboard;

namespace Replication;

/// <summary>Adds the read-only dashboard to a web application.</summary>
public static class ReplicationDashboardExtensions
{
    /// <summary>Serves the dashboard of the node that <c>AddReplicationNode</c> added.</summary>
    /// <remarks>If the node has an access policy, viewers need a token or certificate that it accepts, and see only
    /// the groups in which they have a right. Otherwise everybody who reaches the endpoints sees the names, addresses
    /// and state of all groups and nodes. The dashboard never shows keys or values.</remarks>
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
        return DashboardEndpoints.Map(endpoints, prefix, node.OpenDashboard);
    }
}
