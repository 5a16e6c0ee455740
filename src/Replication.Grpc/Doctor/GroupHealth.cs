using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using Replication.Raft;
using Membership = Replication.Raft.Membership;

namespace Replication.Grpc.Doctor;

/// <summary>What two surveys tell about one group. A state must show in both, so that an election or a short pause is
/// no finding.</summary>
internal sealed class GroupHealth(Survey before, Survey after, GroupReport view)
{
    private readonly GroupReport? _earlier =
        before.Groups.FirstOrDefault(group => group.Status.Group == view.Status.Group);

    public string Name => view.Status.Group;

    /// <summary>Gets the newest view in the second survey.</summary>
    public GroupReport View => view;

    /// <summary>Gets the newest view in the first survey; null for a new group.</summary>
    public GroupReport? Earlier => _earlier;

    /// <summary>Gets the members, without the target of a move.</summary>
    public IEnumerable<Member> Members => Survey.MembersOf(view).Where(member => !Survey.IsArriving(view, member));

    /// <summary>Gets the replica count that a placed group should have; 0 for other groups.</summary>
    public int IntendedReplicas => after.Placement.Groups.FirstOrDefault(group => group.Group == Name)?.Replicas ?? 0;

    /// <summary>Gets the members whose nodes are down.</summary>
    public int[] DownMembers => [.. Members.Select(member => member.NodeId).Where(after.IsDown)];

    /// <summary>Gets whether the group had a leader in either survey, or is newer than the first.</summary>
    public bool HasLeader => _earlier is null || KnowsLeader(view) || KnowsLeader(_earlier);

    /// <summary>Gets whether too few replicas reported to tell whether it has a leader.</summary>
    public bool IsUnchecked => !HasLeader && after.IsUnchecked(view);

    /// <summary>Gets whether a recovery found no replica to continue from.</summary>
    public bool IsLost => view.Members.Placed ? !Members.Any() : RecordRules.IsLost(after, view);

    /// <summary>Gets the cluster's record; null if it has none.</summary>
    public ClusterRecord? Record => RecordRules.RecordOf(after);

    /// <inheritdoc cref="RecordRules.RecoveryOf"/>
    public string? ClusterRecovery => RecordRules.RecoveryOf(after);

    /// <summary>Gets whether the cluster has placed groups, and fewer than three nodes to hold them.</summary>
    public bool LacksNodes => after.Placement.Nodes.Count(node => !node.Member.IsWitness) is 1 or 2;

    /// <summary>Gets the members that can help to commit a write.</summary>
    public int[] WorkingNodes => field ??= [.. Members.Where(m => ProblemOf(m) is null).Select(m => m.NodeId)];

    /// <summary>Gets the pairs of working members of which at least one cannot connect to the other.</summary>
    public (int Low, int High)[] BrokenPairs => field ??=
    [
        .. from low in WorkingNodes
           from high in WorkingNodes
           where low < high && (ConnectionRules.IsBroken(before, after, low, high)
               || ConnectionRules.IsBroken(before, after, high, low))
           select (low, high),
    ];

    /// <summary>Gets whether the working members can commit a write.</summary>
    public bool Commits => CanCommit(WorkingNodes, BrokenPairs);

    /// <summary>Gets the members whose loss would stop the writes; none if they have stopped.</summary>
    public int[] NeededNodes => field ??= HasLeader && Commits
        ? Array.FindAll(WorkingNodes, lost => !CanCommit([.. WorkingNodes.Except([lost])], BrokenPairs))
        : [];

    /// <summary>Tells whether the loss of a member would stop the writes even if all others worked.</summary>
    public bool AlwaysNeeds(int node) => !CanCommit([.. Members.Select(member => member.NodeId).Except([node])], []);

    /// <summary>Quotes why a member and the leader are not connected; empty if neither says.</summary>
    public string WhyCutOff(int node) => ConnectionRules.Reason(after, view.Status.Leader.NodeId, node)
        + ConnectionRules.Reason(after, node, view.Status.Leader.NodeId);

    /// <summary>Tells whether a node runs a release that this one refuses as a peer.</summary>
    public bool IsTooOld(int node) => after.Find(node)?.Report?.Protocol < Hosting.PeerMessageCodec.Version;

    /// <inheritdoc cref="Liveness.IsGivenUp"/>
    public bool IsGivenUp(int node) => after.IsGivenUp(node);

    /// <inheritdoc cref="RecordRules.IsNamedAsLost"/>
    public bool IsNamedAsLost(int node) => RecordRules.IsNamedAsLost(after, node);

    /// <summary>Gets the damage that a member reports in its replica; null if none.</summary>
    public string? DamageOf(int node) =>
        after.Find(node)?.Group(Name) is { HasDroppedTables: false, Status.Damage: { Length: > 0 } damage }
            ? damage
            : null;

