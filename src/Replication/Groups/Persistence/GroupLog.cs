using Replication.Errors;
using Replication.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Storage.Wal;

namespace Replication.Groups.Persistence;

/// <summary>The log of one group: the recent tail in memory, what is older read from the write-ahead log.</summary>
/// <remarks>An entry leaves the memory only when its record is durable and its place known.</remarks>
internal sealed class GroupLog
{
    /// <summary>What the record of an entry has beyond its payload, about.</summary>
    private const int RecordOverhead = RecordFrame.HeaderBytes + WalRecord.EntryHeadBytes;

    private readonly Func<RecordLocation, LogEntry> _read;
    private readonly EntryRing _recent;
    private EntryPlaces _places;
    private readonly long _cacheBytesMax;

    // Copies lie behind records of later entries: from this index on, the records lie in the order of the entries.
    private LogIndex _inOrderFrom;

    /// <summary>Takes over what was recovered.</summary>
    /// <param name="recovered">The group's entries on disk.</param>
    /// <param name="read">Reads an entry from the write-ahead log.</param>
    /// <param name="cacheBytesMax">Bytes of memory for recent entries.</param>
    public GroupLog(RecoveredGroup recovered, Func<RecordLocation, LogEntry> read, long cacheBytesMax)
    {
        _read = read;
        _cacheBytesMax = cacheBytesMax;
        Base = recovered.Base;
        _places = new EntryPlaces(Base.Index.Next());
        _inOrderFrom = _places.First;
        foreach (RecoveredEntry entry in recovered.Entries)
        {
            if (_places.Count > 0 && entry.Location.Address < _places[LastIndex].Address)
            {
                _inOrderFrom = entry.Id.Index;
            }

            _places.Add(new Place(entry.Location.Address, entry.Location.Length, entry.PayloadBytes));
            Bytes += entry.PayloadBytes;
            LastTimestamp = Max(LastTimestamp, entry.Timestamp);
        }

        _recent = new EntryRing(_places.Last.Next());
    }

    /// <summary>Gets the last entry given up by compaction.</summary>
    public LogId Base { get; private set; }

    public LogIndex LastIndex => _places.Last;

    /// <summary>Gets the last entry that <see cref="TryGet"/> could not read. It matters only after the base.</summary>
    public LogIndex Unreadable { get; private set; }

    /// <summary>Gets the payload bytes of the retained entries.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets the payload bytes of a retained entry on average; at least 1.</summary>
    public long MeanEntryBytes => Math.Max(1, Bytes / Math.Max(1, _places.Count));

    /// <summary>Gets the bytes that entries take in memory.</summary>
    public long CachedBytes => _recent.Bytes;

    /// <summary>Gets the memory that the positions of the retained entries take.</summary>
    public long PositionBytes => (LastIndex - Base.Index) * 2 * sizeof(long);

    /// <summary>Gets what the retained entries take in the write-ahead log, one behind the other.</summary>
    public long RecordBytes => Bytes + (_places.Count * RecordOverhead);

    /// <summary>Gets the payload bytes that compaction may give up in time: all but those of the last entry, which
    /// stays.</summary>
    public long GivableBytes => Bytes - (LastIndex > Base.Index ? _places[LastIndex].PayloadBytes : 0);

    /// <summary>Gets the largest timestamp that was ever in this log while this process ran, or was
    /// recovered.</summary>
    public HybridTimestamp LastTimestamp { get; private set; }

    /// <summary>Raises <see cref="LastTimestamp"/> to what a checkpoint holds.</summary>
    /// <param name="timestamp">The checkpoint's log time.</param>
    public void RaiseTimestamp(HybridTimestamp timestamp) => LastTimestamp = Max(LastTimestamp, timestamp);

    public void Append(in LogEntry entry)
    {
        Invariant.Check(entry.Id.Index == LastIndex.Next(), "a log has no gaps");
        _recent.Add(entry);
        _places.Add(new Place(-1, 0, entry.Payload.Length));
        Bytes += entry.Payload.Length;
        LastTimestamp = Max(LastTimestamp, entry.Timestamp);
    }

