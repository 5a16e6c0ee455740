using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>Holds a group's proposals until each is rejected, forwarded to the leader, or put into a batch.</summary>
internal sealed class ProposalQueue(
    GroupContext group, ProposalGate gate, BatchPacing pacing, ProposalBatch batch, ProposalForwarder forwarder,
    PendingProposals pending)
{
    private readonly WaitingProposals _waiting = new();
    private bool _isShortOfRoom;

    public bool IsEmpty => _waiting.IsEmpty;

    public long WaitingBytes => _waiting.Bytes;

    /// <summary>Gets when the oldest proposal may go ahead or times out.</summary>
    public Instant Deadline => _waiting.First is not { } first
        ? Instant.Never
        : Instant.Min(
            pacing.WaitsForCallers(_waiting) ? pacing.WaitEnd(first) : first.ArrivedAt + WaitMax, forwarder.ResumesAt);

    private long InFlightBytes => pending.Bytes + forwarder.Bytes;

    private bool HasNoLeader => !group.Raft.IsLeader && !forwarder.ReachesLeader;

    // A proposal waits longer for room than for a leader.
    private TimeSpan WaitMax => HasNoLeader && group.Settings.LeaderWait < group.Settings.WriteTimeout
        ? group.Settings.LeaderWait
        : group.Settings.WriteTimeout;

    /// <summary>Adds a new proposal, or rejects it if the queue is full.</summary>
    public void Enqueue(Proposal proposal)
    {
        group.Slot.Wake();
        if ((_waiting.Count >= GroupSettings.WaitingMax || _waiting.Bytes >= group.Settings.WaitingBytesMax
                || group.Turn.Memory.Waiting.IsExceededBy(_waiting.Bytes))
            && !proposal.GoesFirst)
        {
            proposal.Reject(RejectReason.Overloaded, group);
            return;
        }

        _waiting.Add(proposal);
    }

    /// <summary>Takes back a forwarded proposal that the leader refused.</summary>
    public void Requeue(Proposal proposal) => _waiting.Add(proposal);

    /// <summary>Prepares this turn's calls of <see cref="NextBatch"/>.</summary>
    /// <returns>False if the proposals should wait for others to join them.</returns>
    public bool TryBeginDraining()
    {
        if (pacing.WaitsForFlush(_waiting))
        {
            group.Slot.WakeAfterFlush();
            return false;
        }

        if (_waiting.IsEmpty || pacing.WaitsForCallers(_waiting))
        {
            return false;
        }

        if (group.Raft.IsLeader)
        {
            gate.Refresh();
        }

        return true;
    }

    /// <summary>Rejects, forwards or batches the waiting proposals, in order.</summary>
    /// <returns>The core's input for a batch; null once the rest must wait.</returns>
    public RaftInput? NextBatch()
    {
        RaftView raft = group.Raft;
        while (_waiting.First is { } proposal)
        {
            if (gate.Refusal(proposal) is var reason and not RejectReason.None)
            {
                _waiting.RemoveFirst().Reject(reason, group);
            }
            else if (!gate.HasRoomFor(proposal, InFlightBytes) || gate.Holds(proposal))
            {
                _isShortOfRoom = true;
                break;
            }
            else if (raft.IsLeader && raft.Status.TransferTarget.IsNone)
            {
                if (FillBatch(proposal) is { } input)
                {
                    return input;
                }
            }
            else if (!raft.IsLeader && forwarder.CheckRoute())
            {
                forwarder.Forward(_waiting.RemoveFirst());
            }
            else
            {
                break;
            }
        }

        return null;
    }

    /// <summary>Asks for another turn if proposals wait for the room that applying has just freed.</summary>
    public void EntriesApplied()
    {
        if (_isShortOfRoom)
        {
            _isShortOfRoom = false;
            group.Slot.Wake();
        }
    }

    /// <summary>Rejects the proposals that have waited too long.</summary>
    public void Expire()
    {
        RaftView raft = group.Raft;
        while (_waiting.First is { } proposal && group.Turn.Now >= proposal.ArrivedAt + WaitMax)
        {
            RejectReason reason = HasNoLeader ? RejectReason.NotLeader
                : raft.IsLeader && !raft.Status.TransferTarget.IsNone ? RejectReason.TransferInProgress
                : !raft.IsLeader && gate.HasRoomFor(proposal, InFlightBytes) ? RejectReason.NotLeader
                : RejectReason.Overloaded;
            _waiting.RemoveFirst().Reject(reason, group);
        }
    }

    public void Fail(Exception error)
    {
        while (!_waiting.IsEmpty)
        {
            Proposal proposal = _waiting.RemoveFirst();
            if (error is GroupRemovedException { IsMoved: true } && proposal.RequiredTerm != Term.Zero)
            {
                // It belongs to a follower or to the leader's duties, which go on and take no exception.
                proposal.Reject(RejectReason.NotLeader, group);
            }
            else
            {
                proposal.Refuse(error);
            }
        }
    }

    private RaftInput? FillBatch(Proposal first)
    {
        if (MembershipRequest.IsOne(first.LentPayload.Span))
        {
            return batch.PrepareMembership(_waiting.RemoveFirst());
        }

        while (_waiting.First is { } proposal && batch.HasRoom && !MembershipRequest.IsOne(proposal.LentPayload.Span)
            && gate.MayJoinBatch(proposal, InFlightBytes + batch.Bytes) && !batch.IsExclusive)
        {
            batch.Add(_waiting.RemoveFirst());
        }

        if (batch.Callers == 0)
        {
            return null;
        }

        pacing.Proposing(batch.Callers, pending.Callers);
        return batch.PrepareCommands();
    }
}
