using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;
using Replication.Transport;

namespace Replication.Groups;

/// <content>Proposals: how they wait, enter the log or go to the leader, and how they end.</content>
internal sealed partial class ReplicaGroup
{
    private readonly Propose _propose = new();
    private readonly List<Proposal> _admitted = [];
    private readonly WaitingProposals _waiting = new();
    private readonly PendingProposals _pending = new();
    private readonly ForwardedProposals _forwards;
    private readonly Acknowledgements _acknowledgements;
    private readonly SortedDictionary<NodeId, ForwardWindow> _seen = [];
    private EntryHeader[] _headers = new EntryHeader[16];
    private Instant _forwardAgainAt;
    private ProposalResult _proposalResult;
    private int _appendedCount;
    private int _expected;
    private int _lastCallers;
    private Instant _flushedAt;
    private long _writingBytes;
    private bool _isLogFull;
    private bool _isShortOfRoom;

    private long PendingBytes => _pending.Bytes + _forwards.Bytes;

    private long PendingBytesMax =>
        IsLeader ? Math.Min(_settings.PendingBytesMax, _admission.PendingBytesMax) : _settings.PendingBytesMax;

    /// <summary>A proposal arrived; it enters the log, goes to the leader, or waits for room.</summary>
    /// <param name="proposal">The proposal.</param>
    public void Enqueue(Proposal proposal)
    {
        Executor.MarkReady(this);
        if ((_waiting.Count >= GroupSettings.WaitingMax || _waiting.Bytes >= _settings.WaitingBytesMax)
            && !proposal.GoesFirst)
        {
            Reject(proposal, RejectReason.Overloaded);
            return;
        }

        _waiting.Add(proposal);
    }

    /// <summary>Looks again whether the log may grow.</summary>
    private void UpdateLogFull()
    {
        // It opens again a tenth below the limit, so that it does not flutter. The last entry doesn't count: one as
        // large as the limit would close the log for good, since it only goes when another follows it.
        bool isFull = _log.GivableBytes > (_isLogFull ? _settings.LogBytesMax / 10 * 9 : _settings.LogBytesMax);
        if (isFull == _isLogFull)
        {
            return;
        }

        _isLogFull = isFull;
        if (!isFull)
        {
            _turn.Logger.LogHasRoom(Name, _log.Bytes);
            return;
        }

        _turn.Logger.LogIsFull(Name, _log.Bytes, _settings.LogBytesMax, _applier.CheckpointId.Index.Value);
    }

    private void AdmitProposals()
    {
        if (IsLeader && !_waiting.IsEmpty && _waiting.Count < GroupSettings.TogetherMax && Executor.IsFlushing
            && !_turn.IsStopping)
        {
            // The next flush can't begin before this one is over: whoever comes until then shares it, and the messages
            // to the followers.
            Executor.WaitForFlush(this);
            return;
        }

        if (IsGathering)
        {
            return;
        }

        if (IsLeader && !_waiting.IsEmpty)
        {
            _admission.Update(_status.Membership, _core.Peers);
        }

        while (_waiting.First is { } proposal)
        {
            if (Refusal(proposal) is var reason and not RejectReason.None)
            {
                Reject(_waiting.RemoveFirst(), reason);
            }
            else if (!HasRoomFor(proposal) || (IsHeld && !proposal.GoesFirst))
            {
                _isShortOfRoom = true;
                return;
            }
            else if (IsLeader && _status.TransferTarget.IsNone)
            {
                if (ProposeWaiting() == GroupSettings.ProposeEntriesMax)
                {
                    // The other groups have their turn first.
                    Executor.MarkReady(this);
                    return;
                }
            }
            else if (!IsLeader && CanForward)
            {
                Forward(_waiting.RemoveFirst());
            }
            else
            {
                return;
            }
        }
    }

    // Behind a batch come most of its callers again: the first few of them would cost all nodes a round of their own.
    // Groups that take turns share their rounds without that.
    private bool IsGathering => IsLeader && !_turn.IsStopping && Executor.Proposer == this
        && _waiting.First is { } first && IsFewOfExpected(_waiting.Count) && _turn.Now < GatherEnd(first);

    private bool IsFewOfExpected(int count) => count * 8 < _expected * 7;

    private Instant GatherEnd(Proposal first) => !Executor.IsDiskSlow
        ? first.ArrivedAt + GroupSettings.GatherTime(_expected, first.LentPayload.Length)
        : (first.ArrivedAt > _flushedAt ? first.ArrivedAt : _flushedAt) + GroupSettings.GatherMax;

