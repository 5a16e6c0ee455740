using Replication.Diagnostics;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups;

/// <content>The second half of a turn: committed entries are applied and answered, checkpoints begun.</content>
internal sealed partial class ReplicaGroup
{
    // Under steady writes the regular checkpoints free space, and no extra one is made.
    private static readonly TimeSpan ReclaimDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ReclaimInterval = TimeSpan.FromSeconds(1);
    private Instant _reclaimAt;
    private Instant _handOverAt;
    private LogIndex _requestedCheckpoint;
    private ApplyTimer _applyTimer;

    /// <summary>Gets whether entries wait that the budget of the turn did not allow to apply.</summary>
    public bool HasMoreToApply =>
        !_applier.IsInstalling && !_applier.Batch.IsRunning && _applier.AppliedId.Index < ApplyLimit;

    /// <summary>Gets whether a few entries wait only for an answer to leave.</summary>
    public bool HasPaused => _applier.HasPaused && HasMoreToApply;

    // Committed and durable here: what is committed by others' disks alone is not yet shown by this node.
    private LogIndex ApplicableIndex => LogIndex.Min(_status.CommitIndex, _status.DurableIndex);

    // A follower cannot slow the clients down. It stops applying instead, until its checkpoint has freed memory.
    private LogIndex ApplyLimit =>
        _applier.HasDiskWork && _turn.Memory.MustWrite(_applier.UnwrittenBytes) ? AppliedId.Index : ApplicableIndex;

    // On a full disk any checkpoint helps: it lets the write-ahead log shrink.
    private bool CanReclaim =>
        (_applier.Worker.Usage.HasReclaimableSpace
            || (_turn.IsDiskFull && (_applier.UnwrittenBytes > 0 || _applier.IsLogLargerThanCheckpoint)))
        && CheckpointFits && !_applier.IsMachineBusy;

    private bool CheckpointFits => _applier.Worker.Usage.CheckpointBytes <= _turn.CheckpointSpaceBytes;

    /// <summary>Applies what may be applied within the budget, answers, and settles what this turn leaves.</summary>
    /// <param name="isAlone">Whether no other group has this turn.</param>
    public void ApplyCommitted(bool isAlone)
    {
        if (HasMoreToApply)
        {
            _applyTimer.Start(_turn.Metrics);
        }

        if (!_applier.IsInstalling && _applier.Apply(_log, ApplyLimit, _pending, _settings, mayPause: isAlone))
        {
            _applyTimer.Stop(_turn.Metrics, Name);
            _applier.Publish(_turn.Now, _turn.Metrics, _acknowledgements);
            Lease.Published(_applier.AppliedId.Index);
            if (_isShortOfRoom)
            {
                _isShortOfRoom = false;
                Executor.MarkReady(this);
            }
        }

        _log.Evict(_applier.AppliedId.Index, _status.CompactionFloor);
        if (_log.CachedBytes / 2 > _settings.PendingBytesMax)
        {
            // The state machine is far behind. Its entries are read back from the disk when it gets to them.
            _log.Evict(ApplicableIndex, LogIndex.Zero);
        }

        if (!_reads.IsEmpty)
        {
            _reads.Applied(new ReadPosition(_applier.AppliedId, _status.CurrentTerm, _status.Leader));
            _reads.Expire(_turn.Now, _settings.ReadTimeout, Name, _status.Leader);
        }

        ExpireProposals();

        // Disk work can begin only between two batches, so it comes before the next one.
        _resources.Account(_applier.Worker.Usage, _applier.HasDiskWork);
        _resources.AccountPending(_pending.Bytes);
        CheckpointIfDue();
        MoveSnapshots();
        if (HasMoreToApply)
        {
            _applyTimer.Start(_turn.Metrics);
            _applier.StartBatch(_log, ApplicableIndex, _pending, _settings, this);
        }

        if (IsLeader)
        {
            _cleanup.Run(_applier.Worker.Usage.Cleanup);
        }

        Instant dutiesAt = _duties?.Run(this, _turn) ?? Instant.Never;
        Publish();
        if (_hasCalls != IsCalled)
        {
            Volatile.Write(ref _hasCalls, !_hasCalls);
        }

        Deadline = Instant.Min(
            Instant.Min(Instant.Min(_coreDeadline, _reads.Deadline), ProposalDeadline()),
            Instant.Min(_sender.Deadline, _receiver.Deadline));
        Deadline = Instant.Min(Instant.Min(Deadline, dutiesAt), CanReclaim ? _reclaimAt : _applier.Batch.Deadline);
    }

