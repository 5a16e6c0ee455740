using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Surveys;

/// <summary>The reports of a cluster's nodes at about one moment. Do not change the reports.</summary>
/// <param name="Nodes">The members and the other nodes that responded, in order of their ids.</param>
internal sealed record Survey(IReadOnlyList<SurveyedNode> Nodes)
{
    /// <summary>Gets the newest view of each group, which is its leader's if that responded. Sorted by name.</summary>
    public IReadOnlyList<GroupReport> Groups { get; } =
    [
        .. Nodes.SelectMany(node => node.Report?.Groups ?? [])
            .GroupBy(group => group.Status.Group).OrderBy(views => views.Key, StringComparer.Ordinal)
            .Select(views => views.MaxBy(view => (
                view.Members.Members.Count > 0, view.Status.Term, view.Status.Role == GroupStatus.Types.Role.Leader,
                view.Status.CommitIndex))!),
    ];

    /// <summary>Lists a group's members, including those that a change is removing.</summary>
    public static IEnumerable<Member> MembersOf(GroupReport group) =>
        group.Members.Members.UnionBy(group.Members.Outgoing, member => member.NodeId);

    public SurveyedNode? Find(int id) => Nodes.FirstOrDefault(node => node.Id == id);

    /// <summary>Makes a copy that has only some of the groups.</summary>
    public Survey Where(Func<string, bool> isVisible) => new([.. Nodes.Select(node =>
    {
        NodeReport? report = node.Report?.Clone();
        report?.Groups.Clear();
        report?.Groups.AddRange(node.Report!.Groups.Where(group => isVisible(group.Status.Group)));
        return node with { Report = report };
    })]);
}

/// <summary>One node of a <see cref="Survey"/>.</summary>
/// <param name="Id">Its id; 0 for an endpoint that failed while no node responded.</param>
/// <param name="Address">Where clients reach it.</param>
/// <param name="State">Whether it responded.</param>
internal sealed record SurveyedNode(int Id, string Address, NodeState State)
{
    public string Region { get; init; } = "";

    /// <summary>Gets its report; null if it did not respond.</summary>
    public NodeReport? Report { get; init; }

    /// <summary>Gets its uptime if it is a gateway, which has no report.</summary>
    public long? GatewayUptimeMs { get; init; }

    /// <summary>Gets why there is no report.</summary>
    public string? Error { get; init; }

    /// <summary>Gets when the report arrived, by the surveyor's clock, which never steps.</summary>
    public DateTimeOffset ReceivedAt { get; init; }

    /// <summary>Gets how long the call took, including any connection setup.</summary>
    public TimeSpan RoundTrip { get; init; }

    /// <summary>Gets how far the node's clock is ahead of the surveyor's, give or take half the round trip. It is
    /// meaningful only in the state <see cref="NodeState.Reported"/>.</summary>
    public TimeSpan ClockOffset => TimeSpan.FromMilliseconds(
        (Report?.UnixTimeMs ?? 0) - (ReceivedAt - (RoundTrip / 2)).ToUnixTimeMilliseconds());

    public GroupReport? Group(string name) => Report?.Groups.FirstOrDefault(group => group.Status.Group == name);
}

internal enum NodeState
{
    Reported,

    /// <summary>It runs release 0.1. Its report has only the id, version, protocol, uptime, fault and members, and each
    /// group's status and members.</summary>
    Legacy,

    Unreachable,

    /// <summary>Its access policy refused the caller.</summary>
    Denied,
}
