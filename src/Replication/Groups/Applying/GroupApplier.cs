using Replication.Errors;
using Replication.Groups.Persistence;
using Replication.Groups.Prefetching;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Payloads;

namespace Replication.Groups.Applying;

/// <summary>Feeds committed entries to a group's state machine, in order, and has checkpoints made of it.</summary>
internal sealed class GroupApplier
{
    private const int DeferredCheckpointsMax = 4;
    private const int EntryOverheadBytes = 32;
    private const int MaxBatchResultBytes = 1 << 20;

    private readonly string _group;
    private readonly ICheckpointedStateMachine _machine;
    private readonly bool _isWitness;
    private readonly ResultBuffer _results = new();
    private readonly ApplyBatch _batch = new();
    private GroupPayloads? _payloads;
    private Action? _runBatch;
    private bool _isNextReadingDisk;
    private long _resultBytes;
    private LogId _capturedId;
    private long _bytesSinceCheckpoint;
    private long _checkpointHeadStart;

    public GroupApplier(string group, ICheckpointedStateMachine machine, MachineWorker? worker = null)
    {
        _group = group;
        _machine = machine;
        Worker = worker ?? new MachineWorker(machine, queue: null, home: null, isUserCode: false);
        CheckpointId = machine.CheckpointId;
        AppliedId = CheckpointId;
        ReadAttachment();
    }

    /// <summary>Creates that of a witness: it has no state, and so is never behind its log. Its machine stays as it was
    /// opened.</summary>
    /// <param name="group">The group.</param>
    /// <param name="machine">Its machine.</param>
    /// <param name="logBase">The entry behind which the log begins.</param>
    public GroupApplier(string group, ICheckpointedStateMachine machine, LogId logBase)
    {
        _group = group;
        _machine = machine;
        Worker = new MachineWorker(machine, queue: null, home: null, isUserCode: false);
        _isWitness = true;
        PassTo(logBase);
    }

    /// <summary>Gets what makes the calls into the machine.</summary>
    public MachineWorker Worker { get; }

    /// <summary>Gets the entries that the worker applies.</summary>
    public ApplyBatch Batch => _batch;

    public AppliedAnswers Answers { get; } = new();

    /// <summary>Gets the engine if the group repairs it; otherwise damage stops the node.</summary>
    public LsmEngine? Repairable { get; private set; }

    /// <summary>Gets whether nothing is applied or checkpointed until the next installation.</summary>
    public bool IsHalted { get; private set; }

    public LogId AppliedId { get; private set; }

    public HybridTimestamp AppliedTimestamp { get; private set; }

    /// <summary>Gets the entry that the newest durable checkpoint holds.</summary>
    public LogId CheckpointId { get; private set; }

    /// <summary>Gets who belonged to the group as of <see cref="CheckpointId"/>.</summary>
    public Membership CheckpointMembership { get; private set; } = Membership.None;

    /// <summary>Gets whether the machine has disk work under way: a checkpoint, a snapshot for others or one of
    /// theirs.</summary>
    public bool HasDiskWork { get; private set; }

    /// <summary>Gets whether no disk work can begin. While a batch runs, the state is ahead of
    /// <see cref="AppliedId"/>.</summary>
    public bool IsMachineBusy => HasDiskWork || _batch.IsRunning;

    /// <summary>Gets whether the whole state is being replaced: until that is done nothing is applied or
    /// read.</summary>
    public bool IsInstalling { get; private set; }

    /// <summary>Gets whether the last <see cref="Apply(GroupLog, LogIndex, PendingProposals, GroupSettings, bool)"/>
    /// left a few entries, so that the caller of a large one is answered first.</summary>
    public bool HasPaused { get; private set; }

    /// <summary>Gets the bytes of applied state that no durable checkpoint holds and that only memory has.</summary>
    public long UnwrittenBytes => Worker.Usage.UnwrittenBytes;

    /// <summary>Gets whether a checkpoint would let clearly more log go than it writes.</summary>
    public bool IsLogLargerThanCheckpoint => _bytesSinceCheckpoint > Worker.Usage.CheckpointBytes + (1 << 20);

    /// <summary>Gets what bounds the memory of an entry; null without the built-in engine.</summary>
    public ApplyLimiter? Limiter { get; private set; }

    /// <inheritdoc cref="GroupOrigin.Prefetcher"/>
    public GroupPrefetcher? Prefetcher { get; private set; }