    /// <inheritdoc cref="SpaceRules.Shortage"/>
    public Finding? ShortageOf(int node) => SpaceRules.Shortage(after.Find(node), view);

    /// <summary>Tells whether a member's application does not define the group.</summary>
    public bool IsDormantOn(int node) => after.Find(node) is { Report.Record: { } record } found
        && (record.Dormant.Contains(Name) || RecordRules.LacksCode(found, view));

    /// <summary>Tells whether a member reported a replica that knows no leader, in both surveys.</summary>
    public bool IsLeaderless(int node) => before.Find(node)?.Group(Name) is { } then && !KnowsLeader(then)
        && after.Find(node)?.Group(Name) is { } now && !KnowsLeader(now);

    /// <summary>Tells whether a member responds to the survey but has no contact with the group's leader.</summary>
    public bool IsCutOff(int node) =>
        KnowsLeader(view) && KnowsLeader(_earlier) && after.Find(node)?.Report is not null && !IsDormantOn(node)
        && IsApart(before, _earlier!, node) && IsApart(after, view, node);

    /// <summary>Finds how far a member is from an entry that was already committed in the first survey. That does not
    /// depend on the write rate.</summary>
    /// <returns>Null if it has that entry, or if nothing is known.</returns>
    public (long Reached, long Committed, TimeSpan Age)? LagOf(Member member)
    {
        if (_earlier is not { Status.CommitIndex: > 0 }
            || !Survey.MembersOf(_earlier).Any(old => old.NodeId == member.NodeId && !Survey.IsArriving(_earlier, old))
            || after.Find(member.NodeId) is not { } node || node.Group(Name) is not { } replica)
        {
            return null;
        }

        long reached = member.Role == Member.Types.Role.Witness
            ? replica.Status.DurableIndex
            : replica.Status.Applied?.Index ?? 0;
        DateTimeOffset seenAt = before.Nodes.First(other => ReferenceEquals(other.Group(Name), _earlier)).ReceivedAt;
        return reached < _earlier.Status.CommitIndex
            ? (reached, _earlier.Status.CommitIndex, node.ReceivedAt - node.RoundTrip - seenAt)
            : null;
    }

    /// <summary>Tells why a member cannot help to commit a write now; null if it can.</summary>
    public string? ProblemOf(Member member) => after.Find(member.NodeId) switch
    {
        null or { Report: null, State: NodeState.Unreachable } =>
            after.IsDown(member.NodeId) || PeerOf(view, member.NodeId) is { IsActive: false } ? "is unreachable" : null,
        { Report: null } => PeerOf(view, member.NodeId) is { IsActive: false } ? "is cut off" : null,
        { Report: var report } when NodeRules.IsDiskHanging(report) => "has a hanging disk",
        _ when IsDormantOn(member.NodeId) => "does not define the group",
        { } node when !HasLeader && node.Group(Name) is null => "does not host the group",
        { } node when node.Group(Name) is { HasDroppedTables: true } => "has deleted its copy",
        _ when DamageOf(member.NodeId) is not null => "is damaged",
        _ => IsCutOff(member.NodeId) ? "is cut off" : LagOf(member) is not null ? "is behind" : null,
    };

    private static bool KnowsLeader(GroupReport? group) => group?.Status.Leader is { NodeId: > 0 };

    private static PeerReport? PeerOf(GroupReport group, int node) =>
        group.Peers.FirstOrDefault(peer => peer.NodeId == node);

    // One of the nodes must be connected to enough others to lead them.
    private bool CanCommit(int[] nodes, (int Low, int High)[] broken)
    {
        (Membership membership, CopyRule rule) = (view.Members.ToMembership(), CopyRule.Parse(view.CommitRule));
        return broken.Length == 0 ? Suffice(nodes) : nodes.Where(id => membership.MayLead(new(id))).Any(leader =>
            Suffice(Array.FindAll(nodes, id => !broken.Contains((Math.Min(id, leader), Math.Max(id, leader))))));

        bool Suffice(int[] ids) =>
            AreQuorum(ids, membership.Members) && (!membership.IsJoint || AreQuorum(ids, membership.Outgoing));

        bool AreQuorum(int[] ids, IReadOnlyList<RaftMember> members)
        {
            RaftMember[] left = [.. members.Where(member => ids.Contains(member.Id.Value))];
            return 2 * left.Count(member => member.Votes) > members.Count(member => member.Votes)
                && rule.Obstacle(left) is null;
        }
    }

    // Only a leader reports its peers.
    private bool IsApart(Survey survey, GroupReport newest, int node) => PeerOf(newest, node) is { } peer
        ? !peer.IsActive
        : survey.Find(node)?.Group(Name) is { } own && !KnowsLeader(own);
}
