using Replication.Diagnostics;
using Replication.Errors;
using Replication.Groups.Applying;
using Replication.Groups.Resources;
using Replication.Groups.Snapshots;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Wal;
using Replication.Transport;

namespace Replication.Groups;

/// <summary>One group on this node: the Raft core with its log, its clients' proposals and reads, and its state
/// machine.</summary>
/// <remarks>Owned by one executor. In a turn: items are delivered, then <see cref="StepCore"/>, then
/// <see cref="ApplyCommitted"/>.</remarks>
internal sealed partial class ReplicaGroup : IDisposable
{
    private readonly GroupSettings _settings;
    private readonly TurnContext _turn;
    private readonly RaftCore _core;
    private readonly GroupLog _log;
    private readonly GroupApplier _applier;
    private readonly MessageOutlet _outlet;
    private readonly ICheckpointedStateMachine _machine;
    private readonly ReadRounds _reads = new();
    private readonly LogClock _clock = new();
    private readonly StatusBoard _board;
    private readonly MemberResources _resources;
    private readonly WriteAdmission _admission;
    private readonly CleanupProposals _cleanup;
    private readonly IGroupDuties? _duties;
    private readonly IWriteGuard? _guard;
    private RaftStatus _status;
    private Instant _coreDeadline;
    private long _durableSequence;
    private long _notedSequence;
    private bool _isCompactionDue;
    private bool _hasCalls;

    public ReplicaGroup(GroupOrigin origin, GroupSettings settings, TurnContext turn, Func<RecordLocation,
        LogEntry> read)
    {
        Instant now = origin.StartsAt ?? turn.Now;
        Name = origin.Name;
        Id = origin.Id;
        _settings = settings;
        _turn = turn;
        (_machine, _duties, _guard) = (origin.Machine, origin.Duties, origin.Guard);
        RecoveredGroup recovered = origin.Recovered;
        _log = new GroupLog(recovered, read, settings.EntryCacheBytesMax);
        IsWitness = origin.IsWitness;
        _applier = IsWitness
            ? new GroupApplier(Name, origin.Machine, recovered.Base)
            : new GroupApplier(
                Name, _machine, new MachineWorker(_machine, origin.MachineQueue, turn.Home, origin.IsUserCode));
        Background = origin.Background ?? turn.Background;
        _resources = new MemberResources(Id, origin.Config.NodeId, turn);
        _resources.Account(_applier.Worker.Usage, isWriting: false);
        _admission = new WriteAdmission(Name, _machine, _resources, turn) { Guard = _guard };
        _cleanup = new CleanupProposals(this, turn);
        _applier.BringFirstCheckpointForward(
            CheckpointPhase.HeadStart(Id, origin.Config.NodeId, settings.CheckpointLogBytes));
        recovered.CheckFits(Name, _applier.CheckpointId);
        _log.RaiseTimestamp(_applier.AppliedTimestamp);
        _core = new RaftCore(origin.Config, origin.Recovery(_applier.CheckpointId.Index), now);
        _outlet = new MessageOutlet(Id, _log, turn.Messages, origin.Config.AppendBytesMax);
        _forwards = new ForwardedProposals(settings.BootId);
        _acknowledgements = new(_core, proposal => _guard?.MayAcknowledge(proposal.LentPayload, turn.Now) != false);
        _board = new StatusBoard(Name) { CommitRule = origin.Config.CommitRule };
        SnapshotSettings snapshots = settings.Snapshots;
        _sender = new SnapshotSender(this, turn, origin.Files, origin.SnapshotDirectory, snapshots);
        _receiver = new SnapshotReceiver(
            this, turn, origin.Files, origin.SnapshotDirectory, snapshots, origin.Leftovers);
        _installedIndex = origin.Leftovers.Whole?.Id.Index ?? LogIndex.Zero;
        _status = _core.Status;
        _coreDeadline = now;
        CheckRole();
        turn.MembersChanged(Id, _status.Membership);
        Publish();
        turn.Logger.GroupRecovered(
            Name, Self.Value, _status.CurrentTerm.Value, _applier.CheckpointId.Index.Value,
                _log.Base.Index.Value + 1, _log.LastIndex.Value);
        if (origin.Leftovers.Whole is { } finished)
        {
            turn.Logger.SnapshotInstalled(Name, finished.Id.Index.Value);
        }
    }

    public string Name { get; }

    public GroupId Id { get; }

    /// <inheritdoc/>
    public IInbox Background { get; }

    /// <summary>Gets whether this node holds none of the group's data; callable from any thread.</summary>
    public bool IsWitness { get; }

