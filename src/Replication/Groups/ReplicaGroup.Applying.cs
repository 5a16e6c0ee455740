using Replication.Diagnostics;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups;

/// <content>The second half of a turn: committed entries are applied and answered, checkpoints begun.</content>
internal sealed partial class ReplicaGroup
{
    /// <summary>Gets whether entries wait that the budget of the turn did not allow to apply.</summary>
    public bool HasMoreToApply => !_applier.IsInstalling && _applier.AppliedId.Index < ApplicableIndex;

    /// <summary>Gets whether a few entries wait only for an answer to leave.</summary>
    public bool HasPaused => _applier.HasPaused && HasMoreToApply;

    // Committed and durable here: what is committed by others' disks alone is not yet shown by this node.
    private LogIndex ApplicableIndex => LogIndex.Min(_status.CommitIndex, _status.DurableIndex);

    /// <summary>Applies what may be applied within the budget, answers, and settles what this turn leaves.</summary>
    /// <param name="isAlone">Whether no other group has this turn.</param>
    public void ApplyCommitted(bool isAlone)
    {
        if (!_applier.IsInstalling && _applier.Apply(_log, ApplicableIndex, _pending, _settings, mayPause: isAlone))
        {
            _applier.Publish(_turn.Now, _turn.Metrics, _acknowledgements);
            Lease.Published(_applier.AppliedId.Index);
        }

        _log.Evict(_applier.AppliedId.Index, _status.CompactionFloor);

        if (!_reads.IsEmpty)
        {
            _reads.Applied(new ReadPosition(_applier.AppliedId, _status.CurrentTerm, _status.Leader));
            _reads.Expire(_turn.Now, _settings.ReadTimeout, Name, _status.Leader);
        }

        ExpireProposals();
        long logBytes = _settings.CheckpointLogBytes;
        if (_applier.CheckpointLateness(logBytes, _settings.LogBytesMax / 4) is >= 0 and long lateness)
        {
            IBackgroundWork work = _applier.CaptureCheckpoint(
                _core.MembershipAt(_applier.AppliedId.Index), lateness % logBytes);
            _turn.Background.Post(new CheckpointItem(_turn.Home, this, work));
        }

        MoveSnapshots();

        Publish();
        if (_hasCalls != IsCalled)
        {
            Volatile.Write(ref _hasCalls, !_hasCalls);
        }

        Deadline = Instant.Min(
            Instant.Min(Instant.Min(_coreDeadline, _reads.Deadline), ProposalDeadline()),
            Instant.Min(_sender.Deadline, _receiver.Deadline));
    }

    /// <summary>The checkpoint under way is durable.</summary>
    public void CheckpointCompleted()
    {
        _applier.CheckpointCompleted();
        _isCompactionDue = true;
        Executor.MarkReady(this);
        _turn.Logger.CheckpointDurable(Name, _applier.CheckpointId.Index.Value);
    }
}
