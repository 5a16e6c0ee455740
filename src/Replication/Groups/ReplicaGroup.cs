using Replication.Diagnostics;
using Replication.Groups.Applying;
using Replication.Groups.Clocks;
using Replication.Groups.Moving;
using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Reads;
using Replication.Groups.Recovering;
using Replication.Groups.Repair;
using Replication.Groups.Resources;
using Replication.Groups.Scheduling;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Groups;

/// <summary>One group on this node. It steps the Raft core, and passes each step's output to the parts that own the
/// proposals, reads, log, state machine and snapshots.</summary>
/// <remarks>One executor owns it, and members are not thread-safe unless they say so. In a turn the executor delivers
/// items, calls <see cref="StepCore"/>, hands the turn's batch to the write-ahead log, and calls
/// <see cref="ApplyCommitted"/>.</remarks>
internal sealed class ReplicaGroup : IDisposable
{
    private readonly GroupContext _context;
    private readonly TurnContext _turn;
    private readonly RaftCore _core;
    private readonly RaftView _raft;
    private readonly GroupLog _log;
    private readonly LogCompactor _compactor;
    private readonly MessageOutlet _outlet;
    private readonly OutputRouter _output;
    private readonly ICheckpointedStateMachine _machine;
    private readonly GroupApplier _applier;
    private readonly CleanupProposals _cleanup;
    private readonly CompactionScheduler? _compactions;
    private readonly IGroupDuties? _duties;
    private readonly StatusBoard _board;
    private readonly PeerClaims _appends;
    private IdleCheck _idle;
    private Instant _coreDeadline;
    private volatile bool _hasCalls;
    private volatile bool _isIsolated;

    public ReplicaGroup(
        GroupOrigin origin, GroupSettings settings, TurnContext turn, Func<RecordLocation, LogEntry> read)
    {
        (Id, IsWitness, _turn, _duties) = (origin.Id, origin.IsWitness, turn, origin.Duties);
        _board = new StatusBoard { Name = origin.Name, CommitRule = origin.Config.CommitRule };
        Slot = new GroupSlot(this, origin.Background ?? turn.Background);
        _log = new GroupLog(origin.Recovered, read, settings.EntryCacheBytesMax);
        (_machine, MinPooledBytes) = (origin.Machine, origin.Engine?.Payloads?.MinPooledBytes ?? int.MaxValue);
        _isIsolated = origin.Record is { IsSeeded: true, IsPlaced: false, Freed.Count: 0 }
            && origin.Recovered.LastId == LogId.Zero;
        _applier = GroupApplier.Open(origin, settings, turn.Home);
        Resources = new MemberResources(Id, origin.Config.NodeId, turn);
        Resources.Account(_applier.Worker.Usage, isWriting: false);
        if (origin.HasLostManifest)
        {
            origin.Repairable!.Store.ReportLost();
        }
        else
        {
            origin.Recovered.CheckFits(Name, CheckpointId);
            origin.Recovered.VerifyPayloads(CheckpointId.Index, read);
        }

        _log.RaiseTimestamp(_applier.AppliedTimestamp);

        _coreDeadline = origin.StartsAt ?? turn.Now;
        _core = new RaftCore(origin.Config, origin.Recovery(CheckpointId.Index), _coreDeadline);
        _raft = new RaftView(_core);
        _context = new GroupContext(Name, Id, settings, turn, _raft, Slot);
        _outlet = new MessageOutlet(Id, _log, turn.Messages, origin.Config.AppendBytesMax);
        _output = new OutputRouter(this, _context, _log, _outlet, _applier);
        _appends = new PeerClaims(turn.Memory.Appends, turn.Home, _core.InflightBytesTo, ResumeSending);
        _core.LimitSending(turn.Memory.Appends.IsLimited ? new AppendLimit(_context, _log, _appends) : null);
        Presence = origin.Record is { IsPlaced: true } placed
            ? new(this, _context, placed, _outlet, origin.IsAccepted)
            : null;
        _cleanup = new CleanupProposals(this, turn);
        _compactor = new LogCompactor(_context, _log, IsWitness, origin.Engine?.Store);

        PendingProposals pending = new();
        LogWriter = new GroupLogWriter(_context, _log, origin.Engine?.Payloads);
        Applying = new ApplyScheduler(_context, _log, _applier, pending);
        Checkpoints = new CheckpointScheduler(_context, _applier, _compactor, origin.Engine);
        _compactions = _machine.Compaction is { } compaction ? new(_context, _applier, compaction) : null;
        Repair = origin.Repairable is { } engine ? new(this, _context, _log, _applier, engine, _machine) : null;
        Reads = new GroupReads(_context);
        VoterClocks = new VoterClocks(_context);
        Proposals = new GroupProposals(_context, origin, LogWriter, pending, Resources, new ProposalBackpressure(
            IsDamaged: () => IsDamaged,
            IsLogFull: () => _compactor.CheckFull(CheckpointId.Index),
            IsBehind: () => Applying.IsBehind || LogWriter.WritingBytes >= GroupSettings.WritingBytesMax
                || HasApplyBacklog || _compactions?.CheckStall() == true,
            HoldsWrites: () => _duties?.HoldsWrites(this, _turn) == true || Presence is { HoldsWrites: true }));
        Snapshots = new GroupSnapshots(
            _context, origin, _applier, Checkpoints, follower => Step(new SnapshotEnded(follower)), SnapshotApplied);

        GroupRoles.CheckWitness(_context, IsWitness);
        turn.MembersChanged(Id, Raft.Membership);
        Presence?.Update();
        Publish();
        turn.Logger.GroupRecovered(
            Name, _raft.Self.Value, Raft.CurrentTerm.Value, _log.LastIndex.Value - _log.Base.Index.Value,
            _log.LastIndex.Value, CheckpointId.Index.Value);
        if (origin.Leftovers.Whole is { } finished)
        {
            turn.Logger.SnapshotInstalled(Name, finished.Id.Index.Value);
        }
    }

