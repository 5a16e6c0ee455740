using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Errors;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.History;

/// <summary>Appends revisions to the history stream and discards old ones. Called by the state machine only.</summary>
/// <remarks>Full chunks are records of the engine's system stream, so they share its checkpoints and snapshots.
/// </remarks>
internal sealed class HistoryWriter(IRevisionEngine engine, StoreHead head, LeaseTable leases)
{
    private HistoryMark _writing;
    private long _entryOffset = head.EndOffset;
    private long _entryStartRevision;
    private int _tailBytes = head.TailBytes;

    /// <summary>Gets the history that the current log entry has added.</summary>
    public long EntryBytes => head.EndOffset - _entryOffset;

    private long HeldRevision => head.Holds is [var oldest, ..] ? oldest.Revision : long.MaxValue;

    /// <summary>Trims before an entry rather than after it, so that watchers can see even a huge revision.</summary>
    public void BeginEntry()
    {
        (_entryOffset, _entryStartRevision) = (head.EndOffset, head.Start.Revision);
        TrimToSize();
    }

    /// <summary>Adds an empty revision if the entry discarded the newest one, because etcd's clients watch from the
    /// revision that they have just read. An empty record for the discarded revision would hide its changes.</summary>
    public void EndEntry(in ApplyContext context)
    {
        if (head.IsEtcd && head.IsPrimary && head.Start.Revision == head.Revision
            && _entryStartRevision < head.Revision)
        {
            _entryOffset = head.EndOffset;
            head.Revision++;
            Append(context, [], 0);
        }
    }

    /// <summary>Appends the record of the head's revision, before its changes reach the engine.</summary>
    public void Append(in ApplyContext context, ReadOnlySpan<PendingChange> changes, long bytes)
    {
        if (TryBeginRevision(context, bytes))
        {
            foreach (ref readonly PendingChange change in changes)
            {
                AppendChange(change);
            }

            EndRevision();
        }
    }

    /// <summary>Appends such a record from a sequence, which is not read if it is too large to keep.</summary>
    public void Append(in ApplyContext context, in ChangeSequence sequence)
    {
        if (TryBeginRevision(context, sequence.HistoryBytes))
        {
            foreach (PendingChange change in sequence.Changes)
            {
                AppendChange(change);
            }

            EndRevision();
        }
    }

    /// <summary>Starts over at the head's revision, which may be lower than before.</summary>
    public void Restart(in ApplyContext context)
    {
        // The record moves the start past the offset of every open watch.
        Append(context, [], 0);
        Discard(new HistoryMark(head.Revision, context.Timestamp, head.EndOffset));
        (head.OldestRevision, head.Holds) = (head.Revision, []);
    }

    /// <summary>Drops the revisions after a mark. Only a restore may, because readers cache the stream.</summary>
    public void Truncate(in HistoryMark last)
    {
        long tailChunk = last.Offset / head.ChunkBytes;
        ReadOnlyMemory<byte> tail = tailChunk == head.TailChunk
            ? head.Tail
            : engine.BorrowValue(engine.Row(SystemTable.History, tailChunk)!.Value);
        head.Tail = tail.ToArray();
        engine.Trim(KeySpace.System, 0, tailChunk);
        (head.Revision, head.EndOffset) = (last.Revision, last.Offset);
        head.CompactedRevision = Math.Min(head.CompactedRevision, last.Revision);
        _tailBytes = head.TailBytes;
    }

    public StoreError Compact(long revision)
    {
        StoreError error = CheckRetained(revision);
        if (error == StoreError.None)
        {
            // Open watches may be a moment behind, so the bytes stay until the next trim.
            head.OldestRevision = revision;
        }

        return error;
    }