    /// <summary>Gets whether the next entry must be applied in a batch.</summary>
    public bool NeedsWorker => _isNextReadingDisk || _batch.HasRemainder || !Worker.IsInline;

    private bool IsTorn => Repairable is { IsTorn: true };

    private bool IsBatchFull =>
        _resultBytes >= MaxBatchResultBytes || Limiter is { ShouldPublish: true } || _machine.ShouldPublish;

    /// <summary>Creates the applier of a group that is starting.</summary>
    /// <param name="origin">What the group starts from.</param>
    /// <param name="settings">The group's settings.</param>
    /// <param name="home">The executor's inbox.</param>
    public static GroupApplier Open(GroupOrigin origin, GroupSettings settings, IInbox home)
    {
        ICheckpointedStateMachine machine = origin.Machine;
        GroupApplier applier = origin.IsWitness
            ? new(origin.Name, machine, origin.Recovered.Base)
            : new(origin.Name, machine, new MachineWorker(machine, origin.MachineQueue, home, origin.IsUserCode));
        applier.Repairable = origin.Repairable;
        applier.Prefetcher = origin.Prefetcher;
        applier._payloads = origin.Engine?.Payloads;
        applier.Limiter = origin.Engine?.Limiter;
        applier.Limiter?.HasExecutor = applier.Worker.CanOffload;
        if (applier.CheckpointId == LogId.Zero)
        {
            applier._checkpointHeadStart =
                CheckpointPhase.HeadStart(origin.Id, origin.Config.NodeId, settings.CheckpointLogBytes);
        }

        return applier;
    }

    /// <summary>Takes the results of the worker's batch, or applies entries that cannot block. Answers to their
    /// proposers wait in <see cref="Answers"/>.</summary>
    /// <param name="log">The group's log.</param>
    /// <param name="upTo">The last entry that is committed, and durable here.</param>
    /// <param name="pending">The proposals that wait.</param>
    /// <param name="settings">The budget of a turn.</param>
    /// <param name="mayPause">Whether it may stop early, see <see cref="HasPaused"/>.</param>
    /// <returns>Whether something was applied.</returns>
    public bool Apply(GroupLog log, LogIndex upTo, PendingProposals pending, GroupSettings settings, bool mayPause)
    {
        mayPause &= upTo - AppliedId.Index <= GroupSettings.AnswerFirstEntriesMax;
        HasPaused = false;
        if (_batch.IsRunning || IsTorn)
        {
            return false;
        }

        if (_batch.HasRemainder || !Worker.IsInline)
        {
            return CollectBatch(pending);
        }

        long bytes = 0;
        int count = 0;
        _resultBytes = 0;
        LogEntry readBack = default;
        while (AppliedId.Index < upTo && count < settings.ApplyEntriesMax && bytes < settings.ApplyBytesMax
            && !HasPaused && (count == 0 || !IsBatchFull))
        {
            ref readonly LogEntry entry = ref log.Get(AppliedId.Index.Next(), ref readBack);
            _isNextReadingDisk = Worker.CanOffload && entry.Kind == EntryKind.Command
                && (_machine.ReadsDisk(entry.Payload) || Limiter?.MustSpillAfter(entry.Payload.Length) == true);
            if (_isNextReadingDisk)
            {
                break;
            }

            ReadOnlyMemory<byte> result = Execute(entry, pending.Awaits(entry.Id.Index));
            if (IsTorn)
            {
                return false;
            }

            Proposal? proposal = Applied(entry, result, pending);
            HasPaused = mayPause && entry.Id.Index < upTo && proposal is { Callers: 1 }
                && entry.Payload.Length >= GroupSettings.AnswerFirstBytesMin;
            bytes += entry.Payload.Length;
            count++;
        }

        if (_isWitness)
        {
            (CheckpointId, _bytesSinceCheckpoint) = (AppliedId, 0);
        }

        if (count > 0)
        {
            _machine.Publish();
            Worker.Refresh();
        }

        return count > 0;
    }

    /// <summary>Hands the next entries to the worker, if applying them may block.</summary>
    /// <param name="log">The group's log.</param>
    /// <param name="upTo">The last entry that may be applied; after <see cref="AppliedId"/>.</param>
    /// <param name="pending">The proposals that wait.</param>
    /// <param name="settings">The size of a batch.</param>
    /// <param name="now">The current time.</param>
    /// <param name="finished">Runs on the executor when the batch has ended.</param>
    public void StartBatch(
        GroupLog log, LogIndex upTo, PendingProposals pending, GroupSettings settings, Instant now, Action finished)
    {
        if (NeedsWorker)
        {
            _isNextReadingDisk = false;
            _batch.Start(log, AppliedId.Index.Next(), upTo, settings, now, pending.Awaits(upTo));
            Worker.Offload(_runBatch ??= RunBatch, finished);
        }
    }

