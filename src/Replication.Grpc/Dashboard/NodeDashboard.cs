using Microsoft.AspNetCore.Http;
using Replication.Access;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Dashboard;

/// <summary>Describes a cluster as one of its nodes sees it.</summary>
/// <param name="reporter">Reports on the node, which serves its host.</param>
/// <param name="isConnected">Tells whether the node is connected to a peer.</param>
/// <param name="runSurvey">Surveys the cluster, including its activity, within a timeout.</param>
/// <param name="neighbors">The nodes of the cluster in this process. Without TLS a node has no identity, so a policy
/// refuses it their reports; they are read directly instead.</param>
/// <param name="admit">Authenticates viewers.</param>
internal sealed class NodeDashboard(
    NodeReporter reporter, Func<int, bool> isConnected, Func<TimeSpan, CancellationToken, Task<Survey>> runSurvey,
    IEnumerable<NodeReporter> neighbors, Func<HttpContext, ValueTask<Viewer>> admit)
    : IDashboardSource
{
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);

    public string AdminScope => AccessPolicy.AllStores;

    public ValueTask<Viewer> AdmitAsync(HttpContext http) => admit(http);

    public IEnumerable<Fact> Observe() =>
        reporter.Create(_ => true) is { } report ? NodeFacts.Of(report, isConnected) : [];

    public async Task<(DashboardState State, Dictionary<int, Activity> Requests)> SurveyAsync(
        CancellationToken cancellationToken)
    {
        Survey survey = await runSurvey(SurveyTimeout, cancellationToken).ConfigureAwait(false);
        if (survey.Nodes.Any(member => member.State == NodeState.Denied))
        {
            survey = new([.. survey.Nodes.Select(ReadDirectly)]);
        }

        return (
            SurveyView.Of(survey, reporter.Host!.NodeId.Value) with { ClusterName = reporter.Host.ClusterName },
            survey.Nodes.Where(member => member.Report?.Activity is not null)
                .ToDictionary(member => member.Id, member => member.Report!.Activity));
    }

    private SurveyedNode ReadDirectly(SurveyedNode member) => member.State == NodeState.Denied
        && neighbors.FirstOrDefault(other => other.Host?.NodeId.Value == member.Id) is { } neighbor
        ? member with
        {
            State = NodeState.Reported,
            Report = neighbor.WithPlacement(neighbor.Create(_ => true, true), _ => true),
            Error = null,
        }
        : member;
}