    /// <summary>Gets or sets the name. Thread-safe. Most log events keep the first one until a restart.</summary>
    public string Name { get => _board.Name; set => _board.Name = value; }

    public GroupId Id { get; }

    /// <summary>Gets whether this node holds none of the group's data. Thread-safe.</summary>
    public bool IsWitness { get; }

    /// <summary>Gets or sets whether the replica ignores its peers, because it does not know yet that they have the
    /// same first members; see <see cref="FoundCommand"/>. Thread-safe.</summary>
    public bool IsIsolated { get => _isIsolated; set => _isIsolated = value; }

    /// <summary>Gets the size from which its entries may be in pooled buffers. Only a log's are.</summary>
    public int MinPooledBytes { get; }

    public GroupSlot Slot { get; }

    public GroupProposals Proposals { get; }

    public GroupReads Reads { get; }

    public GroupLogWriter LogWriter { get; }

    public ApplyScheduler Applying { get; }

    public CheckpointScheduler Checkpoints { get; }

    public GroupSnapshots Snapshots { get; }

    public MemberResources Resources { get; }

    public ReplicaRecovery Recovery => new(this, _core, _log);

    /// <summary>Gets the scrub and repair of the group's files; null unless the built-in engine holds them.</summary>
    public GroupRepair? Repair { get; }

    /// <summary>Gets whether this node belongs to a placed group; null for any other group.</summary>
    public ReplicaPresence? Presence { get; private set; }

    /// <summary>Gets what other threads need to read under this node's lease.</summary>
    public LeaseBoard Lease { get; } = new();

    /// <summary>Gets the status after the last turn. Thread-safe.</summary>
    public GroupStatus Status => _board.Read(Repair?.Damage?.Message);

    public long StatusTerm => _board.CurrentTerm;

    /// <summary>Gets whether any call was in progress after the last turn. Thread-safe.</summary>
    public bool HasCalls => _hasCalls;

    /// <summary>Gets when the group needs its next turn, at the latest.</summary>
    public Instant Deadline { get; private set; }

    public GroupExecutor Executor => Slot.Executor;

    /// <summary>Gets the node's clock guard. Thread-safe.</summary>
    public ClockGuard Clock => _turn.Clock;

    public VoterClocks VoterClocks { get; }

    public RaftConfig Config => _raft.Config;

    public ref readonly RaftStatus Raft => ref _raft.Status;

    public IReadOnlyList<PeerStatus> Peers => _raft.Peers;

    public LogId AppliedId => _applier.AppliedId;

    /// <summary>Gets the last entry of the newest durable checkpoint.</summary>
    public LogId CheckpointId => _applier.CheckpointId;

    public long CachedLogBytes => _log.CachedBytes;

    /// <summary>Gets whether no call and no leadership transfer is in progress.</summary>
    public bool IsDrained => Proposals.IsEmpty && Reads.IsEmpty && Raft.TransferTarget.IsNone;

    /// <summary>Gets whether a leader rejects writes for lack of disk space.</summary>
    public bool IsOutOfSpace => _turn.IsDiskFull || Resources.IsQuorumOutOfSpace(Raft.Membership, Peers);

    private bool IsDamaged => Repair is { IsActive: true };

