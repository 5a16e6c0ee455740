using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Snapshots;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Groups.Recovering;

/// <summary>What a recovery from lost nodes does to one replica, on its executor.</summary>
/// <remarks>A step returns whether its effect is durable, and is repeated until it is.</remarks>
internal sealed class ReplicaRecovery(ReplicaGroup replica, RaftCore core, GroupLog log)
{
    private RaftStatus Raft => replica.Raft;

    private NodeId Self => core.Config.NodeId;

    public ReplicaFacts Describe(GroupRecord record, IReadOnlyCollection<NodeId> lost)
    {
        (LogId last, Membership members) = (Raft.LastLogId, Raft.Membership);
        RaftMember? self = members.Find(Self) ?? core.MembershipAt(Raft.CommitIndex).Find(Self)
            ?? core.MembershipAt(Raft.CompactedIndex).Find(Self);
        RaftMember alone = (self ?? new RaftMember(Self)) with { Role = MemberRole.Voter };
        RaftMember[] survivors = [.. members.Members.Where(member => !lost.Contains(member.Id))];

        // The first entry of a log is never a command. A state machine that has had none cannot be emptied instead.
        int blank = record.Kind == GroupKind.StateMachine ? 0 : 1;
        ReplicaTraits traits = If(replica.IsWitness, ReplicaTraits.Witness)
            | If(Raft.Role == RaftRole.Leader, ReplicaTraits.Leader)
            | If(core.IsEligible, ReplicaTraits.Eligible)
            | If(self is not null && last.Index.Value > blank, ReplicaTraits.Complete)
            | If(replica.Repair is { Damage: not null }, ReplicaTraits.Damaged)
            | If(core.Config.CommitRule.Obstacle([alone]) is not null, ReplicaTraits.UnableAlone)
            | If(core.Config.CommitRule.Obstacle(survivors) is not null, ReplicaTraits.UnableWithSurvivors)
            | If(members.Members.Count > 0 && Raft.MembershipIndex == LogIndex.Zero, ReplicaTraits.HasFounders);
        LogId committed = new(core.TermAt(Raft.CommitIndex), Raft.CommitIndex);
        return new(Self, record, Raft.CurrentTerm, committed, core.ListTail(), log.LastTimestamp, members, traits);

        static ReplicaTraits If(bool holds, ReplicaTraits trait) => holds ? trait : ReplicaTraits.None;
    }