    /// <summary>Voids the entries from an index on.</summary>
    /// <param name="from">The first one voided; after the base.</param>
    public void Truncate(LogIndex from)
    {
        Invariant.Check(from > Base.Index, "what is compacted was committed and is never voided");
        while (LastIndex >= from)
        {
            Bytes -= _places[LastIndex].PayloadBytes;
            _places.RemoveLast();
            if (_recent.Count > 0)
            {
                _recent.RemoveLast();
            }
        }

        if (_recent.Count == 0)
        {
            _recent.Reset(LastIndex.Next());
        }

        _inOrderFrom = LogIndex.Min(_inOrderFrom, from);
        Unreadable = Unreadable < from ? Unreadable : LogIndex.Zero;
    }

    /// <summary>Begins anew behind the last entry of a snapshot.</summary>
    /// <param name="newBase">The entry.</param>
    public void Reset(LogId newBase)
    {
        while (_recent.Count > 0)
        {
            _recent.RemoveLast();
        }

        _recent.Reset(newBase.Index.Next());
        _places = new EntryPlaces(newBase.Index.Next());
        _inOrderFrom = _places.First;
        Bytes = 0;
        Unreadable = LogIndex.Zero;
        Base = newBase;
    }

    /// <summary>Notes where an entry's record lies; ignored if another entry has taken its index since.</summary>
    /// <param name="index">The entry.</param>
    /// <param name="term">Its term.</param>
    /// <param name="location">Where it lies.</param>
    public void SetLocation(LogIndex index, Term term, RecordLocation location)
    {
        if (_recent.Contains(index) && _recent[index].Id.Term == term)
        {
            ref Place place = ref _places[index];
            place = new Place(location.Address, location.Length, place.PayloadBytes);
        }
    }

    /// <summary>Notes where the copy of an entry lies; ignored if the entry is gone or another has taken its
    /// index.</summary>
    /// <param name="index">The entry.</param>
    /// <param name="earlier">Where it lay when it was copied.</param>
    /// <param name="location">Where the copy lies.</param>
    public void SetCopy(LogIndex index, long earlier, RecordLocation location)
    {
        if (_places.Contains(index) && _places[index].Address == earlier)
        {
            ref Place place = ref _places[index];
            place = new Place(location.Address, location.Length, place.PayloadBytes);
            _inOrderFrom = LogIndex.Max(_inOrderFrom, index.Next());
        }
    }

    /// <summary>Finds the first entry from an index on whose record lies below an address.</summary>
    /// <param name="from">The index.</param>
    /// <param name="address">The address.</param>
    /// <returns>The entry; the one after the last if there is none.</returns>
    public LogIndex FindBelow(LogIndex from, long address)
    {
        LogIndex index = LogIndex.Max(from, _places.First);
        for (; index <= LastIndex; index = index.Next())
        {
            Place place = _places[index];
            if (place.IsKnown && place.Address < address)
            {
                return index;
            }

            if (index >= _inOrderFrom)
            {
                break;
            }
        }

        return LastIndex.Next();
    }

    /// <summary>Gets an entry that was just appended; void after the next change.</summary>
    /// <param name="index">Its index.</param>
    public ref readonly LogEntry Recent(LogIndex index)
    {
        Invariant.Check(_recent.Contains(index), "an entry that was just appended is in memory");
        return ref _recent[index];
    }

    /// <summary>Gets an entry; after the base, at most the last.</summary>
    /// <param name="index">Its index.</param>
    /// <returns>The entry, from memory or disk.</returns>
    public LogEntry Get(LogIndex index)
    {
        if (_recent.Contains(index))
        {
            return _recent[index];
        }

        Invariant.Check(_places.Contains(index), "an entry asked for is in the log");
        LogEntry entry = _read(_places[index].Location);
        Invariant.Check(entry.Id.Index == index, "the write-ahead log gives back the entry that was put there");
        return entry;
    }