    /// <summary>The worker has ended its batch; this turn takes the results.</summary>
    public void BatchFinished()
    {
        _applier.Batch.Finished();
        Executor.MarkReady(this);
    }

    /// <summary>Runs a query between two batches.</summary>
    /// <param name="query">The query; must not throw.</param>
    /// <param name="refuse">Ends it with an error instead.</param>
    public void Query(Action query, Action<Exception> refuse)
    {
        if (_applier.Worker.Outstanding < GroupSettings.WaitingMax)
        {
            _applier.Worker.Run(query, refuse);
            return;
        }

        refuse(new Errors.QuorumUnavailableException(
            $"Group {Name}: {GroupSettings.WaitingMax} queries already wait for the state machine. Retry later.",
            Primitives.RejectReason.Overloaded, _status.Leader));
    }

    /// <inheritdoc/>
    public void AfterMachineCalls(Action then) => _applier.Worker.Then(then);

    /// <summary>Asks for a checkpoint that includes everything applied so far.</summary>
    public void RequestCheckpoint()
    {
        _requestedCheckpoint = _applier.AppliedId.Index;
        Executor.MarkReady(this);
    }

    /// <summary>The checkpoint under way is durable.</summary>
    public void CheckpointCompleted()
    {
        _applier.CheckpointCompleted();
        _isCompactionDue = true;
        Executor.MarkReady(this);
        _turn.Logger.CheckpointDurable(Name, _applier.CheckpointId.Index.Value);
    }

    private void WatchMachine()
    {
        _applier.Worker.Refresh();
        if (_turn.Now >= _applier.Batch.Deadline)
        {
            _applier.Batch.Interrupt();
        }
        else if (_applier.Batch.CheckStuck(_turn.Now, _settings.WriteTimeout))
        {
            // Heartbeats go on, so nobody else would replace this leader.
            _turn.Logger.StateMachineStuck(Name, (long)_settings.WriteTimeout.TotalMilliseconds);
            if (IsLeader && _turn.Now >= _handOverAt)
            {
                // A transfer refuses writes, so a failed one is not repeated at once.
                _handOverAt = _turn.Now + (2 * ElectionTimeoutMax);
                TransferLeadership(NodeId.None);
            }
        }
    }

    private void CheckpointIfDue()
    {
        if (!CheckpointFits)
        {
            // Running out of space would stop the node, and again after each restart. Writes are already rejected.
            return;
        }

        long logBytes = _settings.CheckpointLogBytes;
        long lateness = _applier.CheckpointLateness(logBytes, _settings.LogBytesMax / 4);
        if (lateness >= 0 || (!_applier.IsMachineBusy && _turn.Memory.MustWrite(_applier.UnwrittenBytes)))
        {
            _reclaimAt = _turn.Now + ReclaimDelay;
            Checkpoint(Math.Max(0, lateness) % logBytes);
        }
        else if ((CanReclaim && _turn.Now >= _reclaimAt)
            || (_requestedCheckpoint > _applier.CheckpointId.Index && !_applier.IsMachineBusy))
        {
            _reclaimAt = _turn.Now + ReclaimInterval;
            Checkpoint(CheckpointPhase.HeadStart(Id, Self, logBytes));
        }
    }

    private void Checkpoint(long nextEarlierBy)
    {
        IBackgroundWork work = _applier.CaptureCheckpoint(_core.MembershipAt(_applier.AppliedId.Index), nextEarlierBy);
        AfterMachineCalls(() => Background.Post(new CheckpointItem(_turn.Home, this, work)));
    }
}
