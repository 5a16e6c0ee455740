using Replication.Groups.Persistence;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Wal;

namespace Replication.Groups.Proposals;

/// <summary>The proposals that a leader gives the core in one step, and so in one flush and one message per
/// peer.</summary>
/// <remarks>It is reused: a Prepare method builds the core's input, <see cref="Append"/> runs if the core accepts it,
/// and <see cref="Finish"/> empties the batch.</remarks>
internal sealed class ProposalBatch(
    GroupContext group, GroupLogWriter writer, PendingProposals pending, ICheckpointedStateMachine machine,
    IGroupDuties? duties, IWriteGuard? guard)
{
    private readonly Propose _input = new();
    private readonly List<Proposal> _proposals = [];
    private EntryHeader[] _headers = new EntryHeader[16];
    private int _appended;
    private long _recordBytes;

    /// <summary>Gets how many proposals were added, before any are merged.</summary>
    public int Callers { get; private set; }

    /// <summary>Gets the payload bytes that were added.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets whether the batch has used up the group's share of a turn.</summary>
    public bool IsFull => Callers == GroupSettings.ProposeEntriesMax;

    /// <summary>Gets whether another proposal may be added.</summary>
    public bool HasRoom => !IsFull && writer.WritingBytes + _recordBytes < GroupSettings.WritingBytesMax;

    /// <summary>Gets whether the batch holds a proposal that must be proposed by itself.</summary>
    public bool IsExclusive => _proposals is [{ GoesFirst: true }];

    /// <summary>Adds a proposal, unless its caller has withdrawn it.</summary>
    public void Add(Proposal proposal)
    {
        if (proposal.TryTake())
        {
            proposal.Stamp();
            Callers++;
            Bytes += proposal.LentPayload.Length;
            _recordBytes += WalRecord.EntryHeadBytes + proposal.LentPayload.Length;
            _proposals.Add(proposal);
        }
    }

    /// <summary>Merges the added commands where possible, and builds the core's input.</summary>
    public RaftInput PrepareCommands()
    {
        // A new leader that has not applied the gate's entry yet would merge stamped writes in an older format.
        if (_proposals.Count > 1
            && (!machine.WriteBasis.IsNone || _proposals.TrueForAll(static each => each.Attempt.IsNone))
            && machine.Merger is { } commands)
        {
            group.Turn.Merger.Merge(_proposals, commands, group.Settings);
        }

        if (_headers.Length < _proposals.Count)
        {
            _headers = new EntryHeader[_proposals.Capacity];
        }

        Term term = group.Raft.Status.CurrentTerm;
        for (int i = 0; i < _proposals.Count; i++)
        {
            _headers[i] = new EntryHeader(term, EntryKind.Command, _proposals[i].Entry.Length);
        }

        _input.Entries = _headers.AsMemory(0, _proposals.Count);
        return _input;
    }

    /// <summary>Builds the core's input for a membership change, which is a batch by itself.</summary>
    /// <returns>Null if the proposal was withdrawn or is rejected.</returns>
    public RaftInput? PrepareMembership(Proposal proposal)
    {
        if (!proposal.TryTake())
        {
            return null;
        }

        Membership current = group.Raft.Status.Membership;
        if (proposal is ForwardedIn forwarded && current.Find(forwarded.From) is null)
        {
            proposal.Reject(RejectReason.NotLeader, group);
            return null;
        }

        Membership request = MembershipRequest.TryRead(proposal.Payload)!;
        if (!request.Outgoing.SequenceEqual(current.Members))
        {
            proposal.Reject(RejectReason.MembershipChangeInProgress, group);
            return null;
        }

        if (proposal.Group.Repair?.Grants.Refusal(request.Leave()) is { } reason)
        {
            proposal.Reject(reason, group);
            return null;
        }

        _proposals.Add(proposal);
        return new ChangeMembership(request.Leave());
    }

    /// <summary>Appends the batch to the log at the indexes that the core assigned, and makes it pending.</summary>
    public void Append(RaftOutput output)
    {
        for (LogIndex index = output.AppendFirst; index <= output.AppendLast; index = index.Next())
        {
            Proposal proposal = _proposals[(int)(index - output.AppendFirst)];
            LogId id = new(group.Raft.Status.CurrentTerm, index);
            if (output.Membership is { } membership)
            {
                writer.AppendOwn(index, EntryKind.Membership, MembershipCodec.Write(membership));
            }
            else
            {
                AppendCommand(id, proposal);
            }

            pending.Add(id, proposal);
            _appended++;
        }
    }

    /// <summary>Ends the proposals if the core did not accept them, and empties the batch.</summary>
    public void Finish(ProposalResult result)
    {
        if (result == ProposalResult.MembershipUnchanged)
        {
            _proposals[0].Complete(
                new ProposalCompletion { Outcome = WriteOutcome.Committed, Leader = group.Raft.Status.Leader });
        }
        else if (result != ProposalResult.Accepted)
        {
            foreach (Proposal refused in _proposals)
            {
                refused.Reject(ReasonOf(result), group);
            }
        }

        Clear();
    }

    /// <summary>Ends the proposals of a step that threw. Those that are not pending may still have entered the
    /// log.</summary>
    public void Fail()
    {
        for (int i = _appended; i < _proposals.Count; i++)
        {
            _proposals[i].Complete(new ProposalCompletion { Outcome = WriteOutcome.Indeterminate });
        }

        Clear();
    }

    public void TrimExcess()
    {
        _proposals.TrimExcess();
        (_headers, _input.Entries) = ([], default);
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

    private void AppendCommand(LogId id, Proposal proposal)
    {
        (HybridTimestamp after, bool isTentative) = duties?.Inspect(proposal.Payload) ?? default;
        writer.RaiseTimestamp(LogClock.CanFollow(after, group.Turn.UtcUnixMilliseconds) ? after : default);
        writer.RaiseTimestamp(guard?.FloorOf(proposal.Payload) ?? default);
        writer.AppendOwn(id.Index, EntryKind.Command, proposal.Entry);
        if (isTentative)
        {
            proposal.Expire(id);
        }
    }

    private void Clear()
    {
        _proposals.Clear();
        (Callers, Bytes, _recordBytes, _appended) = (0, 0, 0, 0);
    }
}