    // What can't succeed here is refused at once, with nothing in any log.
    private RejectReason Refusal(Proposal proposal)
    {
        if (_turn.IsStopping)
        {
            return RejectReason.Stopping;
        }

        if (!IsLeader)
        {
            return _settings.ForwardWrites && proposal.RequiredTerm == Term.Zero
                ? RejectReason.None : RejectReason.NotLeader;
        }

        if (proposal.RequiredTerm != Term.Zero && proposal.RequiredTerm != _status.CurrentTerm)
        {
            return RejectReason.NotLeader;
        }

        if (_admission.Check(proposal.LentPayload) is var limit and not RejectReason.None)
        {
            return limit;
        }

        if (!_acknowledgements.CanMeet(proposal.Acknowledgement))
        {
            return RejectReason.CopyRuleUnmet;
        }

        UpdateLogFull();
        return _isLogFull ? RejectReason.LogFull : RejectReason.None;
    }

    private bool IsHeld => IsLeader && _duties?.HoldsWrites(this, _turn) == true;

    private bool CanForward => !_status.Leader.IsNone && _turn.Now >= _forwardAgainAt;

    // A disk that writes checkpoints more slowly than clients write must not fill the memory.
    private bool IsBehindWithCheckpoints =>
        _applier.UnwrittenBytes / GroupSettings.UnwrittenCheckpointsMax > _settings.CheckpointLogBytes;

    // Callers retry after a timeout, so the backlog of a slow state machine would otherwise grow without end.
    private bool IsBehindWithApplying => _pending.HasExpired && AppliedId.Index < ApplicableIndex;

    private bool HasRoomFor(Proposal proposal)
    {
        if (IsLeader
            && (IsBehindWithCheckpoints || IsBehindWithApplying || _writingBytes >= GroupSettings.WritingBytesMax))
        {
            return false;
        }

        long pending = PendingBytes;
        return pending == 0 || pending + proposal.LentPayload.Length <= PendingBytesMax;
    }

    // All that wait become one input of the core, and so one message per peer and one write; tells how many.
    private int ProposeWaiting()
    {
        _admitted.Clear();
        _appendedCount = 0;
        if (MembershipRequest.IsOne(_waiting.First!.LentPayload.Span))
        {
            ProposeMembership(_waiting.RemoveFirst());
            return 1;
        }

        TakeWaiting();
        int callers = _admitted.Count;
        if (callers > 0)
        {
            Expect(callers);
            ProposeAdmitted();
        }

        return callers;
    }

    private void TakeWaiting()
    {
        long bytes = PendingBytes;
        long writing = _writingBytes;
        while (_waiting.First is { } proposal && _admitted.Count < GroupSettings.ProposeEntriesMax
            && writing < GroupSettings.WritingBytesMax
            && !MembershipRequest.IsOne(proposal.LentPayload.Span))
        {
            if ((bytes > 0 && bytes + proposal.LentPayload.Length > PendingBytesMax)
                || _admission.Check(proposal.LentPayload) != RejectReason.None
                || !_acknowledgements.CanMeet(proposal.Acknowledgement) || _admitted is [{ GoesFirst: true }])
            {
                break;
            }

            if (proposal.RequiredTerm != Term.Zero && proposal.RequiredTerm != _status.CurrentTerm)
            {
                break;
            }

            _waiting.RemoveFirst();
            if (proposal.TryTake())
            {
                bytes += proposal.LentPayload.Length;
                writing += WalRecord.EntryHeadBytes + proposal.LentPayload.Length;
                _admitted.Add(proposal);
            }
        }
    }

    // On a slow disk two parts of the callers take turns. Few are worth waiting for all together, if they can be back
    // in time and were not waited for in vain; of many, the part before this one comes next.
    private void Expect(int callers)
    {
        int all = callers + _pending.Callers;
        _expected = !Executor.IsDiskSlow ? callers
            : all < GroupSettings.JoinMax && !IsFewOfExpected(callers) ? all
            : Math.Min(callers, _lastCallers);
        _lastCallers = callers;
        Executor.Proposer = this;
    }