    /// <summary>Gets or sets its place among the groups of its executor.</summary>
    public int Position { get; set; }

    /// <summary>Gets or sets whether the executor has this group among those to look at in this turn.</summary>
    public bool IsReady { get; set; }

    /// <summary>Gets or sets whether the executor looks at this group when a batch need not wait for a flush.</summary>
    public bool WaitsForFlush { get; set; }

    /// <summary>Gets the executor that owns this group; set when it takes it over.</summary>
    public GroupExecutor Executor { get; set; } = null!;

    /// <summary>Gets by what other threads read while this node has a lease.</summary>
    public LeaseBoard Lease { get; } = new();

    /// <summary>Gets the status as of the last turn; callable from any thread.</summary>
    public GroupStatus Status => _board.Read();

    /// <summary>Gets what the core is and knows; for the owner alone, and at no cost.</summary>
    public ref readonly RaftStatus Raft => ref _status;

    /// <summary>Gets after how long without a sign of a leader others stand for election.</summary>
    public TimeSpan ElectionTimeoutMax => _core.Config.ElectionTimeoutMax;

    /// <summary>Gets the time between two heartbeats while the group is awake.</summary>
    public TimeSpan HeartbeatInterval => _core.Config.HeartbeatInterval;

    /// <summary>Gets what the leader knows of its peers, empty elsewhere; for the owner alone.</summary>
    public IReadOnlyList<PeerStatus> Peers => _core.Peers;

    /// <summary>Gets the last applied entry; for the owner alone.</summary>
    public LogId AppliedId => _applier.AppliedId;

    /// <summary>Gets the entry that the newest durable checkpoint holds; for the owner alone.</summary>
    public LogId CheckpointId => _applier.CheckpointId;

    /// <summary>Gets when this group wants a turn, at the latest.</summary>
    public Instant Deadline { get; private set; }

    /// <summary>Gets the bytes of log entries in memory; for tests.</summary>
    public long CachedLogBytes => _log.CachedBytes;

    /// <summary>Gets whether nothing of a client is pending here and no leadership is being handed over: it is, or
    /// nobody could take it.</summary>
    public bool IsDrained => !IsCalled && _status.TransferTarget.IsNone;

    /// <summary>Gets whether something of a client was pending after the last turn. Readable from any thread.</summary>
    public bool HasCalls => Volatile.Read(ref _hasCalls);

    private bool IsCalled =>
        !(_pending.IsEmpty && _acknowledgements.IsEmpty && _forwards.IsEmpty && _waiting.IsEmpty && _reads.IsEmpty);

    private NodeId Self => _core.Config.NodeId;

    private bool IsLeader => _status.Role == RaftRole.Leader;

    /// <summary>A message of a peer arrived.</summary>
    /// <param name="from">The peer, its identity checked.</param>
    /// <param name="message">The message.</param>
    public void Received(NodeId from, PeerMessage message)
    {
        Executor.MarkReady(this);
        switch (message)
        {
            case var _ when _duties?.Intercept(this, _turn, from, message) == true:
                break;
            case RaftPeerMessage { HasCommands: true } when _turn.IsDiskExhausted:
                // To Raft this is a lost message. A write to a full disk would stop the node.
                _turn.Metrics.Dropped();
                break;
            case ResourceReport report:
                _resources.Received(from, report, _status.Membership);
                break;
            case RaftPeerMessage raft when raft.Message.From == from && raft.Message.To == Self:
                AcknowledgedLog.Check(Name, raft.Message, _status);
                _forwards.Observe(raft.Message);
                Step(new MessageReceived(raft.Message), raft.EntrySpan);
                break;
            case ForwardedProposal proposal:
                ReceiveForwarded(from, proposal);
                break;
            case ForwardedProposalReply reply:
                ReceiveAnswer(from, reply);
                break;
            default:
                if (!TryReceiveSnapshot(from, message))
                {
                    _turn.Metrics.Dropped();
                }

                break;
        }
    }

    /// <summary>The way to a peer broke.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="hasClosed">Whether it closed the connection itself.</param>
    public void Disconnected(NodeId peer, bool hasClosed)
    {
        Executor.MarkReady(this);
        _forwards.Disconnected(peer);
        Step(new PeerDisconnected(peer) { HasClosed = hasClosed });
    }

