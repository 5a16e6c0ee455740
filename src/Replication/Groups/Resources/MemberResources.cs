using Replication.Cluster.Levels;
using Replication.Groups.Scheduling;
using Replication.Raft;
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
    private const int MinSessionWindow = 4;
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SessionInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LowDiskLifetime = TimeSpan.FromSeconds(15);
    private readonly List<PeerResources> _peers = [];
    private long _unwrittenBytes;
    private long _checkpointBytes;
    private long _pendingBytes;
    private long _keyBytes;
    private long _sessionBytes;
    private long _recentWriteBytes;
    private Instant _nextSessionAt;
    private long _waitingBytes;
    private long _leaderlessBytes;
    private long _entryBytes;
    private long _positionBytes;
    private long _polledIndexBytes;
    private Instant _pollAt;
    private bool _reportedDiskFull;
    private bool _hasKeysOnDisk;

    /// <summary>Gets the memory that the group's keys take on a member that keeps them in memory.</summary>
    public long IndexBytes { get; private set; }

    /// <summary>Gets the most memory that the group's keys may take, and the data member that sets this
    /// limit. <see cref="long.MaxValue"/> if all keep their keys on disk.</summary>
    public (long Bytes, NodeId Node) Allowance
    {
        get
        {
            (long Bytes, NodeId Node) smallest = (_hasKeysOnDisk ? long.MaxValue : OwnAllowance, self);
            foreach (PeerResources peer in _peers)
            {
                smallest = peer.Allowance < smallest.Bytes ? (peer.Allowance, peer.Id) : smallest;
            }

            return smallest;
        }
    }

    /// <summary>Gets the smallest <see cref="ResourceReport.MemoryBytes"/> of a data member.</summary>
    public long SmallestMemoryBytes =>
        _peers.Aggregate(OwnAllowance, static (bytes, peer) => Math.Min(bytes, peer.MemoryBytes));

    /// <summary>Gets the payload bytes that the node's other groups have in flight.</summary>
    public long OtherPendingBytes => turn.Memory.Pending.Bytes - _pendingBytes;

    private long OwnAllowance => Math.Max(0, turn.Memory.Keys.MaxBytes - (turn.Memory.Keys.Bytes - _keyBytes));

    /// <summary>Counts the group's usage in the node's total.</summary>
    /// <param name="usage">The usage.</param>
    /// <param name="isWriting">Whether a checkpoint is already taking its disk space.</param>
    public void Account(in MachineUsage usage, bool isWriting)
    {
        (IndexBytes, _hasKeysOnDisk) = (usage.IndexBytes, usage.HasKeysOnDisk);
        turn.Memory.Checkpoints.Update(ref _checkpointBytes, isWriting ? 0 : usage.CheckpointBytes);
        turn.Memory.Keys.Update(ref _keyBytes, _hasKeysOnDisk ? 0 : IndexBytes);
        turn.Memory.Unwritten.Update(ref _unwrittenBytes, usage.UnwrittenBytes);
        turn.Memory.Sessions.Update(ref _sessionBytes, usage.SessionBytes);
        turn.Memory.RecentWrites.Update(ref _recentWriteBytes, usage.RecentWriteBytes);
    }

    /// <summary>Refuses a new session for which the node has no memory, and at twice the budget also a write that is
    /// far ahead of its session's acknowledgements. One a second still passes, because only an entry removes expired
    /// sessions.</summary>
    public bool TryAdmitSession(ReadOnlyMemory<byte> payload)
    {
        if (!turn.Memory.Sessions.IsExceededBy(_sessionBytes)
            || !CommandEnvelope.TryReadKnown(payload, out CommandEnvelope envelope, out _))
        {
            return true;
        }

        bool addsResult = envelope.Kind == CommandKind.SessionCommand
            && envelope.Request.Sequence - envelope.Request.AcknowledgedBelow >= MinSessionWindow
            && turn.Memory.Sessions.Bytes / 2 > turn.Memory.Sessions.MaxBytes;
        if (!addsResult && envelope.Kind is not (CommandKind.OpenSession or CommandKind.OpenBoundSession))
        {
            return true;
        }

        bool isDue = turn.Now >= _nextSessionAt;
        _nextSessionAt = isDue ? turn.Now + SessionInterval : _nextSessionAt;
        return isDue;
    }

    public void AccountProposals(long waitingBytes, long pendingBytes, bool hasLeader)
    {
        turn.Memory.Leaderless.Update(ref _leaderlessBytes, hasLeader ? 0 : waitingBytes + pendingBytes);
        turn.Memory.Waiting.Update(ref _waitingBytes, hasLeader ? waitingBytes : 0);
        turn.Memory.Pending.Update(ref _pendingBytes, hasLeader ? pendingBytes : 0);
    }

    public void AccountBuffers(long entryBytes, long positionBytes)
    {
        turn.Memory.Entries.Update(ref _entryBytes, entryBytes);
        turn.Memory.Positions.Update(ref _positionBytes, positionBytes);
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
        long memory = member.HoldsData ? report.MemoryBytes : long.MaxValue;
        _peers.Add(new PeerResources(from, report.HasKeyQuota ? memory : long.MaxValue, memory, report.IsDiskFull)
        {
            LowDiskUntil = report.IsDiskLow && member.HoldsData ? turn.Now + LowDiskLifetime : null,
        });
        if (report.WantsReply)
        {
            Report(membership, wantsReply: false);
        }
    }

    public void MembersAre(Membership membership) => _peers.RemoveAll(peer => membership.Find(peer.Id) is null);

    /// <summary>Finds a data member with <see cref="TurnContext.IsDiskLow"/>; none if there is none. Only recent
    /// reports count, so the caller must <see cref="Poll"/> every few seconds.</summary>
    public NodeId FindLowDisk()
    {
        foreach (PeerResources peer in _peers)
        {
            if (peer.LowDiskUntil is { } until && turn.Now < until)
            {
                return peer.Id;
            }
        }

        return turn.IsDiskLow ? self : NodeId.None;
    }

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
        long allowance = _hasKeysOnDisk ? ResourceReport.WithoutQuota(OwnAllowance) : OwnAllowance;
        ResourceReport report = new(group, allowance, turn.IsDiskFull, wantsReply);
        ResourceReport? low = turn.IsDiskLow
            ? new(group, allowance, turn.IsDiskFull, wantsReply) { IsDiskLow = true }
            : null;
        foreach (RaftMember member in membership.Members)
        {
            if (member.Id != self && turn.Transport.IsConnectedTo(member.Id))
            {
                turn.Messages.Send(
                    member.Id,
                    low is not null && turn.Transport.Supports(member.Id, Feature.WaitingRetention) ? low : report);
            }
        }
    }

    private readonly record struct PeerResources(NodeId Id, long Allowance, long MemoryBytes, bool IsDiskFull)
    {
        public Instant? LowDiskUntil { get; init; }
    }
}
