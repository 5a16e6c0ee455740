using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Groups.Persistence;

/// <summary>Drops the entries of a group's log that a checkpoint covers, and tracks whether the log is full.</summary>
internal sealed class LogCompactor(GroupContext group, GroupLog log, bool isWitness)
{
    private readonly LaggingMembers _lagging = new();
    private bool _isDue;
    private bool _isFull;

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
        _isFull = log.GivableBytes > (wasFull ? limit / 10 * 9 : limit);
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
    /// <param name="snapshotLimit">The entry after which receivers of a snapshot will need the log.</param>
    /// <param name="target">The last entry that was dropped.</param>
    /// <returns>Whether entries were dropped; the caller must then tell the core.</returns>
    public bool TryCompact(LogIndex checkpoint, LogIndex snapshotLimit, out LogIndex target)
    {
        (GroupSettings settings, RaftView raft) = (group.Settings, group.Raft);
        bool isFull = CheckFull(checkpoint);
        target = checkpoint;
        LogIndex unneeded = _lagging.Observe(raft, checkpoint, group.Turn.Now);
        long keptMax = group.Turn.IsDiskFull ? 2 * settings.CheckpointLogBytes : settings.LogBytesMax / 2;
        if (!isWitness && log.GivableBytes <= keptMax && !group.Turn.Memory.MustShortenLog(log.PositionBytes))
        {
            // While the log is short, keep what lagging members need, so that they catch up without another snapshot.
            bool isLong = log.RecordBytes > settings.MaxAbsentLogBytes
                || group.Turn.Memory.Positions.IsExceededBy(log.PositionBytes);
            LogIndex floor = LogIndex.Max(raft.Status.CompactionFloor, isLong ? unneeded : LogIndex.Zero);
            target = LogIndex.Min(target, LogIndex.Min(floor, snapshotLimit));
        }

        long trailing = Math.Min(settings.TrailingEntries, settings.TrailingBytesMax / log.MeanEntryBytes);
        target = LogIndex.Min(target + -(isFull ? 0 : trailing), raft.Status.DurableIndex + -1);
        if (target <= log.Base.Index || !(_isDue || isFull || target - log.Base.Index >= trailing))
        {
            return false;
        }

        _isDue = false;
        LogId newBase = new(raft.TermAt(target), target);
        byte[] membership = MembershipCodec.Write(raft.MembershipAt(target));
        group.Turn.Batch.Wal.Compact(group.Id, newBase, membership, log.FirstNeeded(target.Next()));
        log.Compact(newBase);
        group.Turn.Logger.LogCompacted(group.Name, target.Value, log.Bytes);
        return true;
    }
}
