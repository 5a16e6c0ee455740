using Microsoft.AspNetCore.Http;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Dashboard;

/// <summary>The node or gateway behind a dashboard.</summary>
internal interface IDashboardSource
{
    /// <summary>Gets the store whose administrators may see federation sources and the errors of nodes.</summary>
    string AdminScope { get; }

    /// <inheritdoc cref="Viewer.AdmitAsync" path="/summary"/>
    ValueTask<Viewer> AdmitAsync(HttpContext http);

    /// <summary>Describes what this server knows, without using the network.</summary>
    IEnumerable<Fact> Observe();

    /// <summary>Collects the state of all groups, and the request counts by node id. Calls do not overlap.</summary>
    Task<(DashboardState State, Dictionary<int, Activity> Requests)> SurveyAsync(CancellationToken cancellationToken);
}