    // Urgent commands cannot pass anything in the log, so a backlog must build up in the queue instead.
    private bool HasApplyBacklog =>
        _duties is not null && Raft.CommitIndex - AppliedId.Index > GroupSettings.ProposeEntriesMax;

    /// <summary>The first half of a turn: steps the core with completed flushes, the time, proposals and
    /// reads.</summary>
    public void StepCore()
    {
        VoterClocks.Observe();
        Repair?.Check();
        if (LogWriter.TryAdvanceDurable())
        {
            Step(new Persisted(LogWriter.DurableSequence));
            _outlet.Release(LogWriter.DurableSequence);
        }

        if (_coreDeadline <= _turn.Now)
        {
            Step(TimePassed.Instance);
        }

        if (Applying.WatchMachine())
        {
            TransferLeadership(NodeId.None);
        }

        Resources.ReportDiskChange(Raft.Membership);
        Presence?.Update();
        ProposeWaiting();
        Proposals.Queue.Account();
        Reads.ConfirmByLease();
        while (Reads.TryBeginRound(out long readId))
        {
            Step(new ReadRequested(readId));
        }

        if (_compactor.TryCompact(CheckpointId.Index, Snapshots, out LogIndex compacted))
        {
            Step(new Compacted(compacted));
        }

        if (_log.Unreadable > _log.Base.Index)
        {
            UnreadableEntries.Drop(this, _raft, _log, _turn);
        }

        _outlet.Forget();
    }

    /// <summary>The second half of a turn: applies committed entries, responds to callers, and starts background
    /// work.</summary>
    /// <param name="isAlone">Whether no other group takes part in this turn.</param>
    public void ApplyCommitted(bool isAlone)
    {
        if (Applying.Apply(Proposals.Acknowledgements, mayPause: isAlone))
        {
            Lease.Published(_duties is { AwaitsFormat: true } ? LogIndex.Zero : AppliedId.Index);
            Proposals.Queue.EntriesApplied();
        }

        Presence?.Update();
        Repair?.Run();
        Applying.EvictApplied();
        Reads.Serve(!Reads.IsEmpty && _duties?.HoldsReads(this, _turn) == true ? LogId.Zero : AppliedId);
        Proposals.Settle();
        Resources.Account(_applier.Worker.Usage, _applier.HasDiskWork);
        Resources.AccountBuffers(_log.CachedBytes, _log.PositionBytes);
        Proposals.Queue.Account();

        // Disk work can begin only between two batches, so it comes before the next one.
        Checkpoints.Run();
        Snapshots.Run();
        Applying.StartBatch();
        _compactions?.Run();
        if (_raft.IsLeader)
        {
            _cleanup.Run(_applier.Worker.Usage.Cleanup);
        }

        Instant dutiesAt = IsDamaged ? Instant.Never : _duties?.Run(this, _turn) ?? Instant.Never;
        dutiesAt = Instant.Min(dutiesAt, Proposals.RecordExpiry.Run(this, _applier.Worker.Usage.RecentWriteBytes));
        ReleaseUnusedMemory();
        _outlet.Forget();
        Publish();
        Deadline = Instant.Min(Instant.Min(_coreDeadline, dutiesAt), Instant.Min(Proposals.Deadline, Reads.Deadline));
        Deadline = Instant.Min(Deadline, Presence?.Deadline ?? Instant.Never);
        Deadline = Instant.Min(Deadline, Repair?.Deadline ?? Instant.Never);
        Deadline = Instant.Min(Deadline, _compactions?.Deadline ?? Instant.Never);
        Deadline = Instant.Min(
            Instant.Min(Deadline, Applying.Deadline), Instant.Min(Checkpoints.Deadline, Snapshots.Deadline));
    }

    /// <summary>Routes a message from an authenticated peer.</summary>
    public void Received(NodeId from, PeerMessage message) => GroupMessages.Route(this, _duties, _turn, from, message);

    /// <summary>Handles a broken connection, which the peer may have closed itself.</summary>
    public void Disconnected(NodeId peer, bool hasClosed)
    {
        Slot.Wake();
        Proposals.Forwarder.Disconnected(peer);
        Step(new PeerDisconnected(peer) { HasClosed = hasClosed });
    }

    /// <summary>Transfers leadership if this node leads.</summary>
    /// <param name="target">The new leader; none for the most up-to-date voter.</param>
    public void TransferLeadership(NodeId target)
    {
        Slot.Wake();
        Step(new TransferLeadership(target));
    }

