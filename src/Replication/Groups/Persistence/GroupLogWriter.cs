using Replication.Errors;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Payloads;
using Replication.Storage.Wal;

namespace Replication.Groups.Persistence;

/// <summary>Appends a group's entries to its log, adds them to the turn's write-ahead log batch, and tracks what is
/// durable.</summary>
internal sealed class GroupLogWriter(GroupContext group, GroupLog log, GroupPayloads? payloads = null)
{
    private readonly LogClock _clock = new();
    private long _flushedSequence;

    /// <summary>Gets the highest persist sequence that <see cref="TryAdvanceDurable"/> has handed out.</summary>
    public long DurableSequence { get; private set; }

    /// <summary>Gets the bytes of entries that are not flushed yet.</summary>
    public long WritingBytes { get; private set; }

    /// <summary>Gets when the group's last flush completed.</summary>
    public Instant FlushedAt { get; private set; }

    /// <summary>Gets the bytes of the write-ahead log that the group still needs.</summary>
    public long NeededBytes => log.RecordBytes;

    /// <inheritdoc cref="LogClock.Read"/>
    public long ReadLogTime() => _clock.Read(group.Turn.UtcUnixMilliseconds, group.Turn.Now);

    /// <summary>Makes the timestamps of later entries exceed this one.</summary>
    public void RaiseTimestamp(HybridTimestamp timestamp)
    {
        _clock.Raise(log.LastTimestamp, timestamp, group.Turn.Now);
        log.RaiseTimestamp(timestamp);
    }

    /// <summary>Appends an entry that this node creates as leader.</summary>
    public void AppendOwn(LogIndex index, EntryKind kind, ReadOnlyMemory<byte> payload) => log.Append(new LogEntry(
        new LogId(group.Raft.Status.CurrentTerm, index), kind,
        _clock.Next(log.LastTimestamp, group.Turn.UtcUnixMilliseconds, group.Turn.Now), payload));

    /// <summary>Appends a step's entries that are not proposals: a leader's entries, or the core's own.</summary>
    /// <param name="output">The step's output.</param>
    /// <param name="arrived">The entries of the message that the step received, if any.</param>
    public void Append(RaftOutput output, ReadOnlySpan<LogEntry> arrived)
    {
        for (LogIndex index = output.AppendFirst; index <= output.AppendLast; index = index.Next())
        {
            if (output.Membership is { } membership)
            {
                AppendOwn(index, EntryKind.Membership, MembershipCodec.Write(membership));
            }
            else if (arrived.IsEmpty)
            {
                AppendOwn(index, EntryKind.NoOp, default);
            }
            else
            {
                ref readonly LogEntry entry = ref arrived[(int)(index - arrived[0].Id.Index)];
                Invariant.Check(entry.Id.Index == index, "the entries of a message are dense");
                log.Append(entry);
            }
        }
    }

    /// <summary>Adds what a step wants persisted to the turn's batch. Its entries must be in the log already.</summary>
    public void Persist(RaftOutput output)
    {
        if (!output.HasSomethingToPersist)
        {
            return;
        }

        WalBatch batch = group.Turn.Batch.Wal;
        if (output.HardState is { } hardState)
        {
            batch.SetHardState(group.Id, hardState);
        }

        if (output.SnapshotId != LogId.Zero)
        {
            Membership membership = group.Raft.MembershipAt(output.SnapshotId.Index);
            batch.Install(group.Id, output.SnapshotId, MembershipCodec.Write(membership));
        }

        if (output.TruncateFrom > LogIndex.Zero)
        {
            batch.Truncate(group.Id, output.TruncateFrom);
        }

        int count = 0;
        if (output.AppendFirst > LogIndex.Zero)
        {
            for (LogIndex index = output.AppendFirst; index <= output.AppendLast; index = index.Next())
            {
                ref readonly LogEntry entry = ref log.Recent(index);
                batch.Append(group.Id, entry, payloads);
                WritingBytes += WalRecord.EntryHeadBytes + entry.Payload.Length;
                count++;
            }
        }

        group.Turn.Batch.AddSegment(this, output.PersistSequence, count);
    }

    /// <summary>Records where a flushed entry, or the copy of one, was written.</summary>
    public void Written(in WalOperation operation, RecordLocation location)
    {
        LogId id = operation.Entry.Id;
        if (operation.Kind == WalOperationKind.Copy)
        {
            log.SetCopy(id.Index, operation.Address, location);
            return;
        }

        WritingBytes -= WalRecord.EntryHeadBytes + operation.Body.Length;
        log.SetLocation(id.Index, id.Term, location);
    }

    /// <summary>Records that a persist sequence is flushed. The core is told later in the same turn.</summary>
    public void Flushed(long sequence)
    {
        group.Slot.Wake();
        _flushedSequence = Math.Max(_flushedSequence, sequence);
        FlushedAt = group.Turn.Now;
    }

    /// <summary>Raises <see cref="DurableSequence"/> to the last flush.</summary>
    /// <returns>Whether it rose; the caller must then tell the core.</returns>
    public bool TryAdvanceDurable()
    {
        bool rose = _flushedSequence > DurableSequence;
        DurableSequence = _flushedSequence;
        return rose;
    }

    /// <summary>Copies the next entry stored below an address to the end of the turn's batch, so that its old segment
    /// can be deleted.</summary>
    /// <param name="below">The address.</param>
    /// <param name="from">The first entry to consider; afterwards, the one after the copied entry.</param>
    /// <returns>The bytes copied; 0 if no entry is left, or the next one is damaged.</returns>
    public int CopyNext(long below, ref LogIndex from)
    {
        from = log.FindBelow(from, below);
        if (from > log.LastIndex)
        {
            return 0;
        }

        if (!log.TryGet(from, out LogEntry entry))
        {
            // Release keeps its segment until the group has dropped the entry.
            group.Slot.Wake();
            return 0;
        }

        group.Turn.Batch.Wal.Copy(group.Id, entry, log.AddressOf(from));
        group.Turn.Batch.AddSegment(this, sequence: 0, count: 1);
        from = from.Next();
        return WalRecord.EntryHeadBytes + entry.Payload.Length;
    }

    /// <summary>Releases the records below an address that the group no longer needs. Every batch with records below
    /// it must have been flushed.</summary>
    public void Release(long below) => group.Turn.Batch.Wal.Release(group.Id, log.LowestAddress(below));
}
