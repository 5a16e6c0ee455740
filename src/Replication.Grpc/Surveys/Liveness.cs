using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Surveys;

/// <summary>What a survey proves about the nodes that sent no report. Not reaching a node does not show that it is
/// down. Pure.</summary>
internal static class Liveness
{
    /// <summary>Tells whether a node sent no report, and the evidence is that it does not work.</summary>
    public static bool IsDown(this Survey survey, int id) =>
        survey.Find(id) is var node && node is null or { State: NodeState.Unreachable }
        && (survey.IsGivenUp(id) || !(IsHeard(survey, id) ?? node is { WasAsked: false }));

    /// <summary>Tells whether a recovery has given a node up. A group without a survivor still lists it.</summary>
    public static bool IsGivenUp(this Survey survey, int id) =>
        survey.Nodes.Any(node => node.Report?.Record?.LostNodes.Contains(id) == true);

    /// <summary>Tells whether a node sent no report, but may work.</summary>
    public static bool IsUnchecked(this Survey survey, int id) =>
        survey.Find(id) is { Report: null } && !survey.IsDown(id);

    /// <summary>Tells whether no reported replica knows a leader, but the unchecked ones could have elected one.
    /// </summary>
    public static bool IsUnchecked(this Survey survey, GroupReport group)
    {
        Member[] voters = [.. group.Members.Members.Where(member => member.Role != Member.Types.Role.Learner)];
        return group.Status.Leader is not { NodeId: > 0 } && (voters.Length == 0
            ? !group.Members.Placed && survey.Nodes.Any(node => survey.IsUnchecked(node.Id))
            : 2 * voters.Count(voter => survey.IsUnchecked(voter.NodeId)) > voters.Length);
    }

    /// <summary>Tells whether a group's leader reported; null if it may be among the unchecked nodes.</summary>
    public static bool? IsLed(this Survey survey, GroupReport group) =>
        group.Status.Role == GroupStatus.Types.Role.Leader ? true
        : survey.IsUnchecked(group.Status.Leader?.NodeId ?? 0) || survey.IsUnchecked(group) ? null
        : false;

    // Null without evidence. A paused process keeps its connections, and an idle leader is slow to miss a follower.
    private static bool? IsHeard(Survey survey, int id)
    {
        NodeReport[] reports = [.. survey.Nodes.Select(node => node.Report).OfType<NodeReport>()];
        bool? isConnected = AnyOf(reports.SelectMany(report => report.Members)
            .Where(member => member.NodeId == id && member.HasIsConnected).Select(member => member.IsConnected));
        bool? isHeard = isConnected == false ? false
            : survey.Groups.Any(group => group.Status.Leader?.NodeId == id) ? true
            : AnyOf(survey.Groups.SelectMany(group => group.Peers).Where(peer => peer.NodeId == id)
                .Select(peer => peer.IsActive)
                .Concat(survey.Placement.Nodes.Where(node => node.Id.Value == id).Select(node => node.IsReachable)))
            ?? isConnected;

        // The nodes that reported may be the ones that are cut off.
        return isHeard == false && !survey.Groups.Any(IsLedByMany) ? null : isHeard;
    }

    private static bool IsLedByMany(GroupReport group) => group.Status.Leader is { NodeId: > 0 }
        && group.Members.Members.Count(member => member.Role != Member.Types.Role.Learner) > 1;

    private static bool? AnyOf(IEnumerable<bool> opinions) => opinions.Max(opinion => (bool?)opinion);
}
