using Replication.Storage.Wal;

namespace Replication.Groups.Persistence;

/// <summary>Cleans the oldest segments of the write-ahead log: what the groups of an executor still need of them is
/// written again at the end, so that they can go.</summary>
/// <remarks>
/// A log over which many groups write would otherwise reach back to the oldest entry that any of them needs. A part of
/// the copies goes into a batch, after what the groups themselves have in it, and the next part when that is durable.
/// When nothing is left to copy, the groups let go of the segments, and the log's writer gives them up once all
/// executors did. It may be broken off at any moment: then nothing was let go of.
/// </remarks>
/// <param name="log">The log.</param>
/// <param name="groups">The groups of the executor.</param>
internal sealed class SegmentCleaner(WriteAheadLog log, IReadOnlyList<ReplicaGroup> groups)
{
    /// <summary>The most bytes copied in one turn; a single larger entry is still copied.</summary>
    public const int CopyBytesMax = 1 << 20;

    /// <summary>The most entries copied in one turn: each may have to be read from the disk, and all groups of the
    /// executor wait for it.</summary>
    public const int CopyEntriesMax = 64;

    private long _neededBytes;
    private long _handedOver;
    private long _returned;
    private long _awaited;
    private long _below;
    private int _group;
    private LogIndex _from;

    /// <summary>Tells the log what the groups need of it, and begins to clean if it has become too long.</summary>
    /// <param name="copyBytesMax">On a full disk, the space that copies may take; otherwise null.</param>
    public void Look(long? copyBytesMax)
    {
        long needed = 0;
        foreach (ReplicaGroup group in groups)
        {
            needed += group.LogWriter.NeededBytes;
        }

        Need(needed - _neededBytes);
        long below = copyBytesMax is { } space ? log.CleanBelowWhenFull(space) : log.CleanBelow;
        if (copyBytesMax is not null && below == 0)
        {
            _below = 0;
        }
        else if (_below == 0)
        {
            // Where records lie that are on their way is not known yet, and it may be below.
            (_below, _group, _from, _awaited) = (below, 0, default, _handedOver);
        }
    }

    /// <summary>The executor took a group over.</summary>
    /// <param name="group">The group.</param>
    public void Added(ReplicaGroup group) => Need(group.LogWriter.NeededBytes);

    /// <summary>The executor gave a group up: the others have moved in the list, and are looked through anew.</summary>
    public void Removed() => (_group, _from) = (0, default);

    /// <summary>A batch went to the log's writer.</summary>
    public void HandedOver() => _handedOver++;

    /// <summary>A batch is durable, and its groups know where its records lie.</summary>
    public void Returned() => _returned++;

    /// <summary>Copies what fits in this turn, or lets go of the segments if nothing is left to copy.</summary>
    public void Run()
    {
        if (_below == 0 || _returned < _awaited)
        {
            return;
        }

        int entries = 0;
        for (long bytes = 0; bytes < CopyBytesMax && entries < CopyEntriesMax && _group < groups.Count;)
        {
            int copied = groups[_group].LogWriter.CopyNext(_below, ref _from);
            if (copied == 0)
            {
                (_group, _from) = (_group + 1, default);
                continue;
            }

            bytes += copied;
            entries++;
        }

        if (entries > 0)
        {
            _awaited = _handedOver + 1;
            return;
        }

        foreach (ReplicaGroup group in groups)
        {
            group.LogWriter.Release(_below);
        }

        _below = 0;
    }

    private void Need(long more)
    {
        _neededBytes += more;
        log.NeedMore(more);
    }
}
