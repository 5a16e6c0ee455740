using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>Sends a follower's proposals to the leader, and screens the ones that other nodes forward here.</summary>
internal sealed class ProposalForwarder(GroupContext group, ICheckpointedStateMachine machine, int bootId)
{
    private readonly ForwardedProposals _sent = new(bootId);
    private readonly SortedDictionary<NodeId, ForwardWindow> _seen = [];
    private Instant _retryAt;
    private PeerClaims? _claims;

    /// <summary>Gets the payload bytes that wait for the leader's response.</summary>
    public long Bytes => _sent.Bytes;

    public long AddedBytes => _sent.AddedBytes;

    public long UrgentBytes => _sent.UrgentBytes;

    public int Count => _sent.Count;

    public bool IsEmpty => _sent.IsEmpty;

    /// <summary>Gets whether a leader is known and messages to it can leave.</summary>
    public bool ReachesLeader =>
        group.Raft.Status.Leader is { IsNone: false } leader && group.Turn.Transport.IsConnectedTo(leader);

    /// <summary>Gets when forwarding resumes after a refusal; never if it is not paused.</summary>
    public Instant ResumesAt => _retryAt > group.Turn.Now ? _retryAt : Instant.Never;

    /// <summary>Gets when the oldest forwarded proposal times out.</summary>
    public Instant Deadline =>
        _sent.Oldest is { } oldest ? oldest.ArrivedAt + group.Settings.WriteTimeout : Instant.Never;

    /// <summary>Tells whether a proposal may be forwarded now. Without a connection it must wait: the transport
    /// would drop it, and its outcome would be unknown.</summary>
    public bool CheckRoute()
    {
        if (group.Raft.Status.Leader.IsNone || group.Turn.Now < _retryAt)
        {
            return false;
        }

        if (ReachesLeader)
        {
            return true;
        }

        _retryAt = group.Turn.Now + (group.Raft.Config.HeartbeatInterval / 10);
        return false;
    }

    /// <summary>Takes room for a proposal in the node's window to the leader.</summary>
    public bool TryReserve(Proposal proposal)
    {
        _claims ??= new(
            group.Turn.Memory.Forwards, group.Turn.Home, peer => peer == group.Raft.Status.Leader ? Bytes : 0,
            _ => group.Slot.Wake());
        return proposal.IsUrgent || _claims.TryAdd(group.Raft.Status.Leader, proposal.LentPayload.Length);
    }

    /// <inheritdoc cref="PeerClaims.Account"/>
    public void Account() => _claims?.Account();

    public void TrimExcess() => _sent.TrimExcess();

    public void Forward(Proposal proposal)
    {
        if (!proposal.TryTake())
        {
            return;
        }

        proposal.Stamp();
        ReadOnlyMemory<byte> entry = proposal.Entry;
        ref readonly RaftStatus status = ref group.Raft.Status;
        long requestId = _sent.Add(proposal, status.Leader);
        ForwardedProposal message = new(group.Id, requestId, status.CurrentTerm, entry)
        {
            Acknowledgement = MembershipRequest.IsOne(proposal.Payload.Span)
                ? proposal.Acknowledgement
                : Acknowledgements.Combine(proposal.Acknowledgement, group.Settings.OwnCommitRule),
            TraceParent = proposal.TraceParent,
        };
        group.Turn.Messages.Send(status.Leader, message);
    }

    /// <summary>Tells whether a forwarded proposal is new and this release can apply it. A command of a newer release
    /// would stop every node once it is in the log.</summary>
    public bool TryAccept(NodeId from, ForwardedProposal message)
    {
        if (!_seen.TryGetValue(from, out ForwardWindow? window))
        {
            window = new ForwardWindow();
            _seen.Add(from, window);
        }

        return window.TryAccept(message.RequestId) && (MembershipRequest.IsOne(message.Command.Span)
            ? MembershipRequest.TryRead(message.Command) is not null
            : machine.CanApply(message.Command));
    }

    /// <summary>Handles the leader's response.</summary>
    /// <returns>The proposal, if it must wait for the next leader.</returns>
    public Proposal? Receive(NodeId from, ForwardedProposalReply reply)
    {
        // Only such a refusal proves that the proposal entered no log, so that it is safe to send again.
        bool isElsewhere = reply.Result is
        {
            Outcome: WriteOutcome.Rejected,
            Reason: RejectReason.NotLeader or RejectReason.TransferInProgress or RejectReason.Stopping,
        };
        if (!isElsewhere)
        {
            _sent.Answer(from, reply.RequestId, reply.Result);
            return null;
        }

        if (_sent.TakeBack(from, reply.RequestId) is not { } proposal)
        {
            return null;
        }

        TimeSpan wait = proposal.AwaitsElection ? group.Settings.WriteTimeout : group.Settings.LeaderWait;
        if (group.Turn.Now >= proposal.ArrivedAt + wait)
        {
            // The leader's reason would mislead: the caller would think that this node is stopping.
            proposal.Complete(reply.Result with { Reason = RejectReason.NotLeader });
            return null;
        }

        if (from == group.Raft.Status.Leader)
        {
            _retryAt = group.Turn.Now + group.Raft.Config.HeartbeatInterval;
        }

        return proposal;
    }

    /// <summary>Resumes forwarding, and ends what was sent to a former leader.</summary>
    public void LeadershipChanged(in RaftStatus before)
    {
        ref readonly RaftStatus status = ref group.Raft.Status;
        _retryAt = default;
        bool isNewTerm = before.CurrentTerm != status.CurrentTerm;
        if (isNewTerm || before.Leader != status.Leader)
        {
            _sent.LeaderIs(group.Raft.IsLeader || isNewTerm ? NodeId.None : status.Leader);
        }
    }

    /// <summary>Notices a leadership transfer in a message that the core is about to receive.</summary>
    public void Observe(RaftMessage message)
    {
        // A new leader's entries use another connection than its vote request, and may overtake it. After a real
        // failure, this node would have voted or timed out first.
        if (!_sent.IsEmpty && (message is TimeoutNow or RequestVote { IsLeadershipTransfer: true }
            || (message is AppendEntries or Heartbeat && message.Term > group.Raft.Status.CurrentTerm)))
        {
            _sent.LeadershipIsTransferred();
        }
    }

    public void Disconnected(NodeId peer) => _sent.Disconnected(peer);

    public void Expire(Instant arrivedBefore) => _sent.Expire(arrivedBefore);

    /// <summary>Ends everything as indeterminate.</summary>
    public void Clear()
    {
        _sent.Clear();
        _claims?.Close();
    }
}
