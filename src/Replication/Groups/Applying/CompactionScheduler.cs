using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Applying;

/// <summary>Queues a group's compaction steps, one at a time so that groups take turns, and paces a leader's writes
/// while compaction is behind.</summary>
/// <remarks>A follower is never paced. Its backlog makes its lookups slower and its merges larger and cheaper.
/// </remarks>
internal sealed class CompactionScheduler
{
    // Each poll that finds no work adds a second, because a node may have thousands of idle groups.
    private const int MaxPollSeconds = 60;

    // While the node takes writes, a step of a purge delays its next job by this multiple of its duration.
    private const int PurgeRestFactor = 5;

    private readonly GroupContext _group;
    private readonly GroupApplier _applier;
    private readonly IMachineCompaction _compaction;
    private readonly WriteLoad _load = new();
    private long _allowedBytes;
    private int _pollSeconds = 1;
    private bool _isRunning;
    private bool _hasStalled;
    private Instant _purgeAt;

    public CompactionScheduler(GroupContext group, GroupApplier applier, IMachineCompaction compaction)
    {
        (_group, _applier, _compaction) = (group, applier, compaction);
        _allowedBytes = FullAllowance;
        compaction.TakeOver();
    }

    /// <summary>Gets when to look for work that no write announces.</summary>
    public Instant Deadline { get; private set; } = Instant.Never;

    private long FullAllowance => _compaction.AppliedBytes + _compaction.BytesPerStep;

    /// <summary>Tells whether a write must wait for the next step. Waiting for the whole backlog instead would take
    /// longer than a write's timeout.</summary>
    public bool CheckStall()
    {
        bool stalls = _compaction.IsBehind && _compaction.AppliedBytes >= _allowedBytes;
        if (stalls && !_hasStalled)
        {
            _hasStalled = true;
            _group.Turn.Metrics.WritesStalled(_group.Name);
        }

        return stalls;
    }

    /// <summary>Queues a step if one is due.</summary>
    public void Run()
    {
        _load.Observe(_group.Turn.Now, _compaction.AppliedBytes);
        if (!_group.Raft.IsLeader || !_compaction.IsBehind)
        {
            _allowedBytes = FullAllowance;
        }

        if (_isRunning || _applier.IsInstalling)
        {
            Deadline = Instant.Never;
            return;
        }

        // Read first: a reader that ends on another thread sets IsDue before it clears this.
        bool needsPolling = _compaction.NeedsPolling;
        TurnContext turn = _group.Turn;
        Instant purgeAt = _compaction.CanPurge ? _purgeAt : Instant.Never;
        if (_compaction.IsDue || turn.Now >= Instant.Min(Deadline, purgeAt))
        {
            (_isRunning, Deadline) = (true, Instant.Never);
            _pollSeconds = _compaction.IsDue ? 1 : Math.Min(_pollSeconds + 1, MaxPollSeconds);
            turn.Compactions.Post(
                new StepItem(this, turn, isBusy: turn.Now < _load.HeavyUntil, mayPurge: turn.Now >= purgeAt));
        }
        else
        {
            var delay = TimeSpan.FromSeconds(turn.IsDiskFull ? 1 : _pollSeconds);
            Deadline = Instant.Min(purgeAt, needsPolling ? Instant.Min(Deadline, turn.Now + delay) : Instant.Never);
        }
    }

    /// <summary>Ends compaction for good, so that closing the group does not wait for a whole step.</summary>
    public void Cancel() => _compaction.Cancel();

    private void StepCompleted(Instant postedAt, long unwrittenBefore)
    {
        TurnContext turn = _group.Turn;
        if (_compaction.HasPurged && turn.Memory.UnwrittenBytes != unwrittenBefore)
        {
            _purgeAt = Instant.Max(_purgeAt, postedAt) + (PurgeRestFactor * (turn.Now - postedAt));
        }

        _applier.Worker.Run(_compaction.Refresh);
        _applier.Worker.Then(() =>
        {
            (_isRunning, _hasStalled) = (false, false);
            _allowedBytes = Math.Min(_allowedBytes + _compaction.BytesPerStep, FullAllowance);
            _group.Slot.Wake();
        });
    }

    private sealed class StepItem(CompactionScheduler owner, TurnContext turn, bool isBusy, bool mayPurge)
        : BackgroundItem(turn.Home)
    {
        private readonly Instant _postedAt = turn.Now;
        private readonly long _unwrittenBytes = turn.Memory.UnwrittenBytes;

        protected override GroupSlot? Slot => owner._group.Slot;

        protected override string Name => $"The compaction of group {owner._group.Name}";

        protected override void Work() =>
            owner._compaction.Step(turn.Memory.UnwrittenBytes + turn.Memory.CheckpointBytes, isBusy, mayPurge);

        protected override void Completed(GroupExecutor executor) => owner.StepCompleted(_postedAt, _unwrittenBytes);
    }
}
