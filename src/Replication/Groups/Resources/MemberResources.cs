using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Transport;

namespace Replication.Groups.Resources;

/// <summary>Tracks how much memory and disk space each member has for a group.</summary>
/// <remarks>A leader asks for reports only while it receives writes, so idle groups cost nothing. Members answer to
/// everyone, so that the next leader also knows the limit of a member that is down.</remarks>
internal sealed class MemberResources(GroupId group, NodeId self, TurnContext turn)
{
    // The leader also asks again when the index has changed by this fraction of the allowance.
    private const int PollFraction = 32;
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private readonly List<PeerResources> _peers = [];
    private long _unwrittenBytes;
    private long _checkpointBytes;
    private long _pendingBytes;
    private long _polledIndexBytes;
    private Instant _pollAt;
    private bool _reportedDiskFull;

    /// <summary>Gets the memory that the group's keys take.</summary>
    public long IndexBytes { get; private set; }

    /// <summary>Gets the most memory that the group's keys may take, and the data member that sets this
    /// limit.</summary>
    public (long Bytes, NodeId Node) Allowance
    {
        get
        {
            (long Bytes, NodeId Node) smallest = (OwnAllowance, self);
            foreach (PeerResources peer in _peers)
            {
                smallest = peer.Allowance < smallest.Bytes ? (peer.Allowance, peer.Id) : smallest;
            }

            return smallest;
        }
    }

    /// <summary>Gets the payload bytes that the node's other groups have in flight.</summary>
    public long OtherPendingBytes => turn.Memory.PendingBytes - _pendingBytes;

    private long OwnAllowance => Math.Max(0, turn.Memory.IndexBytesMax - (turn.Memory.IndexBytes - IndexBytes));

    /// <summary>Counts the group's usage in the node's total.</summary>
    /// <param name="usage">The usage.</param>
    /// <param name="isWriting">Whether a checkpoint is already taking its disk space.</param>
    public void Account(in MachineUsage usage, bool isWriting)
    {
        long checkpointBytes = isWriting ? 0 : usage.CheckpointBytes;
        turn.Memory.CheckpointChanged(_checkpointBytes, checkpointBytes);
        _checkpointBytes = checkpointBytes;
        turn.Memory.IndexChanged(IndexBytes, usage.IndexBytes);
        turn.Memory.UnwrittenChanged(_unwrittenBytes, usage.UnwrittenBytes);
        (IndexBytes, _unwrittenBytes) = (usage.IndexBytes, usage.UnwrittenBytes);
    }

    public void AccountPending(long bytes)
    {
        turn.Memory.PendingChanged(_pendingBytes, bytes);
        _pendingBytes = bytes;
    }

    /// <summary>Asks the members for reports, unless that was done recently.</summary>
    public void Poll(Membership membership)
    {
        if (turn.Now >= _pollAt || Math.Abs(IndexBytes - _polledIndexBytes) > Allowance.Bytes / PollFraction)
        {
            (_pollAt, _polledIndexBytes) = (turn.Now + PollInterval, IndexBytes);
            Report(membership, wantsReply: true);
        }
    }

    /// <summary>Tells the members without being asked when the disk has filled up or has space again.</summary>
    public void ReportDiskChange(Membership membership)
    {
        if (_reportedDiskFull != turn.IsDiskFull)
        {
            Report(membership, wantsReply: false);
        }
    }

    public void Received(NodeId from, ResourceReport report, Membership membership)
    {
        if (membership.Find(from) is not { } member)
        {
            return;
        }

        _peers.RemoveAll(peer => peer.Id == from);
        _peers.Add(new PeerResources(from, member.HoldsData ? report.IndexBytesMax : long.MaxValue, report.IsDiskFull));
        if (report.WantsReply)
        {
            Report(membership, wantsReply: false);
        }
    }

    public void MembersAre(Membership membership) => _peers.RemoveAll(peer => membership.Find(peer.Id) is null);

    /// <summary>Tells whether a write could commit only by using the disk reserve of another voter.</summary>
    public bool IsQuorumOutOfSpace(Membership membership, IReadOnlyList<PeerStatus> peers) =>
        _peers.Exists(static peer => peer.IsDiskFull) && !HasQuorumWithSpace(membership, peers);

    /// <summary>Chooses the successor of a leader whose disk is full.</summary>
    /// <returns>None to let Raft choose. Null if no voter has space: a transfer would only interrupt deletes.</returns>
    public NodeId? ChooseLeader(Membership membership, IReadOnlyList<PeerStatus> peers) =>
        !_peers.Exists(static peer => peer.IsDiskFull)
            ? NodeId.None
            : peers.Where(peer => peer.IsActive && membership.MayLead(peer.Peer) && !IsDiskFull(peer.Peer))
                .OrderByDescending(peer => peer.MatchIndex.Value).Select(peer => (NodeId?)peer.Peer).FirstOrDefault();

    public bool HasQuorumOfPeersWithSpace(Membership membership, IReadOnlyList<PeerStatus> peers) =>
        HasQuorumWithSpace(membership, peers, own: 0);

    private bool HasQuorumWithSpace(Membership membership, IReadOnlyList<PeerStatus> peers, int own = 1) =>
        2 * (own + peers.Count(peer => peer.IsActive && membership.IsVoter(peer.Peer) && !IsDiskFull(peer.Peer)))
        > membership.Members.Count(member => member.Votes);

    private bool IsDiskFull(NodeId node) => _peers.Exists(peer => peer.Id == node && peer.IsDiskFull);

    private void Report(Membership membership, bool wantsReply)
    {
        _reportedDiskFull = turn.IsDiskFull;
        ResourceReport report = new(group, OwnAllowance, turn.IsDiskFull, wantsReply);
        foreach (RaftMember member in membership.Members)
        {
            if (member.Id != self && turn.Transport.ProtocolVersionOf(member.Id) >= ResourceReport.ProtocolVersion)
            {
                turn.Messages.Send(member.Id, report);
            }
        }
    }

    private readonly record struct PeerResources(NodeId Id, long Allowance, bool IsDiskFull);
}