    /// <summary>Discards the history through a revision, whose own record has the values that it replaced. Earlier
    /// holds end.</summary>
    public void Purge(long revision)
    {
        HistoryMark last;
        using (EngineSnapshot state = engine.CaptureApplied())
        {
            HistoryReader reader = new(state, head, new HistoryCache(maxIndexBytes: 0));
            last = reader.FindLast(mark => mark.Revision <= revision);
        }

        Discard(last with { Revision = Math.Max(last.Revision, revision) });
        head.Holds = Array.FindAll(head.Holds, hold => hold.Revision >= head.OldestRevision);
        head.Tail = head.CopyRetainedTail();
    }

    public StoreError CompactForEtcd(long revision)
    {
        // etcd accepts revision 0 as long as nothing has been compacted.
        StoreError error =
            revision <= head.CompactedRevision ? StoreError.Compacted : CheckRetained(Math.Max(revision, 1));
        if (error == StoreError.None)
        {
            head.CompactedRevision = revision;
            FollowCompaction();
        }

        return error;
    }

    /// <summary>Gives up the history that etcd's clients have compacted and no hold needs. Kubernetes compacts every
    /// five minutes, which must not break incremental backups or a lagging standby.</summary>
    public void FollowCompaction() =>
        head.OldestRevision = Math.Max(head.OldestRevision, Math.Min(head.CompactedRevision, HeldRevision));

    /// <summary>Drops expired holds, and then the history beyond the limits.</summary>
    public void Trim(HybridTimestamp now, long maxAgeMilliseconds)
    {
        head.Holds = Array.FindAll(
            head.Holds, hold => hold.Until > now.UnixMilliseconds && hold.Revision >= head.OldestRevision);
        FollowCompaction();
        DiscardWhile(mark => mark.Revision < head.OldestRevision || (mark.Revision <= HeldRevision
            && now.UnixMilliseconds - mark.Timestamp.UnixMilliseconds >= maxAgeMilliseconds));
        TrimToSize();
    }

    public StoreError Hold(long id, long revision, long milliseconds, HybridTimestamp now)
    {
        HistoryHold[] holds = Array.FindAll(head.Holds, hold => hold.Id != id);
        if (milliseconds > 0)
        {
            holds = head.Has(Feature.LongHolds) && holds.Length >= KeyValueFormat.MaxHolds
                ? MakeRoom(holds, now)
                : holds;
            StoreError error =
                holds.Length < KeyValueFormat.MaxHolds ? CheckRetained(revision) : StoreError.TooManyHolds;
            if (error != StoreError.None)
            {
                return error;
            }

            holds = [.. holds.Append(new(id, revision, now.UnixMilliseconds + milliseconds)).OrderBy(h => h.Revision)];
        }

        head.Holds = holds;
        FollowCompaction();
        TrimToSize();
        return StoreError.None;
    }

    public void TrimToSize()
    {
        while (head.HistoryBytes > head.Limits.HistoryBytes && head.Start.Offset / head.ChunkBytes < head.TailChunk)
        {
            HistoryMark next = SystemRows.MarkOf(engine.Row(SystemTable.History, head.Start.Offset / head.ChunkBytes));
            if (next.Revision > HeldRevision && head.HistoryBytes <= head.Limits.HeldBytes)
            {
                return;
            }

            Discard(next);
        }
    }

    private bool TryBeginRevision(in ApplyContext context, long bytes)
    {
        StoreLimits limits = head.Limits;
        if (EntryBytes + bytes > Math.Min(limits.EntryBytes, Math.Max(limits.HistoryBytes, limits.HeldBytes)))
        {
            // Deletes must succeed whatever they replace, within bounded memory and on a full disk.
            Discard(new HistoryMark(head.Revision, context.Timestamp, head.EndOffset));
            return false;
        }

        _writing = new(head.Revision, context.Timestamp, head.EndOffset + ChangeRecord.RevisionHeaderBytes + bytes);
        Span<byte> header = stackalloc byte[ChangeRecord.RevisionHeaderBytes];
        Span<byte> rest = header;
        LittleEndian.Write(ref rest, _writing.Offset, head.Revision, context.Timestamp.Value, context.Id.Index.Value);
        Append(header);
        return true;
    }

