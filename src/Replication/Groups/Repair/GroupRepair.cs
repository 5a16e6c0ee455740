using Replication.Diagnostics;
using Replication.Groups.Applying;
using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;
using Replication.Transport;

namespace Replication.Groups.Repair;

/// <summary>Takes a replica whose files are damaged out of service, and brings it back.</summary>
/// <remarks>Its state machine halts until it gets a peer's state, or its own checkpoint is readable again. It serves
/// once it has applied as much as before. Term, vote and log are not affected.</remarks>
internal sealed class GroupRepair
{
    private static readonly TimeSpan MaxRecheckDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly ReplicaGroup _replica;
    private readonly GroupContext _group;
    private readonly GroupLog _log;
    private readonly GroupApplier _applier;
    private readonly ScrubScheduler _scrub;
    private volatile StorageCorruptedException? _damage;
    private LogIndex _needed;
    private Instant _announceAt;
    private Instant _warnAt;
    private Instant _recheckAt;
    private (string? File, TimeSpan Delay) _recheck;
    private bool _isReadable;
    private bool _hasRefusedEntries;

    public GroupRepair(
        ReplicaGroup replica, GroupContext group, GroupLog log, GroupApplier applier, LsmEngine engine,
        ICheckpointedStateMachine machine)
    {
        (_replica, _group, _log, _applier, Engine) = (replica, group, log, applier, engine);
        _scrub = new ScrubScheduler(group, engine);
        Peers = new RepairPeers(replica, group, log);
        Drop = new TableDrop(replica, group, applier, this);
        Grants = new DropGrants(replica, group, machine, engine);
        _needed = engine.Store.Mark?.Index ?? LogIndex.Zero;
        engine.Store.Folder.Damaged += _ => group.Turn.Home.Post(new Alarm(replica));
    }

    /// <summary>Occurs when the replica stops serving. Handlers must not block.</summary>
    public event Action? Started;

    /// <summary>Occurs when the state machine has returned to its checkpoint, to apply the log again.</summary>
    public event Action? Reloaded;

    public LsmEngine Engine { get; }

    public RepairPeers Peers { get; }

    public TableDrop Drop { get; }

    public DropGrants Grants { get; }

    /// <summary>Gets why the replica does not serve; null if it does. Thread-safe.</summary>
    public StorageCorruptedException? Damage => Engine.Store.Folder.Damage ?? _damage;

    /// <summary>Gets whether the executor has noticed damage that is not repaired yet.</summary>
    public bool IsActive => _damage is not null;

    /// <summary>Gets how often damage was found since the start. Thread-safe.</summary>
    public int Count { get; private set; }

    public Instant Deadline =>
        Instant.Min(Drop.Deadline, IsActive ? Instant.Min(_announceAt, _recheckAt) : _scrub.Deadline);

    private Instant Now => _group.Turn.Now;

    /// <summary>Makes the error of a read at a damaged replica. As at a witness, its reason makes clients of every
    /// release try another node.</summary>
    public static QuorumUnavailableException Refusal(string group, Exception damage, NodeId leader) => new(
        $"This node's replica of group {group} is damaged; use another node until it is repaired. {damage.Message}",
        RejectReason.NotLeader, leader);

    /// <summary>Takes the replica out of service if new damage was found.</summary>
    public void Check()
    {
        if (_applier.IsHalted || Engine.Store.Folder.Damage is not { } damage)
        {
            return;
        }

        // A file that fails again and again is tried less often, which gives a peer time to replace it.
        bool isRepeated = _recheck.File == damage.File;
        _recheck = isRepeated ? _recheck : (damage.File, Peers.Interval);
        (_announceAt, _warnAt, _recheckAt) = (Now, Now + WarningInterval, isRepeated ? Now + _recheck.Delay : Now);
        (_damage, _isReadable, _hasRefusedEntries) = (damage, false, false);
        if (!Drop.IsDropped)
        {
            Count++;
            _group.Turn.Logger.ReplicaDamaged(_group.Name, damage.Message);
        }

        _applier.Halt();
        RaiseNeeded();
        _replica.Step(new LeadershipSuspended(_group.Raft.Self, Instant.Never));
        _replica.Snapshots.LeadershipLost();
        _replica.Proposals.Pending.Clear(_replica.Raft.Leader);
        _group.Slot.Wake();
        Started?.Invoke();
    }

    /// <summary>Advances the scrub or the repair. Call it after applying, and before serving reads.</summary>
    public void Run()
    {
        Check();
        if (_damage is not null && !_applier.IsHalted && _applier.AppliedId.Index >= _needed)
        {
            Finish();
        }

        Drop.Run();
        if (_damage is not { } damage)
        {
            Grants.Run();
            _scrub.Run();
            return;
        }

        RaiseNeeded();
        if (!_replica.Reads.IsEmpty)
        {
            _replica.Reads.Fail(Refusal(_group.Name, damage, _replica.Raft.Leader));
        }

        TryOwnFiles(damage);
        if (Now >= _announceAt)
        {
            _announceAt = Now + Peers.Interval;
            Peers.Announce(_needed);
            Warn(damage);
        }
    }