    private void ProposeAdmitted()
    {
        if (_admitted.Count > 1 && _machine.Merger is { } commands)
        {
            _turn.Merger.Merge(_admitted, commands, _settings);
        }

        _propose.Entries = HeadersOfAdmitted();
        Step(_propose);
        if (_proposalResult != ProposalResult.Accepted)
        {
            foreach (Proposal refused in _admitted)
            {
                Reject(refused, ReasonOf(_proposalResult));
            }
        }

        _admitted.Clear();
    }

    private void ProposeMembership(Proposal proposal)
    {
        if (!proposal.TryTake())
        {
            return;
        }

        if (proposal is ForwardedIn forwarded && _status.Membership.Find(forwarded.From) is null)
        {
            Reject(proposal, RejectReason.NotLeader);
            return;
        }

        Membership request = MembershipRequest.TryRead(proposal.Payload)!;
        if (!request.Outgoing.SequenceEqual(_status.Membership.Members))
        {
            Reject(proposal, RejectReason.MembershipChangeInProgress);
            return;
        }

        _admitted.Add(proposal);
        Step(new ChangeMembership(request.Leave()));
        if (_proposalResult == ProposalResult.MembershipUnchanged)
        {
            proposal.Complete(new ProposalCompletion { Outcome = WriteOutcome.Committed, Leader = _status.Leader });
        }
        else if (_proposalResult != ProposalResult.Accepted)
        {
            Reject(proposal, ReasonOf(_proposalResult));
        }

        _admitted.Clear();
    }

    private static RejectReason ReasonOf(ProposalResult result) => result switch
    {
        ProposalResult.NotLeader => RejectReason.NotLeader,
        ProposalResult.MembershipChangeInProgress => RejectReason.MembershipChangeInProgress,
        ProposalResult.MemberNotCaughtUp => RejectReason.MemberNotCaughtUp,
        ProposalResult.MajorityNotActive => RejectReason.MajorityNotActive,
        ProposalResult.CommitRuleUnmet => RejectReason.CopyRuleUnmet,
        ProposalResult.WitnessCantTurn => RejectReason.WitnessCantTurn,
        _ => RejectReason.TransferInProgress,
    };

    private ReadOnlyMemory<EntryHeader> HeadersOfAdmitted()
    {
        if (_headers.Length < _admitted.Count)
        {
            _headers = new EntryHeader[_admitted.Capacity];
        }

        for (int i = 0; i < _admitted.Count; i++)
        {
            _headers[i] = new EntryHeader(_status.CurrentTerm, EntryKind.Command, _admitted[i].Payload.Length);
        }

        return _headers.AsMemory(0, _admitted.Count);
    }

    private void AppendProposed(LogIndex index, Proposal proposal, Membership? membership)
    {
        if (membership is null)
        {
            (HybridTimestamp after, bool isTentative) = _duties?.Inspect(proposal.Payload) ?? default;
            _log.RaiseTimestamp(LogClock.CanFollow(after, _turn.UtcUnixMilliseconds) ? after : default);
            _log.RaiseTimestamp(_guard?.FloorOf(proposal.Payload) ?? default);
            AppendOwn(index, EntryKind.Command, proposal.Payload);
            if (isTentative)
            {
                proposal.Expire(new LogId(_status.CurrentTerm, index));
            }
        }
        else
        {
            AppendOwn(index, EntryKind.Membership, MembershipCodec.Write(membership));
        }

        _pending.Add(new LogId(_status.CurrentTerm, index), proposal);
        _appendedCount++;
    }

    private void Forward(Proposal proposal)
    {
        if (!proposal.TryTake())
        {
            return;
        }

        long requestId = _forwards.Add(proposal, _status.Leader);
        bool isTraced = proposal.TraceParent is not null
            && _turn.Transport.ProtocolVersionOf(_status.Leader) >= ForwardedProposal.TracedVersion;
        _turn.Messages.Send(_status.Leader, new ForwardedProposal(Id, requestId, _status.CurrentTerm, proposal.Payload)
        {
            Acknowledgement = proposal.Acknowledgement,
            TraceParent = isTraced ? proposal.TraceParent : null,
        });
    }

    private void ReceiveForwarded(NodeId from, ForwardedProposal message)
    {
        if (!_seen.TryGetValue(from, out ForwardWindow? window))
        {
            window = new ForwardWindow();
            _seen.Add(from, window);
        }

        // A newer release may forward what this one can't execute: in the log it would stop every node.
        if (!window.TryAccept(message.RequestId) || !IsKnown(message.Command))
        {
            _turn.Metrics.Dropped();
            return;
        }

        new ForwardedIn(this, _turn.Messages, from, message).Deliver(Executor);
    }

