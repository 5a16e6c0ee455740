using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Dashboard;

/// <summary>Lists the parts of a node's own report whose changes are events.</summary>
internal static class NodeFacts
{
    public static IEnumerable<Fact> Of(NodeReport report, Func<int, bool> isConnected) =>
    [
        report.Fault.Length == 0
            ? new("node", null, Condition.Ok, $"Node {report.NodeId} started")
            : new("node", null, Condition.Critical, $"Node {report.NodeId} failed"),
        .. report.Members.Where(peer => peer.NodeId != report.NodeId)
            .Select(peer => Connection(peer.NodeId, isConnected(peer.NodeId))),
        .. report.Groups.Where(group => !IsInTransit(group, report.NodeId)).SelectMany(Of),
    ];

    // A replica that is arriving or leaving may know no leader although the group has one.
    private static bool IsInTransit(GroupReport group, int self) => group.Members.Placed
        && !group.Members.Members.Any(member => member.NodeId == self && member.Role == Member.Types.Role.Voter);

    private static Fact Connection(int peer, bool isUp) => isUp
        ? new($"peer {peer}", null, Condition.Ok, $"Connected to node {peer}") { StartsQuietly = true }
        : new($"peer {peer}", null, Condition.Critical, $"Lost the connection to node {peer}") { StartsQuietly = true };

    private static IEnumerable<Fact> Of(GroupReport group)
    {
        string name = group.Status.Group;
        yield return group.Status.Leader is { NodeId: > 0 and int leader }
            ? new("leader", name, Condition.Ok, $"Node {leader} became the leader") { Version = group.Status.Term }
            : new("leader", name, Condition.Critical, "No leader is known") { StartsQuietly = true };

        foreach (Member member in group.Members.Members)
        {
            string text = $"Node {member.NodeId} became a {SurveyView.NameOf(member.Role)}";
            yield return new($"member {member.NodeId}", name, Condition.Idle, text)
            {
                Ending = $"Node {member.NodeId} was removed",
            };
        }

        foreach (LinkReport link in group.Links)
        {
            (Condition health, string state) = link.Error.Length > 0 ? (Condition.Critical, "is failing")
                : link.IsPaused ? (Condition.Warning, "is paused")
                : (Condition.Ok, "is active");
            yield return new($"link {link.Name}", name, health, $"Link {link.Name} {state}")
            {
                Ending = $"Link {link.Name} was deleted",
            };
        }

        if (group.Links.Count > 0 && !group.IsActiveActive)
        {
            Condition health = group.GeoRole == LinkRole.Fenced ? Condition.Critical : Condition.Idle;
            string text = $"This cluster is {SurveyView.NameOf(group.GeoRole)} in epoch {group.Epoch}";
            yield return new("role", name, health, text);
        }
    }
}
