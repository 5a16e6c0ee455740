using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Groups.Moving;

/// <summary>Tracks whether the replica of a placed group belongs to it, and paces its copy until it does. Stepped by
/// the group's executor.</summary>
/// <remarks>A removal is not final: a joining replica replays old ones, and a removed one may be added again.</remarks>
internal sealed class ReplicaPresence(
    ReplicaGroup replica, GroupContext group, GroupRecord record, MessageOutlet outlet, Func<bool>? isAccepted)
{
    private static readonly TimeSpan AcceptanceInterval = TimeSpan.FromMilliseconds(50);

    private bool _isAccepted = isAccepted is null;
    private volatile bool _isServing;
    private volatile bool _isBlank;
    private volatile bool _votes;

    /// <summary>Occurs on the executor when the replica stops serving.</summary>
    public event Action? Left;

    /// <summary>Gets whether the applied state is that of a member in its current placement. Thread-safe.</summary>
    public bool IsServing => _isServing;

    /// <summary>Gets whether calls should be routed here. A learner may still be far behind. Thread-safe.</summary>
    public bool IsServingVoter => _isServing && _votes;

    /// <summary>Gets whether nothing is applied, so that a local read would find the group empty. Thread-safe.
    /// </summary>
    public bool IsBlank => _isBlank;

    /// <summary>Gets whether this node has no vote in its current placement. A leader then holds new writes, so that
    /// its successor has the whole log when the removal commits, and no write has an unknown outcome.</summary>
    public bool IsInTransit => !Raft.Membership.IsVoter(group.Raft.Self) || Raft.LastLogId.Index < record.AbsentAt;

    public bool HoldsWrites => !_isAccepted || IsInTransit;

    /// <summary>Gets when the delayed acknowledgements, or the next check for acceptance, are due.</summary>
    public Instant Deadline =>
        outlet.IsPaused ? Rate.FreeAt : _isAccepted ? Instant.Never : group.Turn.Now + AcceptanceInterval;

    private ref readonly RaftStatus Raft => ref group.Raft.Status;

    private ByteRate Rate => replica.Snapshots.Rate;

    /// <summary>Tells whether this node's log agrees that it has not been a member since a committed entry.</summary>
    public bool IsRemovedBy(LogId removal)
    {
        // A later recovery may continue from this replica.
        if (RecoveryTerms.NumberOf(Raft.CurrentTerm) > RecoveryTerms.NumberOf(removal.Term))
        {
            return false;
        }

        if (Raft.LastLogId.Term < removal.Term || Raft.LastLogId.Index < removal.Index)
        {
            // Entries of an older term beyond a committed one can never be committed.
            return true;
        }

        LogIndex first = LogIndex.Max(removal.Index, Raft.CompactedIndex);
        for (LogIndex index = LogIndex.Max(first, Raft.MembershipIndex); index >= first; index += -1)
        {
            if (IsMemberAt(index))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Counts a message against the rate of the copy, and returns what the core should receive.</summary>
    public RaftMessage Admit(RaftPeerMessage message)
    {
        if (message.HasCommands && !_isServing && IsInTransit)
        {
            Rate.Take(message.SizeBytes, group.Turn.Now);
            outlet.IsPaused = true;
        }

        // The leader of the kept term may still count on the freed log. All entries since then came from that leader,
        // so they are committed, and the missing ones are no sign of a rolled back disk.
        return message.Message is Heartbeat heartbeat && heartbeat.Term == record.Freed.HardState.CurrentTerm
            && heartbeat.CommitIndex > Raft.LastLogId.Index && heartbeat.CommitIndex <= record.Freed.MaxIndex
                ? heartbeat with { CommitIndex = Raft.LastLogId.Index }
                : message.Message;
    }

    /// <summary>Follows the applied state. Call it before proposals or reads go ahead.</summary>
    public void Update()
    {
        Rate.Throttle = IsInTransit ? group.Settings.Snapshots.MaxMoveBytesPerSecond : long.MaxValue;
        if (outlet.IsPaused && Rate.FreeAt <= group.Turn.Now)
        {
            outlet.IsPaused = false;
            outlet.Release(replica.LogWriter.DurableSequence);
        }

        _isBlank = replica.AppliedId == LogId.Zero;
        LogIndex applied = LogIndex.Max(replica.AppliedId.Index, Raft.CompactedIndex);
        _isAccepted = _isAccepted || isAccepted!();
        if (_isAccepted && applied >= record.AbsentAt && IsMemberAt(applied))
        {
            _votes = !IsInTransit || group.Raft.MembershipAt(applied).IsVoter(group.Raft.Self);
            _isServing = true;
            return;
        }

        Leave();
        if (!group.Raft.IsLeader && !(replica.Proposals.Queue.IsEmpty && replica.Reads.IsEmpty))
        {
            // The leader still responds to the writes that were forwarded.
            var moved = GroupRemovedException.Moved(group.Name);
            replica.Proposals.Queue.Fail(moved);
            replica.Reads.Fail(moved);
        }
    }

    /// <summary>Stops serving.</summary>
    public void Leave()
    {
        if (_isServing)
        {
            _isServing = false;
            Left?.Invoke();
        }
    }

    private bool IsMemberAt(LogIndex index) => group.Raft.MembershipAt(index).Find(group.Raft.Self) is not null;
}
