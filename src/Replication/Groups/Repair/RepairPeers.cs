using Replication.Diagnostics;
using Replication.Groups.Persistence;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Groups.Repair;

/// <summary>Both ends of the search for a healthy replica. It needs no leader, because a damaged replica with the
/// longest log prevents an election.</summary>
/// <remarks>A replica accepts committed state or entries only once it is in their sender's term. Before that, a
/// deposed leader could still contradict them.</remarks>
internal sealed class RepairPeers(ReplicaGroup replica, GroupContext group, GroupLog log)
{
    private const int ReportLifetimeIntervals = 3;
    private (NodeId Node, Instant Until) _source;
    private Instant _peerBehindUntil;
    private long _termSequence;

    /// <summary>Gets how often a damaged replica calls <see cref="Announce"/>.</summary>
    public TimeSpan Interval => replica.Config.ElectionTimeoutMax;

    /// <summary>Gets the peer that is asked for its state; none if no peer can send one.</summary>
    public NodeId Source => Now < _source.Until ? _source.Node : NodeId.None;

    /// <summary>Gets whether the only healthy peers have to commit more before they can help.</summary>
    public bool AwaitsCommit => Source.IsNone && Now < _peerBehindUntil;

    private Instant Now => group.Turn.Now;

    private Instant Expiry => Now + (ReportLifetimeIntervals * Interval);

    private ref readonly RaftStatus Raft => ref group.Raft.Status;

    /// <summary>Notes a new term, which is durable with a sequence of the log.</summary>
    public void TermChanged(long persistSequence)
    {
        _termSequence = persistSequence;

        // A follower may be sending too, to a replica that has not reached the new term.
        replica.Snapshots.LeadershipLost();
    }

    /// <summary>Tells all data members how this replica is.</summary>
    /// <param name="needed">The oldest state that repairs it; null if it is healthy.</param>
    public void Announce(LogIndex? needed)
    {
        _source = needed is null ? default : _source;
        foreach (RaftMember member in Raft.Membership.Members.UnionBy(Raft.Membership.Outgoing, each => each.Id))
        {
            if (member.HoldsData && member.Id != group.Raft.Self)
            {
                Report(member.Id, needed);
            }
        }
    }

    /// <summary>Handles a message of a repair.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="message">The message.</param>
    /// <param name="needed">As for <see cref="Announce"/>.</param>
    public void Received(NodeId from, PeerMessage message, LogIndex? needed)
    {
        if (from == group.Raft.Self || Raft.Membership.Find(from) is not { HoldsData: true })
        {
            return;
        }

        if (message is RepairReport report)
        {
            replica.Step(new LeadershipSuspended(from, report.IsDamaged ? Expiry : default));
            if (report.IsDamaged && needed is null)
            {
                Help(from, report);
            }
            else if (!report.IsDamaged && needed is { } index)
            {
                Consider(from, report, index);
            }
        }
        else if (message is RepairEntries { Append: { Message: AppendEntries append } entries }
            && !group.Turn.IsDiskExhausted)
        {
            LogIndex before = Raft.CommitIndex;
            replica.Step(new CommittedEntriesReceived(append), entries.EntrySpan);
            if (Raft.CommitIndex > before)
            {
                Report(from, needed);
            }
        }
    }

    private void Help(NodeId peer, RepairReport report)
    {
        Report(peer, needed: null);
        if (report.Status == RepairStatus.WantsState && report.Term >= Raft.CurrentTerm
            && report.Index <= Raft.CommitIndex)
        {
            replica.Snapshots.Send(peer, Raft.CurrentTerm, report.Index);
        }
    }

    private void Consider(NodeId peer, RepairReport report, LogIndex needed)
    {
        if (report.Term > Raft.CurrentTerm)
        {
            replica.Step(new CommittedEntriesReceived(Append(peer, group.Raft.Self, report.Term, LogId.Zero, [])));
        }

        if (report.Index < needed)
        {
            _peerBehindUntil = Expiry;
            if (Source.IsNone && Raft.Leader.IsNone)
            {
                // After a restart, the peer's log may reach far beyond its commit index.
                SendCommitted(peer, LogIndex.Max(report.Index, log.Base.Index));
            }
        }
        else if (report.Status == RepairStatus.Healthy && Source == peer)
        {
            _source.Until = Expiry;
        }
        else if (report.Status == RepairStatus.Healthy && Source.IsNone)
        {
            _source = (peer, Expiry);
            group.Turn.Logger.RepairRequested(group.Name, peer.Value, needed.Value);
            Report(peer, needed);
        }
    }

    private void SendCommitted(NodeId peer, LogIndex after)
    {
        List<LogEntry> entries = [];
        long bytes = 0;
        LogIndex last = LogIndex.Min(Raft.CommitIndex, after + replica.Config.AppendEntriesMax);
        for (LogIndex index = after.Next(); index <= last; index = index.Next())
        {
            bytes += log.PayloadBytes(index);
            if (entries.Count > 0 && bytes > replica.Config.AppendBytesMax)
            {
                break;
            }

            if (!log.TryGet(index, out LogEntry entry))
            {
                break;
            }

            entries.Add(entry);
        }

        LogId previous = new(group.Raft.TermAt(after), after);
        AppendEntries append = Append(group.Raft.Self, peer, Raft.CurrentTerm, previous, entries);
        group.Turn.Messages.Send(peer, new RepairEntries(new RaftPeerMessage(group.Id, append, entries)));
    }

    private static AppendEntries Append(NodeId from, NodeId to, Term term, LogId previous, List<LogEntry> entries) =>
        new()
        {
            From = from,
            To = to,
            Term = term,
            PrevLogId = previous,
            LastIndex = previous.Index + entries.Count,
            CommitIndex = previous.Index + entries.Count,
            Entries = entries.Select(entry => entry.Header).ToArray(),
        };

    private void Report(NodeId peer, LogIndex? needed)
    {
        if (group.Turn.Transport.IsConnectedTo(peer)
            && replica.LogWriter.DurableSequence >= _termSequence)
        {
            RepairStatus status = needed is null
                ? group.Turn.IsDiskFull ? RepairStatus.DiskFull : RepairStatus.Healthy
                : peer == Source ? RepairStatus.WantsState : RepairStatus.Damaged;
            group.Turn.Messages.Send(
                peer, new RepairReport(group.Id, status, Raft.CurrentTerm, needed ?? Raft.CommitIndex));
        }
    }
}