    /// <summary>Continues as a placed replica. Its record must be durable.</summary>
    public void BecomePlaced(GroupRecord record)
    {
        // Other threads must never see a member that does not serve.
        ReplicaPresence presence = new(this, _context, record, _outlet, isAccepted: null);
        presence.Update();
        Presence = presence;
        _core.EnablePlacement();
        Slot.Wake();
    }

    /// <summary>Tells the core that no flush has completed for an election timeout.</summary>
    public void DiskHangs()
    {
        Slot.Wake();
        Step(DiskHung.Instance);
    }

    /// <summary>Has a leader whose disk is below its reserve transfer leadership to a voter with space.</summary>
    public void DiskIsFull()
    {
        if (_raft.IsLeader)
        {
            Resources.Poll(Raft.Membership);
            if (Resources.ChooseLeader(Raft.Membership, Peers) is { } successor)
            {
                TransferLeadership(successor);
            }
        }
    }

    /// <summary>Tells the core that the process was paused. That makes nothing due, so it needs no turn.</summary>
    public void Stalled(Stalled stall) => Step(stall);

    /// <summary>Ends all calls in progress with an error.</summary>
    public void Fail(Exception error)
    {
        _applier.Fail(error);
        _compactions?.Cancel();
        Proposals.Fail(error);
        Reads.Fail(error);
        Snapshots.Fail(error);
        _appends.Close();
        Applying.ReleaseMemory();
    }

    /// <summary>Ends the group on this node while the host goes on. It gets no items or turns afterwards.</summary>
    /// <param name="removal">The error that its calls end with.</param>
    public void Remove(Exception removal)
    {
        // Other nodes may keep the group, and would be slow to miss the leader of an idle one.
        TransferLeadership(NodeId.None);
        Slot.Removal = removal;
        Lease.Stepped(default);
        Resources.Account(default, isWriting: false);
        Resources.AccountProposals(0, 0, hasLeader: false);
        Resources.AccountBuffers(0, 0);
        Fail(removal);
    }

    /// <summary>Runs an item after all state machine calls and disk work that the group has begun.</summary>
    public void RunLast(BackgroundItem item) => _applier.Worker.PostWhenIdle(Snapshots.Queue, Slot.Background, item);

    public void Dispose() => _machine.Dispose();

    private void ResumeSending(NodeId peer)
    {
        Slot.Wake();
        Step(new SendingResumed(peer));
    }

    private void ReleaseUnusedMemory()
    {
        _appends.Account();
        if (_idle.Check(_turn.Now, AppliedId.Index))
        {
            _log.TrimExcess();
            _applier.TrimExcess();
            Proposals.TrimExcess();
        }
    }

    private void ProposeWaiting()
    {
        if (!Proposals.Queue.TryBeginDraining())
        {
            return;
        }

        while (Proposals.Queue.NextBatch() is { } batch)
        {
            bool isFull = Proposals.Batch.IsFull;
            Proposals.Batch.Finish(Step(batch));
            if (isFull)
            {
                // The executor's other groups go first.
                Slot.Wake();
                return;
            }
        }
    }

    // The core reuses its output, so nothing may step it again until the output is consumed.
    public ProposalResult Step(RaftInput input, ReadOnlySpan<LogEntry> arrived = default)
    {
        RaftStatus before = Raft;
        RaftOutput output = _core.Step(input, _turn.Now);
        ProposalResult result = output.Proposal;
        _coreDeadline = output.NextDeadline;
        _raft.Refresh();
        Lease.Stepped(Raft);
        _output.Route(before, output, arrived);
        while (_outlet.TryTakeShortened(out EntriesSent? report))
        {
            Step(report!);
        }

        return result;
    }

    private void SnapshotApplied()
    {
        _log.RaiseTimestamp(_applier.AppliedTimestamp);
        Proposals.Pending.PassOver(AppliedId.Index, Raft.Leader);
        Step(new SnapshotInstalled(AppliedId, _applier.CheckpointMembership));
    }

    private void Publish()
    {
        Clock.ObserveLog(_log.LastTimestamp.UnixMilliseconds, _turn.Now);
        _board.Write(
            new StatusBoard.Fields
            {
                Raft = Raft,
                AppliedId = AppliedId,
                AppliedTimestamp = _applier.AppliedTimestamp,
                CheckpointId = CheckpointId,
                LogBytes = _log.Bytes,
                LogQuotaBytes = Math.Max(0, _log.Bytes - _compactor.ExemptBytes),
                IsInTransit = Presence is { IsInTransit: true },
                IsPlaced = Presence is not null,
                DataBytes = Presence is null ? 0 : Snapshots.DataBytes,
            },
            Peers);
        _hasCalls = !(Proposals.IsEmpty && Reads.IsEmpty);
    }
}
