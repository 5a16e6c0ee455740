using Replication.Diagnostics;
using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Resources;
using Replication.Raft.Primitives;

namespace Replication.Groups.Applying;

/// <summary>Decides how far a group's state machine may apply in each turn, runs queries between its batches, and
/// notices when it is stuck.</summary>
internal sealed class ApplyScheduler(GroupContext group, GroupLog log, GroupApplier applier, PendingProposals pending)
{
    private static readonly TimeSpan LongBatchTime = TimeSpan.FromSeconds(1);

    // The application's own machines may block for any time, so nobody waits for them.
    private readonly ApplyMemory? _memory = applier.Limiter is null ? null : new(group.Turn, group.Slot);
    private Action? _batchFinished;
    private Instant _handOverAt;
    private Instant _longBatchAt;
    private ApplyTimer _timer;

    /// <summary>Gets whether entries are left that this turn's budget did not cover.</summary>
    public bool HasMoreToApply =>
        !applier.IsInstalling && !applier.Batch.IsRunning && applier.AppliedId.Index < ApplyLimit;

    /// <summary>Gets whether a few entries wait only for a response to be sent first.</summary>
    public bool HasPaused => applier.HasPaused && HasMoreToApply;

    /// <summary>Gets whether the state machine is too far behind for a leader to accept more writes.</summary>
    /// <remarks>Slow checkpoints would otherwise fill the memory. Callers retry after a timeout, so the backlog of a
    /// slow state machine would grow without bound.</remarks>
    public bool IsBehind =>
        applier.UnwrittenBytes / GroupSettings.UnwrittenCheckpointsMax > group.Settings.CheckpointLogBytes
        || (pending.HasExpired && applier.AppliedId.Index < ApplicableIndex);

    /// <summary>Gets whether <see cref="Maintain"/> may be called.</summary>
    public bool CanMaintain => !applier.IsInstalling;

    /// <summary>Gets whether maintenance should write nothing until a checkpoint has freed memory.</summary>
    public bool AwaitsCheckpoint => applier.UnwrittenBytes / 2 > group.Settings.CheckpointLogBytes
        || (applier.HasDiskWork && group.Turn.Memory.MustWrite(applier.UnwrittenBytes));

    /// <summary>Gets when the running batch must be interrupted.</summary>
    public Instant Deadline => applier.Batch.Deadline;

    // A batch that waits for disk space, or has a huge effect, must not keep the other groups waiting.
    private bool IsBatchLong => applier.Batch.IsRunning && group.Turn.Now >= _longBatchAt;

    private long BatchBytes =>
        IsBatchLong ? applier.Batch.PayloadBytes : applier.Batch.IsRunning ? ApplyMemory.BatchBytes : 0;

    // An entry that only other nodes have flushed is not visible here yet, even if it is committed.
    private LogIndex ApplicableIndex => LogIndex.Min(group.Raft.Status.CommitIndex, group.Raft.Status.DurableIndex);

    // A follower cannot slow the clients down. It stops applying instead, until its checkpoint has freed memory.
    private LogIndex ApplyLimit =>
        applier.IsHalted || _memory is { IsWaiting: true }
        || (applier.HasDiskWork && group.Turn.Memory.MustWrite(applier.UnwrittenBytes))
            ? applier.AppliedId.Index
            : ApplicableIndex;

    /// <summary>Applies entries within the turn's budget, and passes their results on.</summary>
    /// <param name="acknowledgements">Receives the results of this node's proposals.</param>
    /// <param name="mayPause">Whether it may stop early; see <see cref="HasPaused"/>.</param>
    /// <returns>Whether anything was applied.</returns>
    public bool Apply(Acknowledgements acknowledgements, bool mayPause)
    {
        if (HasMoreToApply)
        {
            _memory?.BeforeInlineApply();
            _timer.Start(group.Turn.Metrics);
        }

        if (applier.IsInstalling || !applier.Apply(log, ApplyLimit, pending, group.Settings, mayPause))
        {
            return false;
        }

        _timer.Stop(group.Turn.Metrics, group.Name);
        applier.Answers.Publish(group.Turn.Now, group.Turn.Metrics, acknowledgements);
        return true;
    }