    /// <summary>A read wants to be answered from here.</summary>
    /// <param name="read">The read.</param>
    public void Enqueue(ReadRequest read)
    {
        if (_turn.IsStopping)
        {
            read.Fail(new Errors.QuorumUnavailableException(
                $"Group {Name}: node {Self} is stopping; read at another node.", RejectReason.Stopping,
                    _status.Leader));
            return;
        }

        Executor.MarkReady(this);
        _reads.Add(read, _settings.ReadTimeout);
    }

    /// <summary>Notes where an entry's record lies.</summary>
    /// <param name="id">The entry.</param>
    /// <param name="location">Its place.</param>
    public void SetLocation(LogId id, RecordLocation location)
    {
        _writingBytes -= location.Length;
        _log.SetLocation(id.Index, id.Term, location);
    }

    /// <summary>Notes that a persist sequence is durable; the core hears of it within the turn.</summary>
    /// <param name="sequence">The sequence.</param>
    public void NoteDurable(long sequence)
    {
        Executor.MarkReady(this);
        _notedSequence = Math.Max(_notedSequence, sequence);
        _flushedAt = _turn.Now;
    }

    /// <summary>Hands leadership over, if this node leads.</summary>
    /// <param name="target">To whom; none for the most up-to-date voter.</param>
    public void TransferLeadership(NodeId target)
    {
        Executor.MarkReady(this);
        Step(new TransferLeadership(target));
    }

    /// <summary>The disk has finished nothing for an election timeout.</summary>
    public void DiskHangs()
    {
        Executor.MarkReady(this);
        Step(DiskHung.Instance);
    }

    /// <summary>The executor has stood still; that makes nothing due.</summary>
    /// <param name="stall">For how long.</param>
    public void Stalled(Stalled stall) => Step(stall);

    /// <summary>Steps the core with everything that waits: durable sequences, time, proposals, reads,
    /// compaction.</summary>
    public void StepCore()
    {
        if (_notedSequence > _durableSequence)
        {
            _durableSequence = _notedSequence;
            Step(new Persisted(_durableSequence));
            _outlet.Release(_durableSequence);
        }

        if (_coreDeadline <= _turn.Now)
        {
            Step(TimePassed.Instance);
        }

        WatchMachine();
        _resources.ReportDiskChange(_status.Membership);
        AdmitProposals();
        _resources.AccountPending(_pending.Bytes);
        if (_status.LeaseUntil > _turn.Now)
        {
            // The moment of the turn is later than that of any read in it.
            _reads.ConfirmByLease(_status.CommitIndex);
        }

        while (_reads.TryBegin(_turn.Now, out long readId))
        {
            Step(new ReadRequested(readId));
        }

        Compact();
        _outlet.Forget();
    }

    /// <summary>The executor failed: ends everything that waits here.</summary>
    /// <param name="error">Why.</param>
    public void Fail(Exception error)
    {
        _applier.Fail(error);
        FailProposals(error);
        _reads.Fail(error);
        RefuseDeferred(error);
    }

    public void Dispose() => _machine.Dispose();

    private void Step(RaftInput input, ReadOnlySpan<LogEntry> arrived = default)
    {
        RaftOutput output = _core.Step(input, _turn.Now);
        RaftStatus before = _status;
        _status = _core.Status;
        Lease.Stepped(_status);
        _coreDeadline = output.NextDeadline;
        if (output.Proposal != ProposalResult.None)
        {
            _proposalResult = output.Proposal;
        }

        if (!ReferenceEquals(before.Membership, _status.Membership))
        {
            MembershipChanged();
        }

        UpdateLog(output, arrived);
        for (int i = 0; i < output.Messages.Count; i++)
        {
            _outlet.Send(output.Messages[i]);
        }

        Persist(output);
        SendAfterPersist(output);
        SendSnapshots(output);
        for (int i = 0; i < output.Reads.Count; i++)
        {
            _reads.Answer(output.Reads[i], _turn.Now + _core.Config.HeartbeatInterval);
        }

        if (before.Role != _status.Role || before.Leader != _status.Leader || before.CurrentTerm != _status.CurrentTerm)
        {
            LeadershipChanged(before);
        }

        // The output is used up: the core may be stepped again.
        while (_outlet.TryTakeShortened(out EntriesSent? report))
        {
            Step(report!);
        }
    }

