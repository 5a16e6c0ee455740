using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Finds a moment at which the future voters of a group are all caught up and alive.</summary>
/// <remarks>Raft counts a node as active for an election timeout after it died, and longer in an idle group. So each
/// one must also answer a probe that is sent after it has caught up.</remarks>
internal sealed class SwapCheck(PlacementContext context, GroupId group)
{
    private readonly SortedSet<NodeId> _answered = [];
    private ReplicaProbe? _probe;
    private LogIndex _mark;
    private TimeSpan _endsAt;

    /// <summary>Gets a node that kept the last round from passing; none if there is none.</summary>
    public NodeId Laggard { get; private set; }

    /// <summary>Gets whether the laggard was caught up, and did not answer.</summary>
    public bool IsLaggardSilent { get; private set; }

    public static bool HasReached(GroupStatus status, NodeId node, LogIndex index) => status.Peers.Any(peer =>
        peer is { IsActive: true, Mode: ProgressMode.Replicate } && peer.Peer == node && peer.MatchIndex >= index);

    public void Received(NodeId from, ReplicaProbe reply)
    {
        if (reply with { IsReply = false } == _probe)
        {
            _answered.Add(from);
        }
    }

    /// <summary>Probes the future voters. Returns whether they may be proposed in this step.</summary>
    /// <param name="status">The group.</param>
    /// <param name="next">The future members.</param>
    /// <param name="obstacle">What the probe waits for, unless that is only a new voter's copy.</param>
    /// <param name="generation">The generation of a move; zero for an unplaced group.</param>
    /// <param name="needsAll">Whether the voters that have already failed must answer too.</param>
    public bool Allows(
        GroupStatus status, RaftMember[] next, out string? obstacle, long generation = 0, bool needsAll = false)
    {
        IReadOnlyList<RaftMember> present = status.Raft.Membership.Members;
        NodeId[] promoted = [.. MemberLists.Promoted(present, next)];

        // The new voters come first, so that no other replica counts as an obstacle while a copy runs.
        IEnumerable<NodeId> staying = next.VoterIds().Intersect(present.VoterIds())
            .Where(id => id != context.Self && (needsAll || MembershipDriver.IsActive(status, id)));
        bool passes = next.VoterIds().SequenceEqual(present.VoterIds())
            || Passes(generation, status, [.. promoted, .. staying]);
        NodeId laggard = Laggard;
        obstacle = passes || laggard.IsNone ? null
            : IsLaggardSilent || !MembershipDriver.IsActive(status, laggard)
                ? $"The replica on node {laggard} does not respond, is damaged or has no disk space."
            : promoted.Contains(laggard) ? null : $"The replica on node {laggard} is behind.";
        return passes;
    }

    /// <summary>Advances the check. A success counts for this step only.</summary>
    public bool Passes(long generation, GroupStatus status, NodeId[] peers)
    {
        if (context.Clock >= _endsAt)
        {
            IsLaggardSilent = _probe is not null;
            Laggard = _endsAt == TimeSpan.Zero ? NodeId.None : Array.Find(
                peers, peer => IsLaggardSilent ? !_answered.Contains(peer) : !HasReached(status, peer, _mark));
            (_probe, _mark, _endsAt) = (null, status.Raft.CommitIndex, context.Clock + context.Settings.Interval);
        }

        if (!peers.All(peer => HasReached(status, peer, _mark)))
        {
            return false;
        }

        if (_probe is null)
        {
            _probe = new ReplicaProbe(group, generation, status.Raft.CurrentTerm, ++context.Probes, IsReply: false);
            _endsAt = context.Clock + context.Settings.Interval;
            _answered.Clear();
            Array.ForEach(peers, peer => context.Send(peer, _probe));
        }

        if (!_answered.IsSupersetOf(peers))
        {
            return false;
        }

        (_probe, _endsAt, Laggard) = (null, TimeSpan.Zero, NodeId.None);
        return true;
    }
}