    private bool IsKnown(ReadOnlyMemory<byte> command) => MembershipRequest.IsOne(command.Span)
        ? MembershipRequest.TryRead(command) is not null
        : _machine.CanApply(command);

    private void ReceiveAnswer(NodeId from, ForwardedProposalReply reply)
    {
        bool isElsewhere = reply.Result is
        {
            Outcome: WriteOutcome.Rejected,
            Reason: RejectReason.NotLeader or RejectReason.TransferInProgress or RejectReason.Stopping,
        };
        if (!isElsewhere)
        {
            _forwards.Answer(from, reply.RequestId, reply.Result);
            return;
        }

        // It entered no log and never can: the term it was meant for is over. It waits for the next leader, within
        // its time.
        if (_forwards.TakeBack(from, reply.RequestId) is not { } proposal)
        {
            return;
        }

        if (_turn.Now >= proposal.ArrivedAt + _settings.LeaderWait)
        {
            // Not the leader's reason: to the caller it would be this node that stops.
            proposal.Complete(reply.Result with { Reason = RejectReason.NotLeader });
            return;
        }

        if (from == _status.Leader)
        {
            _forwardAgainAt = _turn.Now + _core.Config.HeartbeatInterval;
        }

        _waiting.Add(proposal);
    }

    private void ExpireProposals()
    {
        Instant now = _turn.Now;
        Instant arrivedBefore = new(Math.Max(-1, now.Nanoseconds - (_settings.WriteTimeout.Ticks * 100)));
        _pending.Expire(arrivedBefore);
        _acknowledgements.Release(arrivedBefore);
        _forwards.Expire(arrivedBefore);
        while (_waiting.First is { } proposal && now >= proposal.ArrivedAt + WaitMax)
        {
            RejectReason reason = !IsLeader && _status.Leader.IsNone ? RejectReason.NotLeader
                : IsLeader && !_status.TransferTarget.IsNone ? RejectReason.TransferInProgress
                : !IsLeader && HasRoomFor(proposal) ? RejectReason.NotLeader
                : RejectReason.Overloaded;
            Reject(_waiting.RemoveFirst(), reason);
        }
    }

    // A proposal waits longer for room than for a leader.
    private TimeSpan WaitMax => !IsLeader && _status.Leader.IsNone && _settings.LeaderWait < _settings.WriteTimeout
        ? _settings.LeaderWait
        : _settings.WriteTimeout;

    private Instant ProposalDeadline()
    {
        Instant deadline = Instant.Never;
        if (_pending.OldestUnexpired is { } pending)
        {
            deadline = pending.ArrivedAt + _settings.WriteTimeout;
        }

        if (_acknowledgements.OldestArrivedAt is { } held)
        {
            deadline = Instant.Min(deadline, held + _settings.WriteTimeout);
        }

        if (_forwards.Oldest is { } forwarded)
        {
            deadline = Instant.Min(deadline, forwarded.ArrivedAt + _settings.WriteTimeout);
        }

        if (_waiting.First is { } waiting)
        {
            deadline = Instant.Min(deadline, IsGathering ? GatherEnd(waiting) : waiting.ArrivedAt + WaitMax);
            if (_forwardAgainAt > _turn.Now)
            {
                deadline = Instant.Min(deadline, _forwardAgainAt);
            }
        }

        return deadline;
    }

    private void Reject(Proposal proposal, RejectReason reason)
    {
        _turn.Metrics.Rejected(Name, proposal.Callers, reason);
        if (proposal.TryTake())
        {
            proposal.Complete(new ProposalCompletion
            {
                Outcome = WriteOutcome.Rejected,
                Reason = reason,
                Leader = _status.Leader,
            });
        }
    }

    private void FailProposals(Exception error)
    {
        // A step that threw may have taken some of its proposals into the log, or not.
        for (int i = _appendedCount; i < _admitted.Count; i++)
        {
            _admitted[i].Complete(new ProposalCompletion { Outcome = WriteOutcome.Indeterminate });
        }

        _admitted.Clear();
        _acknowledgements.Clear();
        _pending.Clear(_status.Leader);
        _forwards.Clear();
        while (!_waiting.IsEmpty)
        {
            _waiting.RemoveFirst().Refuse(error);
        }
    }
}
