using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Replication.Diagnostics;
using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups;

/// <summary>Feeds committed entries to a group's state machine, in order, and has checkpoints made of it.</summary>
internal sealed class GroupApplier
{
    // An attachment: a format version, then the log time of the last applied entry, then the membership there.
    private const byte AttachmentVersion = 1;
    private const int AttachmentHeadBytes = 9;
    private const int DeferredCheckpointsMax = 4;
    private const int EntryOverheadBytes = 32;

    // After so many others a payload or a proposal has come from the processor that made it.
    private const int FetchDistance = 4;
    private readonly string _group;
    private readonly ICheckpointedStateMachine _machine;
    private readonly bool _isWitness;
    private readonly ResultBuffer _results = new();
    private readonly List<Answer> _answers = [];
    private Proposal? _current;
    private long _bytesSinceCheckpoint;
    private long _checkpointHeadStart;

    public GroupApplier(string group, ICheckpointedStateMachine machine)
    {
        _group = group;
        _machine = machine;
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
        _isWitness = true;
        PassTo(logBase);
    }

    public LogId AppliedId { get; private set; }

    public HybridTimestamp AppliedTimestamp { get; private set; }

    /// <summary>Gets the entry that the newest durable checkpoint holds.</summary>
    public LogId CheckpointId { get; private set; }

    /// <summary>Gets who belonged to the group as of <see cref="CheckpointId"/>.</summary>
    public Membership CheckpointMembership { get; private set; } = Membership.None;

    /// <summary>Gets whether the machine has disk work under way: a checkpoint, a snapshot for others or one of
    /// theirs.</summary>
    public bool IsMachineBusy { get; private set; }

    /// <summary>Gets whether the whole state is being replaced: until that is done nothing is applied or
    /// read.</summary>
    public bool IsInstalling { get; private set; }

    /// <summary>Gets whether the last <see cref="Apply(GroupLog, LogIndex, PendingProposals, GroupSettings, bool)"/>
    /// left a few entries, so that the caller of a large one is answered first.</summary>
    public bool HasPaused { get; private set; }

    /// <summary>Gets the bytes of applied state that no durable checkpoint holds and that only memory has.</summary>
    public long UnwrittenBytes => _machine.UnwrittenBytes;

    /// <summary>Applies entries; answers to their proposers wait for <see cref="Publish"/>.</summary>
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
        long bytes = 0;
        int count = 0;
        LogEntry readBack = default;
        while (AppliedId.Index < upTo && count < settings.ApplyEntriesMax && bytes < settings.ApplyBytesMax
            && !HasPaused)
        {
            log.Fetch(AppliedId.Index.Next() + FetchDistance);
            ref readonly LogEntry entry = ref log.Get(AppliedId.Index.Next(), ref readBack);
            _current = pending.Take(entry.Id, out bool isSame);
            Apply(entry, _current, isSame);
            HasPaused = mayPause && entry.Id.Index < upTo && _current is { Callers: 1 }
                && entry.Payload.Length >= GroupSettings.AnswerFirstBytesMin;
            _current = null;
            bytes += entry.Payload.Length;
            count++;
        }

        if (_isWitness)
        {
            CheckpointId = AppliedId;
        }
        else
        {
            _bytesSinceCheckpoint += bytes + ((long)count * EntryOverheadBytes);
        }