    /// <summary>Tells whether the replica may have a command that a history without this node lacks.</summary>
    /// <param name="kept">The last entry of that history.</param>
    /// <param name="committed">Up to where all logs agree with it.</param>
    public bool HasWritesBeyond(LogId kept, LogIndex committed)
    {
        if (replica.IsWitness || kept.IsAtLeastAsUpToDateAs(Raft.LastLogId))
        {
            return false;
        }

        bool holdsKept = kept.Index >= Raft.CompactedIndex && kept.Index <= Raft.LastLogId.Index
            && core.TermAt(kept.Index) == kept.Term;

        // The first entries of leaders and changes of members are no writes. A compacted entry may have been one.
        for (LogIndex index = (holdsKept ? kept.Index : committed).Next(); index <= log.LastIndex; index = index.Next())
        {
            if (index <= log.Base.Index || !log.TryGet(index, out LogEntry entry) || entry.Kind == EntryKind.Command)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Keeps the log as it is, also across restarts, until the recovered group has a leader.</summary>
    public bool Hold(long number)
    {
        Term hold = RecoveryTerms.HoldOf(number);
        if (Raft.CurrentTerm < hold)
        {
            Write(hold, Raft.LastLogId, []);
        }

        return (Raft.CurrentTerm > hold || replica.Snapshots.StopReceiving()) && core.IsDurable;
    }

    /// <summary>Replaces the state of a held replica.</summary>
    public bool Install(ReceivedSnapshot snapshot)
    {
        if (replica.AppliedId.Index < snapshot.Id.Index && replica.Snapshots.StopReceiving())
        {
            replica.Slot.Wake();
            ((ISnapshotOwner)replica.Snapshots).SnapshotReceived(snapshot);
        }

        return replica.AppliedId.Index >= snapshot.Id.Index && core.IsDurable;
    }

    /// <summary>Continues the group from this replica.</summary>
    /// <param name="number">The recovery.</param>
    /// <param name="kept">The last entry that stays.</param>
    /// <param name="command">A payload to apply before any new write; empty for none.</param>
    /// <param name="members">The members, of which only this node votes.</param>
    public bool Continue(long number, LogId kept, byte[] command, Membership members)
    {
        if (Awaits(number))
        {
            // Only the last entry ends the hold, so a torn write leaves the replica held.
            (Term hold, HybridTimestamp time) = (RecoveryTerms.HoldOf(number), log.LastTimestamp.Next(0));
            LogId end = EndOf(number, kept);
            Write(end.Term, kept,
            [
                new(new(hold, kept.Index + 1), command is [] ? EntryKind.NoOp : EntryKind.Command, time, command),
                new(new(hold, kept.Index + 2), EntryKind.Membership, time.Next(0), MembershipCodec.Write(members)),
                new(end, EntryKind.NoOp, time.Next(0).Next(0), default),
            ]);
        }

        return replica.AppliedId.Term > EndOf(number, kept).Term;
    }

    /// <summary>Starts the log of a witness anew, behind the entries of <see cref="Continue"/>.</summary>
    public bool RestartWitness(long number, LogId kept, Membership members)
    {
        if (Awaits(number))
        {
            replica.Slot.Wake();
            replica.Step(new WitnessRestarted(EndOf(number, kept), members));
        }

        return core.IsDurable;
    }

    /// <summary>Gives the other survivors their votes back, once they have the recovered log up to its end.</summary>
    public bool Promote(Membership target, LogId end)
    {
        if (Raft.Membership.Members.Count(member => member.Votes) > 1 || target.Members.Count(m => m.Votes) == 1)
        {
            return !Raft.Membership.IsJoint && Raft.CommitIndex >= Raft.MembershipIndex;
        }

        if (core.Peers.All(peer => !target.IsVoter(peer.Peer) || peer.MatchIndex >= end.Index))
        {
            Propose(MembershipRequest.ToPayload(target.Members, Raft.Membership));
        }

        return false;
    }

    /// <summary>Proposes an entry if this replica leads, and has applied its whole log or is the only voter.</summary>
    public void Propose(ReadOnlyMemory<byte> payload)
    {
        if (Raft.Role == RaftRole.Leader
            && (replica.AppliedId == Raft.LastLogId || Raft.Membership.Members.Count(member => member.Votes) == 1))
        {
            new Unawaited(Raft.CurrentTerm) { Group = replica, Payload = payload }.Deliver(replica.Executor);
        }
    }

    /// <summary>Gets the last of the entries that <see cref="Continue"/> writes.</summary>
    public static LogId EndOf(long number, LogId kept) => new(RecoveryTerms.HoldOf(number).Next(), kept.Index + 3);

    private bool Awaits(long number) =>
        RecoveryTerms.NumberOf(Raft.CurrentTerm) == number && RecoveryTerms.IsBehind(Raft.LastLogId, Raft.CurrentTerm);

    private void Write(Term term, LogId after, LogEntry[] entries)
    {
        AppendEntries message = new()
        {
            From = Self,
            To = Self,
            Term = term,
            PrevLogId = after,
            LastIndex = after.Index + entries.Length,
            CommitIndex = LogIndex.Zero,
            Entries = Array.ConvertAll(entries, entry => entry.Header),
        };
        replica.Slot.Wake();
        replica.Step(new RecoveryWritten(message), entries);
    }

    // The caller watches for the effect.
    private sealed class Unawaited(Term term) : Proposal
    {
        public override Term RequiredTerm => term;

        public override bool TryTake() => true;

        public override void Expire(LogId id)
        {
        }

        public override void Complete(in ProposalCompletion completion)
        {
        }
    }
}