    private void UpdateLog(RaftOutput output, ReadOnlySpan<LogEntry> arrived)
    {
        if (output.SnapshotId != LogId.Zero)
        {
            _pending.Truncate(LogIndex.Zero, _status.Leader);
            _log.Reset(output.SnapshotId);
            if (IsWitness)
            {
                _applier.PassTo(output.SnapshotId);
            }

            _outlet.Forget();
        }

        if (output.TruncateFrom > LogIndex.Zero)
        {
            _log.Truncate(output.TruncateFrom);
            _pending.Truncate(output.TruncateFrom, _status.Leader);
            _outlet.Forget();
        }

        if (output.AppendFirst == LogIndex.Zero)
        {
            return;
        }

        for (LogIndex index = output.AppendFirst; index <= output.AppendLast; index = index.Next())
        {
            if (output.Proposal == ProposalResult.Accepted)
            {
                AppendProposed(index, _admitted[(int)(index - output.AppendFirst)], output.Membership);
            }
            else if (!arrived.IsEmpty && output.Membership is null)
            {
                ref readonly LogEntry entry = ref arrived[(int)(index - arrived[0].Id.Index)];
                Invariant.Check(entry.Id.Index == index, "the entries of a message are dense");
                _log.Append(entry);
            }
            else if (output.Membership is { } membership)
            {
                AppendOwn(index, EntryKind.Membership, MembershipCodec.Write(membership));
            }
            else
            {
                AppendOwn(index, EntryKind.NoOp, default);
            }
        }
    }

    private void AppendOwn(LogIndex index, EntryKind kind, ReadOnlyMemory<byte> payload) => _log.Append(new LogEntry(
        new LogId(_status.CurrentTerm, index), kind,
        _clock.Next(_log.LastTimestamp, _turn.UtcUnixMilliseconds, _turn.Now), payload));

    private void Persist(RaftOutput output)
    {
        if (!output.HasSomethingToPersist)
        {
            return;
        }

        WalBatch batch = _turn.Batch.Wal;
        if (output.HardState is { } hardState)
        {
            batch.SetHardState(Id, hardState);
        }

        if (output.SnapshotId != LogId.Zero)
        {
            batch.Install(Id, output.SnapshotId, MembershipCodec.Write(_core.MembershipAt(output.SnapshotId.Index)));
        }

        if (output.TruncateFrom > LogIndex.Zero)
        {
            batch.Truncate(Id, output.TruncateFrom);
        }

        int count = 0;
        if (output.AppendFirst > LogIndex.Zero)
        {
            for (LogIndex index = output.AppendFirst; index <= output.AppendLast; index = index.Next())
            {
                ref readonly LogEntry entry = ref _log.Recent(index);
                batch.Append(Id, entry);
                _writingBytes += WalRecord.EntryHeadBytes + entry.Payload.Length;
                count++;
            }
        }

        _turn.Batch.AddSegment(this, output.PersistSequence, count);
    }

    private void SendAfterPersist(RaftOutput output)
    {
        for (int i = 0; i < output.MessagesAfterPersist.Count; i++)
        {
            _outlet.Hold(output.MessagesAfterPersist[i], output.PersistSequence);
        }

        if (output.PersistSequence <= _durableSequence)
        {
            _outlet.Release(_durableSequence);
        }
    }

    private void Compact()
    {
        UpdateLogFull();
        LogIndex target = _applier.CheckpointId.Index;
        long keptMax = _turn.IsDiskFull ? 2 * _settings.CheckpointLogBytes : _settings.LogBytesMax / 2;
        if (!IsWitness && _log.GivableBytes <= keptMax)
        {
            // As long as the log is short a member that is behind is spared a snapshot, and one that gets a snapshot
            // the next.
            target = LogIndex.Min(target, LogIndex.Min(_status.CompactionFloor, _sender.CompactionLimit));
        }

        long trailing = Math.Min(_settings.TrailingEntries, _settings.TrailingBytesMax / _log.MeanEntryBytes);
        target = LogIndex.Min(target + -(_isLogFull ? 0 : trailing), _status.DurableIndex + -1);
        if (target <= _log.Base.Index || !(_isCompactionDue || _isLogFull || target - _log.Base.Index >= trailing))
        {
            return;
        }

        _isCompactionDue = false;
        LogId newBase = new(_core.TermAt(target), target);
        byte[] membership = MembershipCodec.Write(_core.MembershipAt(target));
        _turn.Batch.Wal.Compact(Id, newBase, membership, _log.FirstNeeded(target.Next()));
        _log.Compact(newBase);
        Step(new Compacted(target));
        _turn.Logger.LogCompacted(Name, target.Value, _log.Bytes);
    }

    private void Publish() => _board.Write(
        new StatusBoard.Fields
        {
            Raft = _status,
            AppliedId = _applier.AppliedId,
            AppliedTimestamp = _applier.AppliedTimestamp,
            CheckpointId = _applier.CheckpointId,
            LogBytes = _log.Bytes,
        },
        _core.Peers);
}
