using Replication.Groups.Shell;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Reads;

/// <summary>A group's linearizable reads, from their arrival until the applied state may serve them.</summary>
internal sealed class GroupReads(GroupContext group)
{
    private readonly ReadRounds _rounds = new();

    public CommitWaiters Waiters { get; } = new();

    public bool IsEmpty => _rounds.IsEmpty;

    /// <summary>Gets when the next round or timeout is due.</summary>
    public Instant Deadline => _rounds.Deadline;

    public void Enqueue(ReadRequest read)
    {
        if (group.Turn.IsStopping)
        {
            read.Fail(new QuorumUnavailableException(
                $"Group {group.Name}: node {group.Raft.Self} is stopping; read at another node.",
                RejectReason.Stopping, group.Raft.Status.Leader));
            return;
        }

        if (_rounds.IsFull(group.Turn.Now, group.Settings.ReadTimeout))
        {
            read.Fail(new QuorumUnavailableException(
                $"Group {group.Name}: {GroupSettings.WaitingMax} linearizable reads already wait. Retry with backoff.",
                RejectReason.Overloaded, group.Raft.Status.Leader));
            return;
        }

        group.Slot.Wake();
        _rounds.Add(read, group.Settings.ReadTimeout);
    }

    /// <summary>Confirms the waiting reads that accept a lease, if this node holds one.</summary>
    public void ConfirmByLease()
    {
        // Every waiting read began before this turn, so a lease that is valid now covers it.
        if (group.Raft.Status.LeaseUntil > group.Turn.Now)
        {
            _rounds.ConfirmByLease(group.Raft.Status.CommitIndex);
        }
    }

    /// <summary>Begins a ReadIndex round for all waiting reads, if one is due.</summary>
    /// <returns>Whether it began; the caller must then pass <paramref name="readId"/> to the core.</returns>
    public bool TryBeginRound(out long readId) => _rounds.TryBegin(group.Turn.Now, group.Raft.RoundSpacing, out readId);

    /// <summary>Takes the rounds that a step ended. A failed round is retried after a heartbeat interval.</summary>
    public void RoundsEnded(RaftOutput output)
    {
        for (int i = 0; i < output.Reads.Count; i++)
        {
            _rounds.Answer(output.Reads[i], group.Turn.Now + group.Raft.Config.HeartbeatInterval);
        }
    }

    public void LeaderChanged() => _rounds.LeaderChanged();

    /// <summary>Completes the confirmed reads whose index is applied, and fails those that timed out.</summary>
    public void Serve(LogId applied)
    {
        if (!_rounds.IsEmpty)
        {
            ref readonly RaftStatus status = ref group.Raft.Status;
            _rounds.Applied(new ReadPosition(applied, status.CurrentTerm, status.Leader));
            _rounds.Expire(group.Turn.Now, group.Settings.ReadTimeout, group.Name, status.Leader);
        }
    }

    public void Fail(Exception error) => _rounds.Fail(error);
}