    /// <summary>Gets an entry without a copy of one in memory; void after the next change.</summary>
    /// <param name="index">Its index.</param>
    /// <param name="readBack">Takes one that is read from disk.</param>
    public ref readonly LogEntry Get(LogIndex index, ref LogEntry readBack)
    {
        if (_recent.Contains(index))
        {
            return ref _recent[index];
        }

        readBack = Get(index);
        return ref readBack;
    }

    /// <summary>Gets an entry for a caller that can do without it if its record is damaged.</summary>
    public bool TryGet(LogIndex index, out LogEntry entry)
    {
        try
        {
            entry = Get(index);
            return true;
        }
        catch (Exception error) when (FileErrors.IsDamage(error))
        {
            (entry, Unreadable) = (default, LogIndex.Max(Unreadable, index));
            return false;
        }
    }

    public int PayloadBytes(LogIndex index) => _places[index].PayloadBytes;

    /// <summary>Measures the first entries of a range whose payloads fit a size. One always fits.</summary>
    public (int Count, long Bytes) Measure(LogIndex first, LogIndex last, long maxBytes)
    {
        (int count, long bytes) = (1, PayloadBytes(first));
        for (; first + count <= last && bytes + PayloadBytes(first + count) <= maxBytes; count++)
        {
            bytes += PayloadBytes(first + count);
        }

        return (count, bytes);
    }

    /// <summary>Gets the address of an entry's record.</summary>
    /// <param name="index">The entry; durable.</param>
    /// <returns>The address.</returns>
    public long AddressOf(LogIndex index)
    {
        Place place = _places[index];
        Invariant.Check(place.IsKnown, "a durable entry has a place");
        return place.Address;
    }

    /// <summary>Gets the address below which no record of an entry lies, or of one behind it.</summary>
    /// <param name="index">The entry; durable.</param>
    /// <returns>The address; 0 if it would have to be searched.</returns>
    public long FirstNeeded(LogIndex index) => index >= _inOrderFrom ? AddressOf(index) : 0;

    /// <summary>Finds the lowest address of a record.</summary>
    /// <param name="limit">An address below which no record lies whose place isn't known yet.</param>
    /// <returns>The address; the limit if that is lower.</returns>
    public long LowestAddress(long limit)
    {
        long lowest = limit;
        for (LogIndex index = _places.First; index <= LastIndex; index = index.Next())
        {
            Place place = _places[index];
            lowest = place.IsKnown ? Math.Min(lowest, place.Address) : lowest;
            if (index >= _inOrderFrom)
            {
                break;
            }
        }

        return lowest;
    }

    /// <summary>Lets go of the memory of entries that every member holds, and of what the budget has no room
    /// for.</summary>
    /// <param name="upTo">The last index that may go: durable here and applied.</param>
    /// <param name="heldByAll">The last index that no other member needs any more.</param>
    /// <remarks>Most entries go young, which costs a garbage collector least.</remarks>
    public void Evict(LogIndex upTo, LogIndex heldByAll)
    {
        LogIndex unneeded = LogIndex.Min(LogIndex.Min(upTo, heldByAll), LastIndex);
        LogIndex kept = _recent.First;
        while (kept <= unneeded && _places[kept].IsKnown)
        {
            kept = kept.Next();
        }

        _recent.RemoveTo(kept + -1);
        while (_recent.Count > 0 && _recent.First <= upTo && _places[_recent.First].IsKnown
            && _recent.Bytes > _cacheBytesMax)
        {
            _recent.RemoveTo(_recent.First);
        }
    }

    public void TrimExcess() => _recent.TrimExcess();

    /// <summary>Gives up a prefix.</summary>
    /// <param name="newBase">The last entry given up; durable and applied.</param>
    public void Compact(LogId newBase)
    {
        for (LogIndex index = Base.Index.Next(); index <= newBase.Index; index = index.Next())
        {
            Bytes -= _places[index].PayloadBytes;
        }

        _recent.RemoveTo(newBase.Index);
        _places.RemoveBefore(newBase.Index.Next());
        Base = newBase;
    }

    private static HybridTimestamp Max(HybridTimestamp left, HybridTimestamp right) => left > right ? left : right;
}
