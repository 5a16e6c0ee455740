using Microsoft.AspNetCore.Http;
using Replication.Access;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Dashboard;

/// <summary>Describes a cluster as one of its nodes sees it.</summary>
/// <param name="node">The node, which serves its host.</param>
/// <param name="neighbors">The nodes of the cluster in this process. Without TLS a node has no identity, so a policy
/// refuses it their reports; they are read directly instead.</param>
/// <param name="admit">Authenticates viewers.</param>
internal sealed class NodeDashboard(
    GrpcTransport node, IEnumerable<GrpcTransport> neighbors, Func<HttpContext, ValueTask<Viewer>> admit)
    : IDashboardSource
{
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);

    public string AdminScope => AccessPolicy.AllStores;

    public ValueTask<Viewer> AdmitAsync(HttpContext http) => admit(http);

    public IEnumerable<Fact> Observe() =>
        node.Reporter.Create(_ => true) is { } report ? NodeFacts.Of(report, id => node.IsConnectedTo(new(id))) : [];

    public async Task<(DashboardState State, Dictionary<int, Activity> Requests)> SurveyAsync(
        CancellationToken cancellationToken)
    {
        Survey survey =
            await node.SurveyAsync(SurveyTimeout, includeActivity: true, cancellationToken).ConfigureAwait(false);
        if (survey.Nodes.Any(member => member.State == NodeState.Denied))
        {
            survey = new([.. survey.Nodes.Select(ReadDirectly)]);
        }

        return (
            SurveyView.Of(survey, node.Reporter.Host!.NodeId.Value),
            survey.Nodes.Where(member => member.Report?.Activity is not null)
                .ToDictionary(member => member.Id, member => member.Report!.Activity));
    }

    private SurveyedNode ReadDirectly(SurveyedNode member) => member.State == NodeState.Denied
        && neighbors.FirstOrDefault(other => other.Reporter.Host?.NodeId.Value == member.Id) is { } neighbor
        ? member with { State = NodeState.Reported, Report = neighbor.Reporter.Create(_ => true, true), Error = null }
        : member;
}