    public void TrimExcess()
    {
        Answers.TrimExcess();
        _batch.TrimExcess();
        Prefetcher?.TrimExcess();
    }

    /// <summary>Goes on, on a witness, behind an entry that was committed.</summary>
    /// <param name="id">The entry.</param>
    public void PassTo(LogId id)
    {
        Invariant.Check(_isWitness, "only who has no state passes over entries");
        AppliedId = id;
        CheckpointId = id;
    }

    /// <summary>Ends the answers that a failure kept from being published: what happened to them is not known for
    /// sure.</summary>
    public void Fail(Exception error)
    {
        Worker.Fail(error);
        Limiter?.Cancel();
        Halt();
    }

    /// <summary>Stops applying, and ends the answers that were not published.</summary>
    public void Halt()
    {
        IsHalted = true;
        Prefetcher?.Clear();
        _batch.Interrupt();
        Answers.Abandon();
    }

    /// <summary>Computes by how many bytes a checkpoint is late: enough log was applied since the last one, or what was
    /// applied has become as much, since a few bytes of log may change large values.</summary>
    /// <param name="logBytes">After how many bytes one is due; up to four times as many where each writes so much
    /// anyway.</param>
    /// <param name="deferredMax">As many are always enough: the log must not fill up meanwhile.</param>
    /// <returns>Below 0 if none is due.</returns>
    public long CheckpointLateness(long logBytes, long deferredMax)
    {
        long anyway = Math.Min(Worker.Usage.CheckpointBytes, deferredMax);
        long deferred = Math.Max(logBytes, anyway / DeferredCheckpointsMax < logBytes
            ? anyway : logBytes * DeferredCheckpointsMax);
        return IsMachineBusy ? -1 : _checkpointHeadStart
            + Math.Max(UnwrittenBytes - logBytes, _bytesSinceCheckpoint - deferred);
    }

    /// <summary>Captures a checkpoint.</summary>
    /// <param name="membership">Who belonged to the group at the last applied entry.</param>
    /// <param name="lateness">By how many bytes it is late: by as many the next one comes earlier, or else those of the
    /// members would meet in time.</param>
    /// <returns>The work to be done in the background.</returns>
    public IBackgroundWork CaptureCheckpoint(Membership membership, long lateness)
    {
        HasDiskWork = true;
        _bytesSinceCheckpoint = 0;
        _checkpointHeadStart = lateness;
        (LogId id, byte[] attachment) = (AppliedId, Attachment(membership));
        _capturedId = id;
        return Worker.Capture(() => _machine.CaptureCheckpoint(id, attachment));
    }

    /// <summary>The checkpoint under way is durable.</summary>
    public void CheckpointCompleted()
    {
        HasDiskWork = false;
        CheckpointId = _capturedId;
    }

    /// <summary>Ends a checkpoint or export whose snapshot has thrown. The last checkpoint stays the newest.</summary>
    public void SnapshotFailed(SnapshotWriterException error)
    {
        Worker.Run(error.Release);
        HasDiskWork = false;
    }

    public void SetFlushingHistory(bool isFlushing) => HasDiskWork = isFlushing;

    /// <summary>Captures what is applied as a snapshot for other nodes.</summary>
    /// <param name="path">Where to.</param>
    /// <param name="membership">Who belonged to the group at the last applied entry.</param>
    /// <param name="reserveBytes">What must stay free on the disk.</param>
    /// <param name="isExclusive">Whether other disk work must wait. The built-in engine needs no such wait.</param>
    /// <returns>The work to be done in the background.</returns>
    public IBackgroundWork CaptureExport(string path, Membership membership, long reserveBytes, bool isExclusive)
    {
        HasDiskWork |= isExclusive;
        (LogId id, byte[] attachment) = (AppliedId, Attachment(membership));
        IBackgroundWork work = Worker.Capture(() => _machine.CaptureExport(id, attachment, path, reserveBytes));
        return isExclusive ? new Export(this, work) : work;
    }

