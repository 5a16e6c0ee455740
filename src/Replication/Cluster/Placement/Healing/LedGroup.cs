using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>What this node has observed of a group during one term as its leader. Times are those of the agent's
/// clock.</summary>
internal sealed class LedGroup(GroupId id, GroupStatus first, TimeSpan since)
{
    private readonly Dictionary<NodeId, Follower> _followers = [];
    private TimeSpan _now = since;
    private TimeSpan _changedAt = since;
    private LogIndex _commitMark = first.Raft.CommitIndex;

    public GroupId Id => id;

    public GroupStatus Status { get; private set; } = first;

    public IReadOnlyList<RaftMember> Members => Status.Raft.Membership.Members;

    /// <summary>Gets or sets the members that self-healing proposed last, to tell its change from an operator's.
    /// </summary>
    public RaftMember[] Proposed { get; set; } = [];

    /// <summary>Gets or sets before when nothing is attempted, after a failure.</summary>
    public TimeSpan RetryAt { get; set; }

    /// <summary>Gets for how long this node has led without an operator's change of the members.</summary>
    public TimeSpan UndisturbedFor => _now - _changedAt;

    /// <summary>Gets whether a membership change or a leadership transfer is under way.</summary>
    public bool IsChanging => Status.Raft.Membership.IsJoint || Status.Raft.CommitIndex < Status.Raft.MembershipIndex
        || !Status.Raft.TransferTarget.IsNone;

    /// <summary>Gets a new member that is still receiving the data, as in an operator's unfinished change.</summary>
    public NodeId? Joining => _followers.Values.FirstOrDefault(follower => follower.IsNew && follower.IsActive)?.Id;

    /// <summary>Gets for how long a member has not responded in this group.</summary>
    public TimeSpan SilenceOf(NodeId member) => _now - (Find(member)?.ActiveAt ?? _now);

    /// <summary>Gets for how long a member has responded without a break.</summary>
    public TimeSpan UptimeOf(NodeId member) => _now - (Find(member)?.InactiveAt ?? _now);

    public bool IsActive(NodeId member) => member == Status.Raft.Leader || Find(member) is { IsActive: true };

    /// <summary>Tells whether a member responds and has everything that was committed an interval ago.</summary>
    public bool IsCaughtUp(NodeId member) => Find(member) is { IsCaughtUp: true };

    /// <summary>Takes a new status of the same term.</summary>
    /// <param name="status">The status.</param>
    /// <param name="now">The agent's clock.</param>
    /// <param name="isNewInterval">Whether an interval has passed since the last call that said so.</param>
    public void Observe(GroupStatus status, TimeSpan now, bool isNewInterval)
    {
        IReadOnlyList<RaftMember> members = status.Raft.Membership.Members;
        bool isChanged = !ReferenceEquals(members, Members) && !members.SequenceEqual(Members);

        // The catalog keeps a replaced voter as a learner for a while.
        if (isChanged && !members.Where(each => each.Votes || Proposed.Contains(each) || Find(each.Id) is null)
            .SequenceEqual(Proposed))
        {
            (_changedAt, Proposed) = (now, []);
        }

        Membership membership = status.Raft.Membership;
        if (!ReferenceEquals(membership, Status.Raft.Membership))
        {
            Array.ForEach([.. _followers.Keys.Where(id => membership.Find(id) is null)], id => _followers.Remove(id));
        }

        (Status, _now) = (status, now);
        foreach (PeerStatus peer in status.Peers
            .Where(peer => _followers.ContainsKey(peer.Peer) || membership.Find(peer.Peer) is not null))
        {
            if (Find(peer.Peer) is not { } follower)
            {
                follower = new Follower(peer.Peer) { ActiveAt = now, InactiveAt = now, IsNew = isChanged };
                _followers.Add(peer.Peer, follower);
            }

            follower.IsActive = peer.IsActive;
            follower.IsCaughtUp = peer is { IsActive: true, Mode: ProgressMode.Replicate }
                && peer.MatchIndex >= _commitMark;
            follower.IsNew &= !follower.IsCaughtUp;
            follower.ActiveAt = peer.IsActive ? now : follower.ActiveAt;
            follower.InactiveAt = peer.IsActive ? follower.InactiveAt : now;
        }

        _commitMark = isNewInterval ? status.Raft.CommitIndex : _commitMark;
    }

    private Follower? Find(NodeId member) => _followers.GetValueOrDefault(member);

    private sealed class Follower(NodeId id)
    {
        public NodeId Id => id;

        public bool IsActive { get; set; }

        public bool IsCaughtUp { get; set; }

        public bool IsNew { get; set; }

        public TimeSpan ActiveAt { get; set; }

        public TimeSpan InactiveAt { get; set; }
    }
}