    public void Received(NodeId from, PeerMessage message)
    {
        Check();
        if (message is not DropMessage drop)
        {
            Peers.Received(from, message, IsActive ? _needed : null);
        }
        else if (drop.Term == _replica.Raft.CurrentTerm && _group.Raft.IsLeader)
        {
            Grants.Received(from, drop);
        }
        else if (drop.Term == _replica.Raft.CurrentTerm && from == _replica.Raft.Leader)
        {
            Drop.Received(from, drop);
        }
    }

    /// <summary>Tells whether new commands must be dropped. The log cannot shrink without checkpoints, and must not
    /// take the disk from the other groups, or from the state for which the tables were dropped.</summary>
    public bool RefusesCommands()
    {
        GroupSettings settings = _group.Settings;
        if (!_applier.IsHalted)
        {
            // A long log arrives faster than it is applied, and the checkpoints that free it need the reserve.
            return _group.Turn.IsDiskFull && _replica.Raft.CommitIndex - _applier.AppliedId.Index
                > 1 + (settings.CheckpointLogBytes / _log.MeanEntryBytes);
        }

        bool isTight = _group.Turn.IsDiskFull || Drop.IsDropped;
        if (Peers.AwaitsCommit
            || (_log.Bytes <= (isTight ? 2 * settings.CheckpointLogBytes : settings.LogBytesMax)
                && !_group.Turn.Memory.MustShortenLog(_log.PositionBytes)))
        {
            return false;
        }

        if (!_hasRefusedEntries)
        {
            _hasRefusedEntries = true;
            _group.Turn.Logger.DamagedLogFull(_group.Name, _log.Bytes);
        }

        return true;
    }

    // The engine is ahead of the applier if it stopped within a batch. Without a manifest, only the log tells.
    private void RaiseNeeded()
    {
        LogIndex applied = _applier.AppliedId.Index;
        LogIndex begun = _applier.Batch.IsRunning || _applier.IsInstalling ? applied : Engine.AppliedIndex;
        _needed = LogIndex.Max(LogIndex.Max(_needed, _log.Base.Index), LogIndex.Max(applied, begun));
        _needed = LogIndex.Max(_needed, LogIndex.Zero.Next());
        _replica.Snapshots.RepairFrom = _applier.IsHalted ? _needed : LogIndex.Max(_needed, applied.Next());
    }

    // The error may have been transient, or an operator may have put the file back.
    private void TryOwnFiles(StorageCorruptedException damage)
    {
        if (!_applier.IsHalted || Drop.IsDropped || _applier.CheckpointId.Index < _log.Base.Index)
        {
            _recheckAt = Instant.Never;
        }
        else if (_isReadable && !_applier.IsMachineBusy)
        {
            _isReadable = false;
            Reload();
        }
        else if (Now >= _recheckAt)
        {
            Recheck(damage);
        }
    }

    private void Recheck(StorageCorruptedException damage)
    {
        _recheckAt = Instant.Never;
        string file = (Damage ?? damage).File;
        ScrubWork.Start(_group, () => Engine.Scrubber.Recheck(file), isReadable =>
        {
            if (_damage == damage)
            {
                (_isReadable, _recheckAt) = (isReadable, Now + _recheck.Delay);
                _recheck.Delay = 2 * _recheck.Delay < MaxRecheckDelay ? 2 * _recheck.Delay : MaxRecheckDelay;
            }
        });
    }

    private void Reload()
    {
        IBackgroundWork work = _applier.CaptureInstall(KeyValueStateFiles.OwnCheckpoint);
        new MachineDiskWork(_group, _applier, isCheckpoint: false, work, () =>
        {
            _applier.InstallCompleted();
            _log.RaiseTimestamp(_applier.AppliedTimestamp);
            Reloaded?.Invoke();
            _group.Slot.Wake();
        }).Start();
    }

    private void Warn(StorageCorruptedException damage)
    {
        if (Now >= _warnAt)
        {
            _warnAt = Now + WarningInterval;
            string obstacle = _group.Turn.IsDiskFull || _replica.Snapshots.RefusedBytes > 0
                ? "A repair needs free disk space."
                : Peers.Source.IsNone ? $"No healthy member with entry {_needed} responds. "
                    + StorageCorruptedException.WithoutPeer
                : $"It waits for the state of node {Peers.Source}.";
            _group.Turn.Logger.StillDamaged(_group.Name, _log.Bytes, obstacle, damage.Message);
        }
    }

    private void Finish()
    {
        (_damage, _replica.Snapshots.RepairFrom) = (null, null);
        _replica.Step(new LeadershipSuspended(_group.Raft.Self, default));
        Peers.Announce(needed: null);
        _group.Turn.Logger.ReplicaRepaired(_group.Name, _applier.AppliedId.Index.Value);
    }

    private sealed class Alarm(ReplicaGroup group) : ExecutorItem
    {
        public override ReplicaGroup? Addressee => group;

        public override void Deliver(GroupExecutor executor) => group.Slot.Wake();
    }
}
