using Replication.Diagnostics;
using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Groups.Applying;

/// <summary>Starts a group's checkpoints: after enough log, to free memory or disk space, or on request.</summary>
internal sealed class CheckpointScheduler(
    GroupContext group, GroupApplier applier, LogCompactor compactor, LsmEngine? engine)
{
    // A later checkpoint also frees log and trimmed history later, so the disk needs room for this many.
    private const int SpareCheckpoints = 8;

    // Under steady writes the regular checkpoints free space, and no extra one is made.
    private static readonly TimeSpan ReclaimDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ReclaimInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(1);
    private readonly WriteLoad _load = new();
    private Instant _reclaimAt;
    private LogIndex _requested;
    private bool _mustRewrite;
    private volatile SnapshotWriterException? _failure;
    private TimeSpan _retryDelay = MinRetryDelay;
    private Instant _retryAt;

    /// <summary>Gets when a checkpoint that frees disk space, or repeats a failed one, is due.</summary>
    public Instant Deadline => _failure is not null
        ? (CanStart ? _retryAt : Instant.Never)
        : (CanReclaim ? ReclaimAt : Instant.Never);

    /// <summary>Gets what a custom machine's last snapshot threw; null once a checkpoint succeeds. Thread-safe.
    /// </summary>
    public SnapshotWriterException? Failure => _failure;

    private bool CanStart => Fits && !applier.IsMachineBusy && !applier.IsHalted;

    private Instant ReclaimAt => group.Turn.IsDiskFull || _reclaimAt > _load.HeavyUntil ? _reclaimAt : _load.HeavyUntil;

    // On a full disk any checkpoint helps, because it lets the write-ahead log shrink.
    private bool CanReclaim =>
        (applier.Worker.Usage.HasReclaimableSpace
            || (group.Turn.IsDiskFull && (applier.UnwrittenBytes > 0 || applier.IsLogLargerThanCheckpoint)))
        && CanStart;

    private bool IsReplayLong =>
        applier.Worker.Usage.ReplayBytes >= group.Settings.MaxReplayBytes && !applier.IsMachineBusy;

    private bool Fits => applier.Worker.Usage.CheckpointBytes <= group.Turn.CheckpointSpaceBytes;

    private bool IsRequested =>
        _mustRewrite || _requested > applier.CheckpointId.Index || engine is { AwaitsPurge: true };

    private bool CanPostpone => !IsRequested && !group.Turn.IsDiskFull
        && !group.Turn.Memory.MustWrite(applier.UnwrittenBytes)
        && (group.Turn.CheckpointSpaceBytes - group.Settings.Snapshots.DiskReserveBytes) / SpareCheckpoints
            >= group.Settings.CheckpointLogBytes;

    /// <summary>Asks for a checkpoint that includes everything applied so far.</summary>
    public void Request()
    {
        _requested = applier.AppliedId.Index;
        group.Slot.Wake();
    }

    /// <summary>Asks for a checkpoint that includes an applied entry. Call it in a turn; it is harmless to repeat.
    /// </summary>
    public void Require(LogIndex index) => _requested = LogIndex.Max(_requested, index);

    /// <summary>Asks for a checkpoint even if nothing has changed, because the last one is damaged.</summary>
    public void Rewrite()
    {
        _mustRewrite = true;
        group.Slot.Wake();
    }

    /// <summary>Ends a checkpoint or export whose snapshot has thrown, and schedules another checkpoint.</summary>
    public void Failed(SnapshotWriterException error)
    {
        applier.SnapshotFailed(error);
        group.Turn.Logger.SnapshotThrew(group.Name, _retryDelay.TotalSeconds, error.InnerException!);
        (_failure, _retryAt) = (error, group.Turn.Now + _retryDelay);
        _retryDelay = 2 * _retryDelay < MaxRetryDelay ? 2 * _retryDelay : MaxRetryDelay;
        group.Slot.Wake();
    }

    /// <summary>Starts a checkpoint if one is due.</summary>
    public void Run()
    {
        if (applier.IsHalted)
        {
            return;
        }

        if (!Fits)
        {
            // Running out of space would stop the node, and again after each restart. Writes are already rejected.
            return;
        }

        TurnContext turn = group.Turn;
        if (_failure is not null)
        {
            if (turn.Now >= Deadline)
            {
                Start(nextEarlierBy: 0);
            }

            return;
        }

        _load.Observe(turn.Now, applier.UnwrittenBytes);
        long logBytes = group.Settings.CheckpointLogBytes;
        long lateness = applier.CheckpointLateness(logBytes, group.Settings.LogBytesMax / 4);
        if (lateness >= 0 || IsReplayLong
            || (!applier.IsMachineBusy && turn.Memory.MustWrite(applier.UnwrittenBytes)))
        {
            _reclaimAt = turn.Now + ReclaimDelay;
            if (CanPostpone && applier.Worker.IsInline && engine?.FavorsHistoryFlush(logBytes) == true)
            {
                StartHistoryFlush(engine);
            }
            else
            {
                Start(Math.Max(0, lateness) % logBytes);
            }
        }
        else if ((CanReclaim && turn.Now >= ReclaimAt) || (IsRequested && !applier.IsMachineBusy))
        {
            _reclaimAt = turn.Now + ReclaimInterval;
            Start(CheckpointPhase.HeadStart(group.Id, group.Raft.Self, logBytes));
        }
    }

    private void Start(long nextEarlierBy)
    {
        Membership membership = group.Raft.MembershipAt(applier.AppliedId.Index);
        IBackgroundWork work = applier.CaptureCheckpoint(membership, nextEarlierBy);
        new MachineDiskWork(group, applier, isCheckpoint: true, work, Completed) { Failed = Failed }.Start();
    }

    private void StartHistoryFlush(LsmEngine source)
    {
        applier.SetFlushingHistory(true);
        IBackgroundWork work = applier.Worker.Capture(source.CaptureHistoryFlush);
        new MachineDiskWork(group, applier, isCheckpoint: true, work, HistoryFlushed).Start();
    }

    private void HistoryFlushed()
    {
        applier.SetFlushingHistory(false);
        applier.Worker.Refresh();
        group.Slot.Wake();
    }

    private void Completed()
    {
        (_mustRewrite, _failure, _retryDelay) = (false, null, MinRetryDelay);
        applier.CheckpointCompleted();
        compactor.CheckpointCompleted();
        group.Slot.Wake();
        group.Turn.Logger.CheckpointDurable(group.Name, applier.CheckpointId.Index.Value);
    }
}