        return count > 0;
    }

    /// <summary>Goes on, on a witness, behind an entry that was committed.</summary>
    /// <param name="id">The entry.</param>
    public void PassTo(LogId id)
    {
        Invariant.Check(_isWitness, "only who has no state passes over entries");
        AppliedId = id;
        CheckpointId = id;
    }

    /// <summary>Makes what was applied visible to readers, then answers the proposers: whoever has an answer can read
    /// its effect.</summary>
    /// <param name="now">The current moment.</param>
    /// <param name="metrics">Where durations go.</param>
    /// <param name="acknowledgements">Where answers go.</param>
    public void Publish(Instant now, ReplicationMetrics metrics, Acknowledgements acknowledgements)
    {
        _machine.Publish();
        bool isMeasured = metrics.IsCommitDurationEnabled;
        for (int i = 0; i < _answers.Count; i++)
        {
            if (i + FetchDistance < _answers.Count)
            {
                Prefetch.Object(_answers[i + FetchDistance].Proposal, Proposal.ObjectBytes);
            }

            ref readonly Answer answer = ref CollectionsMarshal.AsSpan(_answers)[i];
            if (isMeasured)
            {
                answer.Proposal.MeasureCommit(now, metrics);
            }

            acknowledgements.Give(answer.Proposal, new ProposalCompletion
            {
                Outcome = answer.Outcome,
                Id = answer.Id,
                Timestamp = answer.Timestamp,
                DataCopies = acknowledgements.DataCopies(answer.Id),
                Result = answer.Result,
            });
        }

        _answers.Clear();
    }

    /// <summary>Ends the answers that a failure kept from being published: what happened to them is not known for
    /// sure.</summary>
    public void Fail()
    {
        _current?.Complete(new ProposalCompletion { Outcome = WriteOutcome.Indeterminate });
        _current = null;
        foreach (Answer answer in _answers)
        {
            answer.Proposal.Complete(new ProposalCompletion { Outcome = WriteOutcome.Indeterminate, Id = answer.Id });
        }

        _answers.Clear();
    }

    /// <summary>Has the first checkpoint made earlier, if none is there; see <see cref="CheckpointPhase"/>.</summary>
    /// <param name="bytes">By so many bytes of log.</param>
    public void BringFirstCheckpointForward(long bytes) =>
        _checkpointHeadStart = CheckpointId == LogId.Zero ? bytes : 0;

    /// <summary>Computes by how many bytes a checkpoint is late: enough log was applied since the last one, or what was
    /// applied has become as much, since a few bytes of log may change large values.</summary>
    /// <param name="logBytes">After how many bytes one is due; up to four times as many where each writes so much
    /// anyway.</param>
    /// <param name="deferredMax">As many are always enough: the log must not fill up meanwhile.</param>
    /// <returns>Below 0 if none is due.</returns>
    public long CheckpointLateness(long logBytes, long deferredMax)
    {
        long anyway = Math.Min(_machine.CheckpointBytes, deferredMax);
        long deferred = Math.Max(logBytes, anyway / DeferredCheckpointsMax < logBytes
            ? anyway : logBytes * DeferredCheckpointsMax);
        return IsMachineBusy ? -1 : _checkpointHeadStart
            + Math.Max(_machine.UnwrittenBytes - logBytes, _bytesSinceCheckpoint - deferred);
    }

    /// <summary>Captures a checkpoint.</summary>
    /// <param name="membership">Who belonged to the group at the last applied entry.</param>
    /// <param name="lateness">By how many bytes it is late: by as many the next one comes earlier, or else those of the
    /// members would meet in time.</param>
    /// <returns>The work to be done in the background.</returns>
    public IBackgroundWork CaptureCheckpoint(Membership membership, long lateness)
    {
        IsMachineBusy = true;
        _bytesSinceCheckpoint = 0;
        _checkpointHeadStart = lateness;
        return _machine.CaptureCheckpoint(AppliedId, Attachment(membership));
    }

    /// <summary>The checkpoint under way is durable.</summary>
    public void CheckpointCompleted()
    {
        IsMachineBusy = false;
        CheckpointId = _machine.CheckpointId;
    }

    /// <summary>Captures what is applied as a snapshot for other nodes.</summary>
    /// <param name="path">Where to.</param>
    /// <param name="membership">Who belonged to the group at the last applied entry.</param>
    /// <param name="reserveBytes">What must stay free on the disk.</param>
    /// <returns>The work to be done in the background.</returns>
    public IBackgroundWork CaptureExport(string path, Membership membership, long reserveBytes)
    {
        IsMachineBusy = true;
        return new Export(this, _machine.CaptureExport(AppliedId, Attachment(membership), path, reserveBytes));
    }

    /// <summary>Begins to replace the state by a snapshot; nothing is applied until that is completed.</summary>
    /// <param name="path">The snapshot, of a later entry than the last applied one.</param>
    /// <returns>The work to be done in the background.</returns>
    public IBackgroundWork CaptureInstall(string path)
    {
        IsMachineBusy = true;
        IsInstalling = true;
        return _machine.CaptureInstall(path);
    }

    /// <summary>The state is that of the snapshot, durably.</summary>
    public void InstallCompleted()
    {
        IsMachineBusy = false;
        IsInstalling = false;
        _bytesSinceCheckpoint = 0;
        CheckpointId = _machine.CheckpointId;
        AppliedId = CheckpointId;
        ReadAttachment();
    }

    private void Apply(in LogEntry entry, Proposal? proposal, bool isSame)
    {
        Invariant.Check(
            entry.Kind != (_isWitness ? EntryKind.Command : EntryKind.CommandWithheld),
            "commands are withheld from witnesses, and from nobody else");
        _results.Begin();
        if (entry.Kind == EntryKind.Command)
        {
            Execute(entry);
        }

        AppliedId = entry.Id;
        AppliedTimestamp = entry.Timestamp;
        if (proposal is null)
        {
            return;
        }

        // Another entry at the proposal's index: it was overwritten here, but it did enter a log, so it is not
        // Rejected.
        if (!isSame)
        {
            _answers.Add(new Answer { Proposal = proposal, Outcome = WriteOutcome.Indeterminate });
            return;
        }

        ReadOnlyMemory<byte> result = _results.Take();
        _answers.AddSlot() = new Answer(proposal, WriteOutcome.Committed, entry.Id, entry.Timestamp, result);
    }

    private void Execute(in LogEntry entry)
    {
        try
        {
            _machine.Apply(new ApplyContext(entry.Id, entry.Timestamp), entry.Payload, _results);
        }
        catch (Exception error) when (error is not ReplicationException)
        {
            throw new ReplicationException(
                $"Group {_group}: the state machine threw at entry {entry.Id}; every replica throws there, so "
                    + $"that the machine must be repaired: {error.Message}",
                error);
        }
    }

    private byte[] Attachment(Membership membership)
    {
        byte[] head = new byte[AttachmentHeadBytes];
        head[0] = AttachmentVersion;
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(1), AppliedTimestamp.Value);
        return [.. head, .. MembershipCodec.Write(membership)];
    }

    private void ReadAttachment()
    {
        ReadOnlyMemory<byte> attachment = _machine.CheckpointAttachment;
        if (attachment.IsEmpty)
        {
            return;
        }

        if (attachment.Length < AttachmentHeadBytes || attachment.Span[0] != AttachmentVersion)
        {
            throw new ReplicationException(
                $"Group {_group}: the checkpoint at {CheckpointId} has an attachment of {attachment.Length} "
                    + $"bytes, version {attachment.Span[0]}; this release reads version {AttachmentVersion}.");
        }

        AppliedTimestamp = new HybridTimestamp(BinaryPrimitives.ReadInt64LittleEndian(attachment.Span[1..]));
        CheckpointMembership = MembershipCodec.Read(attachment[AttachmentHeadBytes..]);
    }

    private sealed class Export(GroupApplier applier, IBackgroundWork work) : IBackgroundWork
    {
        public void Run() => work.Run();

        public void Completed()
        {
            work.Completed();
            applier.IsMachineBusy = false;
        }
    }

    private readonly record struct Answer(
        Proposal Proposal, WriteOutcome Outcome, LogId Id, HybridTimestamp Timestamp, ReadOnlyMemory<byte> Result);
}
