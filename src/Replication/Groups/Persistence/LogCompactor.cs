using Replication.Diagnostics;
using Replication.Groups.Snapshots;
using Replication.Primitives;
using Replication.Storage.Manifests;

namespace Replication.Groups.Persistence;

/// <summary>Drops the entries of a group's log that a checkpoint covers, and tracks whether the log is full.</summary>
internal sealed class LogCompactor(GroupContext group, GroupLog log, bool isWitness, ManifestStore? tables)
{
    // A start reads the whole log, and beyond this multiple of the state a snapshot is much cheaper than a replay.
    private const int AbsentLogPerState = 4;

    private readonly LaggingMembers _lagging = new();
    private bool _isDue;
    private bool _isFull;
    private (LogIndex After, LogIndex Last, long Bytes) _covered;

    /// <summary>Gets the payload bytes that did not count toward the limit at the last check.</summary>
    public long ExemptBytes { get; private set; }

    // The log takes at most half of the space that is left once the reserve is set aside twice.
    private bool HasSpace => group.Turn.Disk.AvailableBytes is var free
        && (free < 0 || (free - log.RecordBytes) / 2 >= group.Settings.Snapshots.DiskReserveBytes);

    /// <summary>Has the next <see cref="TryCompact"/> drop what it can, however little that is.</summary>
    public void CheckpointCompleted() => _isDue = true;

    /// <summary>Tells whether the log is over its size limit, and logs when that changes.</summary>
    /// <param name="checkpoint">The last entry of the newest durable checkpoint.</param>
    public bool CheckFull(LogIndex checkpoint)
    {
        // A full log reopens at 90% of the limit, to avoid flapping. The last entry does not count: it is dropped only
        // once another follows it, so one as large as the limit would close the log for good.
        long limit = group.Settings.LogBytesMax;
        bool wasFull = _isFull;
        ExemptBytes = group.Settings.IsLogLimitSoft && log.Bytes > limit / 2 ? CountCovered(checkpoint) : 0;
        _isFull = log.GivableBytes - ExemptBytes > (wasFull ? limit / 10 * 9 : limit);
        if (_isFull && !wasFull)
        {
            group.Turn.Logger.LogIsFull(group.Name, log.Bytes, limit, checkpoint.Value);
        }
        else if (wasFull && !_isFull)
        {
            group.Turn.Logger.LogHasRoom(group.Name, log.Bytes);
        }

        return _isFull;
    }

    /// <summary>Compacts the log if that is due.</summary>
    /// <param name="checkpoint">The last entry of the newest durable checkpoint.</param>
    /// <param name="snapshots">The transfers, whose receivers will need the log.</param>
    /// <param name="target">The last entry that was dropped.</param>
    /// <returns>Whether entries were dropped; the caller must then tell the core.</returns>
    public bool TryCompact(LogIndex checkpoint, GroupSnapshots snapshots, out LogIndex target)
    {
        (GroupSettings settings, RaftView raft) = (group.Settings, group.Raft);
        LogIndex lagging = _lagging.Observe(raft, checkpoint, group.Turn.Now);
        target = LogIndex.Min(checkpoint, FindUnneeded(checkpoint, lagging, snapshots));
        bool isFull = CheckFull(checkpoint);
        long trailing = Math.Min(settings.TrailingEntries, settings.TrailingBytesMax / log.MeanEntryBytes);

        // A purge drops the entries before its own, even if an absent member then needs a snapshot.
        LogIndex purged = LogIndex.Min(new(Math.Max(0, (tables?.Current.PurgedIndex ?? 0) - 1)), lagging);
        target = LogIndex.Min(LogIndex.Max(target + -(isFull ? 0 : trailing), purged), raft.Status.DurableIndex + -1);
        if (target <= log.Base.Index
            || !(_isDue || isFull || target - log.Base.Index >= trailing || purged > log.Base.Index))
        {
            return false;
        }

        _isDue = false;
        LogId newBase = new(raft.TermAt(target), target);
        byte[] membership = MembershipCodec.Write(raft.MembershipAt(target));
        group.Turn.Batch.Wal.Compact(group.Id, newBase, membership, log.FirstNeeded(target.Next()));
        (LogIndex oldBase, long oldBytes) = (log.Base.Index, log.Bytes);
        log.Compact(newBase);
        if (_covered.After == oldBase && _covered.Last >= target)
        {
            _covered = (target, _covered.Last, _covered.Bytes - (oldBytes - log.Bytes));
        }

        group.Turn.Logger.LogCompacted(group.Name, target.Value, log.Bytes);
        return true;
    }

    // Finds the last entry that is not kept for another member.
    private LogIndex FindUnneeded(LogIndex checkpoint, LogIndex lagging, GroupSnapshots snapshots)
    {
        GroupSettings settings = group.Settings;
        if (isWitness || group.Turn.Memory.MustShortenLog(log.PositionBytes))
        {
            return checkpoint;
        }

        LogIndex floor = group.Raft.Status.CompactionFloor;
        LogIndex responding = LogIndex.Min(LogIndex.Max(floor, lagging), snapshots.CompactionLimit);
        if (log.GivableBytes > (group.Turn.IsDiskFull ? 2 * settings.CheckpointLogBytes : settings.LogBytesMax / 2))
        {
            // Without these entries, a member would finish its transfer only to need another.
            bool isUsed = snapshots.IsCopying || responding >= log.Base.Index;
            return settings.IsLogLimitSoft && isUsed && HasSpace ? responding : checkpoint;
        }

        // After a start, the floor is zero until all members have responded.
        bool keepsForAbsent = log.RecordBytes <= settings.MaxAbsentLogBytes
            || (log.RecordBytes / AbsentLogPerState <= snapshots.StateBytes && HasSpace
                && (floor >= log.Base.Index || floor == LogIndex.Zero));
        return keepsForAbsent && !group.Turn.Memory.Positions.IsExceededBy(log.PositionBytes)
            ? LogIndex.Min(floor, responding)
            : responding;
    }

    // Adds up the payloads that a checkpoint covers. They are kept only for other members, so they never stop writes.
    private long CountCovered(LogIndex checkpoint)
    {
        _covered = _covered.After == log.Base.Index ? _covered : (log.Base.Index, log.Base.Index, 0);
        while (_covered.Last < LogIndex.Min(checkpoint, log.LastIndex))
        {
            _covered.Last = _covered.Last.Next();
            _covered.Bytes += log.PayloadBytes(_covered.Last);
        }

        return _covered.Bytes;
    }
}
