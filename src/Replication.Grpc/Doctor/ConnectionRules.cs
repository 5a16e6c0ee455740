using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about the connections between running nodes. Each direction is a connection of its own. Pure.
/// </summary>
internal static class ConnectionRules
{
    // Nodes dial every second, so this is no start or restart.
    private const long MinOutageMs = 5000;

    public static IEnumerable<Finding> Check(Survey before, Survey after, IReadOnlyList<GroupHealth> groups)
    {
        // A node that is cut off from a leader has its own finding.
        HashSet<int> cutOff =
            [.. groups.SelectMany(group => group.Members.Select(m => m.NodeId).Where(group.IsCutOff))];
        int[] nodes =
        [
            .. after.Groups.SelectMany(Survey.MembersOf).Select(member => member.NodeId)
                .Union(after.Placement.Nodes.Select(node => node.Id.Value)).Except(cutOff).Order(),
        ];
        return from target in nodes
               from source in nodes
               where IsBroken(before, after, source, target)
               let peer = ViewOf(after, source, target)!
               group source by (Target: target, peer.PeerAddress, peer.ConnectionError, peer.IsRefused) into same
               select new Finding(
                   FindingKind.BrokenConnection, Severity.Warning,
                   $"Node {same.Key.Target} is running, but {Amounts.Nodes(same)} cannot connect to it"
                       + (same.Key.ConnectionError is "" ? "." : $": {same.Key.ConnectionError.TrimEnd('.')}."),
                   same.Key.IsRefused
                       ? "The handshake fails. Correct the address, certificate or node that the evidence names."
                       : $"Check the firewall, name resolution and any --peer setting between {Amounts.Nodes(same)} "
                           + $"and {same.Key.PeerAddress}. Event 2032 in the log has each failure.")
               { Nodes = [.. same.Append(same.Key.Target).Order()] };
    }

    /// <summary>Tells whether one running node has been unable to connect to another for a while.</summary>
    public static bool IsBroken(Survey before, Survey after, int source, int target) =>
        ViewOf(after, source, target) is { HasIsConnected: true, IsConnected: false } now
        && (now.HasDisconnectedMs
            ? now.DisconnectedMs >= MinOutageMs
            : ViewOf(before, source, target) is { HasIsConnected: true, IsConnected: false })
        && IsSettled(before, after, source) && IsSettled(before, after, target);

    /// <summary>Quotes a node's failure to connect to another as a sentence; empty if it reports none.</summary>
    public static string Reason(Survey survey, int source, int target) =>
        ViewOf(survey, source, target) is { ConnectionError: { Length: > 0 } error }
            ? $" Node {source} cannot connect to node {target}: {error.TrimEnd('.')}."
            : "";

    /// <summary>Quotes a failed handshake with a node as a sentence; empty if no peer reports one.</summary>
    public static string Refusal(Survey survey, int target) =>
        survey.Nodes.FirstOrDefault(node => ViewOf(survey, node.Id, target) is { IsRefused: true }) is { } peer
            ? Reason(survey, peer.Id, target)
            : "";

    private static MemberReport? ViewOf(Survey survey, int source, int target) =>
        survey.Find(source)?.Report?.Members.FirstOrDefault(member => member.NodeId == target);

    private static bool IsSettled(Survey before, Survey after, int node) => !after.IsGivenUp(node)
        && (after.Find(node)?.Report is { } report
            ? report.UptimeMs >= MinOutageMs
            : after.IsUnchecked(node) && before.IsUnchecked(node));
}
