using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>A payload that somebody wants in the log, and the way to tell how it ended.</summary>
internal abstract class Proposal : ExecutorItem
{
    private ReadOnlyMemory<byte> _payload;
    private bool _isLent;
    private ReadOnlyMemory<byte> _entry;
    private WriteAttempt _attempt;

    /// <summary>Gets or sets the group.</summary>
    public ReplicaGroup Group { get; set; } = null!;

    public override ReplicaGroup? Addressee => Group;

    /// <summary>Gets or sets the payload without stamps. Its bytes never change: a lent one is copied first.</summary>
    public ReadOnlyMemory<byte> Payload
    {
        get => _isLent ? Payload = _payload.ToArray() : _payload;
        set => (_payload, _isLent) = (value, false);
    }

    /// <summary>Gets the payload without a copy; void once the proposal has ended.</summary>
    public ReadOnlyMemory<byte> LentPayload => _payload;

    /// <summary>Gets the stamp of the current attempt.</summary>
    public ref WriteAttempt Attempt => ref _attempt;

    /// <summary>Gets the payload with its stamps, as it is forwarded and enters the log.</summary>
    public ReadOnlyMemory<byte> Entry
    {
        get
        {
            if (_entry.IsEmpty && !_attempt.IsNone)
            {
                _entry = StampHeader.Wrap(_attempt, _payload.Span);
                Payload = _entry[StampHeader.SingleBytes..];
            }

            return _entry.IsEmpty ? Payload : _entry;
        }

        protected set => _entry = value;
    }

    /// <summary>Gets whether it waits for a leader until the write timeout. Fixed while it is queued.</summary>
    public bool AwaitsElection { get; protected set; }

    /// <summary>Gets or sets where its entry must be before it is answered, besides on a majority; null for nowhere
    /// else.</summary>
    public CopyRule? Acknowledgement { get; set; }

    /// <summary>Gets or sets the W3C <c>traceparent</c> of a sampled caller.</summary>
    public string? TraceParent { get; set; }

    /// <summary>Gets when the executor received it.</summary>
    public Instant ArrivedAt { get; protected set; }

    /// <summary>Gets how many callers wait for it.</summary>
    public virtual int Callers => 1;

    /// <summary>Gets the term that this node must lead in to accept it; zero if any will do and it may be
    /// forwarded.</summary>
    public virtual Term RequiredTerm => Term.Zero;

    /// <summary>Gets whether it goes ahead of the waiting proposals.</summary>
    public virtual bool GoesFirst => false;

    /// <summary>Gets whether it is the leader's own. Those come one at a time, so a full queue takes them.</summary>
    public virtual bool IsDuty => false;

    /// <summary>Gets or sets whether it may pass a backlog; see <see cref="IGroupDuties.IsUrgent"/>.</summary>
    public bool IsUrgent { get; set; }

    /// <summary>Gets or sets a number that orders the waiting proposals.</summary>
    public long Place { get; set; }

    public override void Deliver(GroupExecutor executor)
    {
        ArrivedAt = executor.Turn.Now;
        Group.Proposals.Queue.Enqueue(this);
    }

    /// <summary>Claims the proposal, from where it can no longer be withdrawn without a trace.</summary>
    /// <returns>False if its owner has withdrawn it: it is then finished with.</returns>
    public abstract bool TryTake();

    /// <summary>Sets <see cref="Attempt"/> if one is needed, just before it is forwarded or appended.</summary>
    public virtual void Stamp()
    {
    }

    /// <summary>Says how it ended. The last call on it by the group, unless <see cref="Expire"/> came before.</summary>
    /// <param name="completion">How.</param>
    public abstract void Complete(in ProposalCompletion completion);

    /// <summary>Tells the owner early that the outcome is unknown; <see cref="Complete"/> still follows and is then
    /// unheard.</summary>
    /// <param name="id">Where it may stand.</param>
    public abstract void Expire(LogId id);

    /// <summary>Ends a proposal that entered no log, unless its owner has withdrawn it.</summary>
    public void Reject(RejectReason reason, GroupContext group)
    {
        group.Turn.Metrics.Rejected(group.Name, Callers, reason);
        if (TryTake())
        {
            Complete(new ProposalCompletion
            {
                Outcome = WriteOutcome.Rejected,
                Reason = reason,
                Leader = group.Raft.Status.Leader,
            });
        }
    }

    /// <summary>Records how long each caller has waited.</summary>
    public virtual void MeasureCommit(Instant now, LogId entry, ReplicationMetrics metrics) =>
        metrics.Committed(now - ArrivedAt, Group.Name, entry, TraceParent);

    /// <summary>Sets a payload whose memory is used again once the proposal has ended.</summary>
    protected void Lend(ReadOnlyMemory<byte> payload) => (_payload, _isLent) = (payload, true);
}
