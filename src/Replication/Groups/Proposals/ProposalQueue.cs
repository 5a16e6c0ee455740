using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>Holds a group's proposals until each is rejected, forwarded to the leader, or put into a batch.</summary>
/// <remarks>Ordinary proposals keep their order, and so do urgent ones. One kind passes the other only if that is held
/// up. So do small proposals, if large ones have waited for the window for some time.</remarks>
internal sealed class ProposalQueue(
    GroupContext group, QueueAdmission admission, ProposalGate gate, BatchPacing pacing, ProposalBatch batch,
    ProposalForwarder forwarder, PendingProposals pending)
{
    private const long MinWindowBytes = 2 << 20;
    private const int SweepsPerLeaderWait = 4;

    private static readonly TimeSpan PassAfter = TimeSpan.FromMilliseconds(500);

    private readonly WaitingProposals _waiting = new();
    private readonly WriteWindow _window = new(MinWindowBytes, long.MaxValue);
    private bool _isShortOfRoom;
    private Instant? _lackedRoomAt;
    private Instant _sweepAt;

    public bool IsEmpty => _waiting.IsEmpty;

    /// <summary>Gets when the oldest proposal may go ahead or times out.</summary>
    public Instant Deadline => _waiting.First is not { } first
        ? Instant.Never
        : Instant.Min(
            pacing.WaitsForCallers(_waiting) ? pacing.WaitEnd(first) : first.ArrivedAt + WaitOf(first),
            Instant.Min(forwarder.ResumesAt, NeedsSweep ? _sweepAt : Instant.Never));

    private bool HasNoLeader => !group.Raft.IsLeader && !forwarder.ReachesLeader;

    // Proposals with a short wait may stand behind one with a long wait.
    private bool NeedsSweep => _waiting is { Count: > 1, First.AwaitsElection: true } && HasNoLeader;

    /// <summary>Adds a new proposal, or rejects it if the queue is full.</summary>
    public void Enqueue(Proposal proposal)
    {
        group.Slot.Wake();
        if (admission.CannotAwaitLeader(proposal, _waiting))
        {
            // Unlike Overloaded, this sends a client to another node.
            proposal.Reject(RejectReason.NotLeader, group);
        }
        else if (!admission.TryAdd(proposal, _waiting))
        {
            proposal.Reject(RejectReason.Overloaded, group);
        }
    }

    /// <inheritdoc cref="QueueAdmission.Account"/>
    public void Account() => admission.Account(_waiting);

    /// <summary>Takes back a proposal that must be sent again.</summary>
    public void Requeue(Proposal proposal)
    {
        group.Slot.Wake();
        _waiting.Return(proposal);
    }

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

        MeasureLoad();
        return true;
    }

    /// <summary>Tells the window for large writes what is in flight.</summary>
    public void MeasureLoad()
    {
        long inFlight = pending.Bytes + forwarder.Bytes;
        long ended = pending.AddedBytes + forwarder.AddedBytes - inFlight;
        _window.Observe(ended, inFlight, group.Turn.Now - default(Instant));
    }

    /// <summary>Rejects, forwards or batches the waiting proposals, in order.</summary>
    /// <returns>The core's input for a batch; null once the rest must wait.</returns>
    public RaftInput? NextBatch()
    {
        RaftView raft = group.Raft;
        bool isWindowFull = false;
        while ((isWindowFull ? _waiting.FirstUrgent : Next()) is { } proposal)
        {
            if (gate.Refusal(proposal) is var reason and not RejectReason.None)
            {
                _waiting.Remove(proposal).Reject(reason, group);
            }
            else if (!HasRoomFor(proposal))
            {
                (_isShortOfRoom, _lackedRoomAt) = (true, group.Turn.Now);
                break;
            }
            else if (gate.Holds(proposal))
            {
                _isShortOfRoom = true;
                break;
            }
            else if (IsTooLate(proposal))
            {
                _waiting.Remove(proposal).Reject(RejectReason.Overloaded, group);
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
                if (forwarder.TryReserve(proposal))
                {
                    forwarder.Forward(_waiting.Remove(proposal));
                }
                else
                {
                    (isWindowFull, _lackedRoomAt) = (true, group.Turn.Now);
                }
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
        while (_waiting.First is { } proposal && group.Turn.Now >= proposal.ArrivedAt + WaitOf(proposal))
        {
            RejectReason reason = HasNoLeader ? RejectReason.NotLeader
                : raft.IsLeader && !raft.Status.TransferTarget.IsNone ? RejectReason.TransferInProgress
                : !raft.IsLeader && HasRoomFor(proposal) && _lackedRoomAt != group.Turn.Now ? RejectReason.NotLeader
                : RejectReason.Overloaded;
            _waiting.Remove(proposal).Reject(reason, group);
        }

        if (NeedsSweep && group.Turn.Now >= _sweepAt)
        {
            _sweepAt = group.Turn.Now + (group.Settings.LeaderWait / SweepsPerLeaderWait);
            ItemList<Proposal> overdue = _waiting.RemoveOverdue(group.Turn.Now, group.Settings.LeaderWait);
            while (!overdue.IsEmpty)
            {
                overdue.RemoveFirst().Reject(RejectReason.NotLeader, group);
            }
        }
    }

    public void Fail(Exception error)
    {
        while (_waiting.First is { } proposal)
        {
            _waiting.Remove(proposal);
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

    // A caller that can try another node waits longer for room than for a leader.
    private TimeSpan WaitOf(Proposal proposal) =>
        !proposal.AwaitsElection && HasNoLeader && group.Settings.LeaderWait < group.Settings.WriteTimeout
            ? group.Settings.LeaderWait
            : group.Settings.WriteTimeout;

    private Proposal? Next()
    {
        Proposal? ordinary = _waiting.FirstOrdinary;
        if (ordinary is not null && !FitsWindow(ordinary, batchBytes: 0)
            && group.Turn.Now - ordinary.ArrivedAt >= PassAfter)
        {
            ordinary = _waiting.FirstSmall ?? ordinary;
        }

        if (_waiting.FirstUrgent is not { } urgent || ordinary is null)
        {
            return ordinary ?? _waiting.FirstUrgent;
        }

        bool isBacklog = !ordinary.GoesFirst && urgent.Place - ordinary.Place >= GroupSettings.ProposeEntriesMax;
        return !HasRoomFor(urgent) ? ordinary
            : isBacklog || !HasRoomFor(ordinary) || urgent.Place <= ordinary.Place ? urgent
            : ordinary;
    }

    // The kinds count apart. Otherwise steady renewals would keep out a write that needs the whole limit.
    private long InFlightBeside(Proposal proposal)
    {
        long urgent = pending.UrgentBytes + forwarder.UrgentBytes;
        return proposal.IsUrgent ? urgent : pending.Bytes + forwarder.Bytes - urgent;
    }

    private bool HasRoomFor(Proposal proposal) =>
        gate.HasRoomFor(proposal, InFlightBeside(proposal)) && FitsWindow(proposal, batchBytes: 0);

    private bool FitsWindow(Proposal proposal, long batchBytes) =>
        !WaitingProposals.IsLarge(proposal) || proposal.IsDuty
        || _window.HasRoomBeside(InFlightBeside(proposal) + batchBytes);

    // Under lasting overload the oldest write is always about to time out. Each would be executed and reported as
    // indeterminate, and none would succeed. A resent write has nothing to lose by a wrong estimate.
    private bool IsTooLate(Proposal proposal) => proposal.ArrivedAt <= _lackedRoomAt && !proposal.IsDuty
        && _window.IsTooLate(
            proposal.Attempt.IsResent ? 0 : InFlightBeside(proposal) + proposal.LentPayload.Length,
            group.Turn.Now - proposal.ArrivedAt, group.Settings.WriteTimeout);

    // An urgent first proposal has skipped the checks that the ordinary ones behind it rely on.
    private bool MayJoinBatch(Proposal proposal, Proposal first) =>
        (proposal.IsUrgent ? !batch.IsFull : batch.HasRoom) && !batch.IsExclusive
        && (!first.IsUrgent || (HasRoomFor(proposal) && !IsTooLate(proposal)))
        && !MembershipRequest.IsOne(proposal.LentPayload.Span)
        && gate.MayJoinBatch(proposal, InFlightBeside(proposal) + batch.Bytes) && FitsWindow(proposal, batch.Bytes);

    private RaftInput? FillBatch(Proposal first)
    {
        if (MembershipRequest.IsOne(first.LentPayload.Span))
        {
            return batch.PrepareMembership(_waiting.Remove(first));
        }

        while (Next() is { } proposal && MayJoinBatch(proposal, first))
        {
            batch.Add(_waiting.Remove(proposal));
        }

        if (batch.Callers == 0)
        {
            return null;
        }

        pacing.Proposing(batch.Callers, pending.Callers);
        return batch.PrepareCommands();
    }
}
