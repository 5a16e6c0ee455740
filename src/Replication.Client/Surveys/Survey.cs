using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using KeptName = Replication.Primitives.KeptName;
using PartitionName = Replication.Primitives.PartitionName;

namespace Replication.Grpc.Surveys;

/// <summary>The reports of a cluster's nodes at about one moment. Do not change the reports.</summary>
/// <param name="Nodes">The members and the other nodes that responded, in order of their ids.</param>
internal sealed record Survey(IReadOnlyList<SurveyedNode> Nodes)
{
    /// <summary>Gets the newest copy of the placement; empty if the cluster has no placed group.</summary>
    public ClusterPlacement Placement { get; } = Nodes.Select(node => node.Report?.Placement).OfType<PlacementReport>()
        .MaxBy(copy => (copy.Version, copy.Nodes.Count(node => node.Reachable)))?.ToPlacement() ?? new();

    /// <summary>Gets the newest view of each group, which is its leader's if that responded. A placed group has one
    /// without a leader if none of its nodes reported it. Sorted by name.</summary>
    public IReadOnlyList<GroupReport> Groups => field ??=
    [
        .. Unreported().UnionBy(NewestViews(), view => view.Status.Group)
            .OrderBy(view => view.Status.Group, StringComparer.Ordinal),
    ];

    /// <summary>Gets the name that users know a group by: that of its store or log if it is a partition.</summary>
    public static string StoreOf(GroupReport group) =>
        group.Members.Placed ? PartitionName.StoreOf(group.Status.Group) : group.Status.Group;

    /// <summary>Tells whether a group has a name, or is a partition of it. Null matches all groups.</summary>
    public static bool Matches(GroupReport group, string? name) =>
        name is null || name == group.Status.Group || name == StoreOf(group);

    /// <summary>Tells whether a member is the target of a move, which is expected to be behind.</summary>
    public static bool IsArriving(GroupReport group, Member member) =>
        group.Members.Placed && member.Role == Member.Types.Role.Learner;

    /// <summary>Lists a group's members, including those that a change is removing.</summary>
    public static IEnumerable<Member> MembersOf(GroupReport group) =>
        group.Members.Members.UnionBy(group.Members.Outgoing, member => member.NodeId);

    public SurveyedNode? Find(int id) => Nodes.FirstOrDefault(node => node.Id == id);

    /// <summary>Makes the error for a survey in which no node reported.</summary>
    public ReplicationException ToException() => Nodes.FirstOrDefault(node => node.IsStarting) is { } starting
        ? new QuorumUnavailableException(
            $"{starting.Address} does not serve yet. {starting.Error}", Replication.RejectReason.NoQuorum, default)
        { IsNodeStarting = true }
        : new ReplicationException(
            $"Cannot reach {string.Join(", ", Nodes.Select(node => node.Address))}. {Nodes[0].Error}");

    /// <summary>Makes a copy that has only some of the groups.</summary>
    public Survey Where(Func<string, bool> isVisible) => new([.. Nodes.Select(node =>
    {
        NodeReport? report = node.Report?.Clone();
        report?.Record = null;
        report?.Protection = null;
        report?.UnusedSettings.Clear();
        report?.Groups.Clear();
        report?.Groups.AddRange(node.Report!.Groups.Where(group => isVisible(group.Status.Group)));
        report?.Placement = report.Placement?.ToPlacement().ToApi(isVisible);
        return node with { Report = report };
    })]);

    private IEnumerable<GroupReport> NewestViews() =>
        Nodes.SelectMany(node => node.Report?.Groups ?? []).GroupBy(group => group.Status.Group)
            .Select(views => views.MaxBy(view => (
                view.Members.Members.Count > 0, view.Status.Term,
                view.Status.Role == Api.V1.GroupStatus.Types.Role.Leader,
                view.Status.CommitIndex))!);

    // A replica that is left over from an earlier placement says nothing about the group.
    private IEnumerable<GroupReport> Unreported()
    {
        ILookup<string, int> reporters = Nodes
            .SelectMany(node => node.Report?.Groups ?? [], (node, view) => (node.Id, View: view))
            .Where(replica => replica.View.Members.Members.Count > 0)
            .ToLookup(replica => replica.View.Status.Group, replica => replica.Id);
        ILookup<string, int> targets = Placement.Moves.ToLookup(move => move.Group, move => move.To.Value);

        // Nodes report no kept copies.
        return Placement.Groups.Where(placed => !KeptName.IsKept(placed.Group))
            .Where(placed => !placed.Nodes.Select(node => node.Value).Concat(targets[placed.Group])
                .Intersect(reporters[placed.Group]).Any())
            .Select(placed => new GroupReport
            {
                Status = new() { Group = placed.Group },
                Members = Placement.MembersOf(placed),
            });
    }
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

    /// <summary>Gets whether the surveyor had an address for it. Behind a load balancer, it has none.</summary>
    public bool WasAsked { get; init; } = true;

    /// <summary>Gets whether a process responded that has no host yet: it is starting, or is empty and waits.</summary>
    public bool IsStarting { get; init; }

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
    Unreachable,

    /// <summary>Its access policy refused the caller.</summary>
    Denied,
}