    /// <summary>Begins to replace the state by a snapshot; nothing is applied until that is completed.</summary>
    /// <param name="path">The snapshot, of a later entry than the last applied one.</param>
    /// <returns>The work to be done in the background.</returns>
    public IBackgroundWork CaptureInstall(string path)
    {
        HasDiskWork = true;
        IsInstalling = true;
        _batch.DropRemainder();
        Prefetcher?.Clear();
        return Worker.Capture(() => _machine.CaptureInstall(path));
    }

    /// <summary>Gives up the checkpoint or installation that has met a damaged table. A repair follows.</summary>
    public void AbandonDiskWork(StorageCorruptedException damage)
    {
        (HasDiskWork, IsInstalling) = (false, false);
        Repairable!.Store.Folder.Report(Repairable.Store.Folder.Generation, damage);
    }

    /// <summary>The state is that of the snapshot, durably.</summary>
    public void InstallCompleted()
    {
        HasDiskWork = false;
        IsInstalling = false;
        IsHalted = false;
        _bytesSinceCheckpoint = 0;
        CheckpointId = _machine.CheckpointId;
        AppliedId = CheckpointId;
        ReadAttachment();
    }

    // On the worker.
    private void RunBatch()
    {
        _resultBytes = 0;
        _batch.Run(
            ExecuteOnWorker,
            () => IsTorn || IsBatchFull || Prefetcher?.NeedsRefillAfter(_batch.Executed[^1].Id.Index) == true);
        _machine.Publish();
    }

    private ReadOnlyMemory<byte> ExecuteOnWorker(in LogEntry entry, bool keepsResult)
    {
        try
        {
            Limiter?.EnterWorker();
            Limiter?.Use(entry.Payload.Length);
            return Execute(entry, keepsResult);
        }
        finally
        {
            Limiter?.ExitWorker();
        }
    }

    private bool CollectBatch(PendingProposals pending)
    {
        ReadOnlySpan<LogEntry> entries = _batch.Executed;
        ReadOnlySpan<ReadOnlyMemory<byte>> results = _batch.Results;
        for (int i = 0; i < entries.Length; i++)
        {
            Applied(entries[i], results[i], pending);
        }

        _batch.RemoveExecuted();
        return entries.Length > 0;
    }

    private Proposal? Applied(in LogEntry entry, ReadOnlyMemory<byte> result, PendingProposals pending)
    {
        Invariant.Check(entry.Id.Index == AppliedId.Index.Next(), "entries are applied in order, each once");
        AppliedId = entry.Id;
        AppliedTimestamp = entry.Timestamp;
        _bytesSinceCheckpoint += entry.Payload.Length + EntryOverheadBytes;
        Proposal? proposal = pending.Take(entry.Id, out bool isSame);
        if (proposal is not null)
        {
            Answers.Add(proposal, isSame, entry, result);
        }

        return proposal;
    }

    private ReadOnlyMemory<byte> Execute(in LogEntry entry, bool keepsResult)
    {
        Invariant.Check(
            entry.Kind != (_isWitness ? EntryKind.Command : EntryKind.CommandWithheld),
            "commands are withheld from witnesses, and from nobody else");
        if (entry.Kind != EntryKind.Command)
        {
            return default;
        }

        try
        {
            _results.Begin();
            _payloads?.BeginEntry(entry);
            _machine.Apply(new ApplyContext(entry.Id, entry.Timestamp), entry.Payload, _results);
            _payloads?.EndEntry();
            Limiter?.EndEntry();
            ReadOnlyMemory<byte> result = _results.End(keepsResult);
            _resultBytes += result.Length;
            return result;
        }
        catch (StorageCorruptedException error) when (error.IsInTable && Repairable is not null)
        {
            Repairable.IsTorn = true;
            return default;
        }
        catch (Exception error) when (error is not ReplicationException)
        {
            throw ApplyErrors.Of(_group, entry.Id, error);
        }
    }

    private byte[] Attachment(Membership membership) => AttachmentCodec.Write(membership, AppliedTimestamp);

    private void ReadAttachment()
    {
        if (_machine.CheckpointAttachment is { IsEmpty: false } attachment)
        {
            (CheckpointMembership, AppliedTimestamp) = AttachmentCodec.Read(attachment, _group, CheckpointId);
        }
    }

    private sealed class Export(GroupApplier applier, IBackgroundWork work) : IBackgroundWork
    {
        public void Run() => work.Run();

        public void Completed()
        {
            work.Completed();
            applier.HasDiskWork = false;
        }
    }
}
