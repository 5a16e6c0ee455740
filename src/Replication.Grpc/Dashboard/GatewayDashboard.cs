using Microsoft.AspNetCore.Http;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Dashboard;

/// <summary>Describes a gateway. It has no members to survey, and the feed adds its sources.</summary>
internal sealed class GatewayDashboard(
    string store, Uri address, RequestCounter requests, Func<HttpContext, ValueTask<Viewer>> admit) : IDashboardSource
{
    public string AdminScope => store;

    public ValueTask<Viewer> AdmitAsync(HttpContext http) => admit(http);

    public IEnumerable<Fact> Observe() => [new("start", null, Condition.Ok, "The gateway started")];

    public Task<(DashboardState State, Dictionary<int, Activity> Requests)> SurveyAsync(
        CancellationToken cancellationToken) => Task.FromResult((
            new DashboardState("Gateway") { IsGateway = true, Address = address.OriginalString },
            new Dictionary<int, Activity> { [0] = requests.Read() }));
}