    /// <summary>Drops applied entries from the log's cache.</summary>
    public void EvictApplied()
    {
        log.Evict(applier.AppliedId.Index, group.Raft.Status.CompactionFloor);
        if (log.CachedBytes / 2 > group.Settings.PendingBytesMax)
        {
            // The state machine is far behind. Its entries are read back from the disk when it gets to them.
            log.Evict(ApplicableIndex, LogIndex.Zero);
        }

        if (group.Turn.Memory.Entries.IsExceededBy(log.CachedBytes))
        {
            log.Evict(group.Raft.Status.DurableIndex, group.Raft.Status.DurableIndex);
        }
    }

    /// <summary>Prefetches for the next entries, and hands them to the worker if applying them may block.</summary>
    public void StartBatch()
    {
        if (applier is { IsHalted: false, IsInstalling: false })
        {
            applier.Prefetcher?.Advance(log, applier.AppliedId.Index, group.Raft.Status.CurrentTerm, group.Turn.Home);
        }

        if (HasMoreToApply && applier.NeedsWorker && _memory?.TryStartBatch() != false)
        {
            _timer.Start(group.Turn.Metrics);
            _longBatchAt = group.Turn.Now + LongBatchTime;
            applier.StartBatch(
                log, ApplicableIndex, pending, group.Settings, group.Turn.Now, _batchFinished ??= BatchFinished);
        }
        else if (applier.Batch is { IsRunning: false, HasRemainder: true, Executed.IsEmpty: true })
        {
            applier.Batch.DropRemainder();
        }

        bool isFlushing = applier is { HasDiskWork: true, IsInstalling: false, IsHalted: false };
        _memory?.Account(BatchBytes, isFlushing ? applier.UnwrittenBytes : 0, IsBatchLong);
    }

    public void ReleaseMemory() => _memory?.Close();

    /// <summary>Runs a query between two batches.</summary>
    /// <param name="query">The query; must not throw.</param>
    /// <param name="refuse">Ends it with an error instead.</param>
    public void Query(Action query, Action<Exception> refuse)
    {
        if (applier.Worker.Outstanding < GroupSettings.WaitingMax)
        {
            applier.Worker.Run(query, refuse);
            return;
        }

        refuse(new QuorumUnavailableException(
            $"Group {group.Name}: {GroupSettings.WaitingMax} queries already wait for the state machine. Retry later.",
            RejectReason.Overloaded, group.Raft.Status.Leader));
    }

    /// <summary>Runs a call that may read the disk between two batches, then continues on the executor.</summary>
    public void Maintain(Action call, Action done)
    {
        if (applier.Worker.CanOffload)
        {
            applier.Worker.Offload(call, done);
            return;
        }

        call();
        done();
    }

    /// <summary>Interrupts a batch whose time slice is over, and reports one that is stuck.</summary>
    /// <returns>Whether this node should transfer leadership. Its heartbeats go on while the state machine is stuck,
    /// so no follower would replace it.</returns>
    public bool WatchMachine()
    {
        Instant now = group.Turn.Now;
        applier.Worker.Refresh();
        if (now >= applier.Batch.Deadline)
        {
            applier.Batch.Interrupt();
            return false;
        }

        if (!applier.Batch.CheckStuck(now, group.Settings.WriteTimeout))
        {
            return false;
        }

        if (applier.Limiter?.MissingDiskBytes is > 0 and long missing)
        {
            group.Turn.Logger.ApplyNeedsSpace(group.Name, missing);
        }
        else
        {
            group.Turn.Logger.StateMachineStuck(group.Name, (long)group.Settings.WriteTimeout.TotalMilliseconds);
        }

        if (!group.Raft.IsLeader || now < _handOverAt)
        {
            return false;
        }

        // A transfer refuses writes, so a failed one is not repeated at once.
        _handOverAt = now + (2 * group.Raft.Config.ElectionTimeoutMax);
        return true;
    }

    private void BatchFinished()
    {
        applier.Batch.Finished();
        _memory?.BatchFinished();
        group.Slot.Wake();
    }
}