    private void AppendChange(in PendingChange change)
    {
        Span<byte> header = stackalloc byte[ChangeRecord.PreviousHeaderBytes];
        ReadOnlySpan<byte> oldValue = change.Before is { } row ? engine.BorrowValue(row).Span : default;
        if (change.HasEffect)
        {
            ChangeRecord.WriteHeader(header, change, change.Ttl > 0 ? -change.Ttl : leases.TermOf(change.Lease));
            Append(header[..ChangeRecord.HeaderBytes]);
            Append(change.Key.Span);
            if (change.IsAppend)
            {
                Append(oldValue);
            }

            Append(change.Value.Span);
        }

        if (change.Before is { } previous)
        {
            ChangeRecord.WritePreviousHeader(header, previous, leases.TermOf(previous.Revisions.Lease));
            Append(header);
            Append(oldValue);
        }
    }

    private void EndRevision() =>
        Invariant.Check(head.EndOffset == _writing.Offset, "a revision has its announced length");

    private StoreError CheckRetained(long revision) => revision > head.Revision ? StoreError.FutureRevision
        : revision < head.OldestRevision ? StoreError.Compacted : StoreError.None;

    private void DiscardWhile(Func<HistoryMark, bool> isOld)
    {
        HistoryMark last;
        using (EngineSnapshot state = engine.CaptureApplied())
        {
            HistoryReader reader = new(state, head, new HistoryCache(maxIndexBytes: 0));
            last = reader.FindLast(isOld);
            if (head.Has(Feature.NewestRecordKept) && last.Revision == head.Revision)
            {
                // The newest record stays, because clients watch from the revision that they have just read.
                head.OldestRevision = head.Revision;
                last = reader.FindLast(mark => mark.Revision < head.Revision);
            }
        }

        // The history of a prefix has gaps.
        Discard(last with { Revision = Math.Max(last.Revision, head.OldestRevision - 1) });
    }

    private void Discard(in HistoryMark through)
    {
        engine.Trim(KeySpace.System, through.Offset / head.ChunkBytes);
        head.Start = through;
        head.OldestRevision = Math.Max(head.OldestRevision, through.Revision);
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_tailBytes == head.Tail.Length)
            {
                // The buffer starts small, because a node may have thousands of nearly idle stores.
                byte[] larger = new byte[Math.Min(head.ChunkBytes, Math.Max(128, 4 * _tailBytes))];
                head.Tail.CopyTo(larger, 0);
                head.Tail = larger;
            }

            int count = Math.Min(bytes.Length, head.Tail.Length - _tailBytes);
            bytes[..count].CopyTo(head.Tail.AsSpan(_tailBytes));
            bytes = bytes[count..];
            _tailBytes += count;
            head.EndOffset += count;
            if (_tailBytes == head.ChunkBytes)
            {
                KeyRevisions mark = new(_writing.Revision, _writing.Timestamp.Value, _writing.Offset, 0);
                engine.Append(KeySpace.System, head.TailChunk - 1, head.Tail, mark);

                // Readers may still hold the old buffer.
                (head.Tail, _tailBytes) = (GC.AllocateUninitializedArray<byte>(head.ChunkBytes), 0);
            }
        }
    }

    /// <summary>Drops the hold of the scan that finished first, if any, so that frequent scans cannot crowd out links
    /// and backups.</summary>
    private static HistoryHold[] MakeRoom(HistoryHold[] holds, HybridTimestamp now)
    {
        long limit = now.UnixMilliseconds + (long)ScanHolds.Linger.TotalMilliseconds;
        IEnumerable<HistoryHold> finished = holds.Where(hold => ScanHolds.IsScan(hold.Id) && hold.Until <= limit);
        return [.. holds.Except(finished.OrderBy(hold => hold.Until).Take(1))];
    }
}
