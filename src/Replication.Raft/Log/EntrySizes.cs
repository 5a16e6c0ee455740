namespace Replication.Raft.Log;

/// <summary>Payload sizes of the newest entries: those that a leader may still have to send.</summary>
/// <param name="countMax">How many are kept at most.</param>
/// <remarks>
/// Older ones are forgotten; for them the driver cuts a message at its byte budget (AppendEntries.MayShorten).
/// </remarks>
internal sealed class EntrySizes(int countMax)
{
    // Where each begins, if all payloads lay one behind the other, and where the last ends.
    private readonly Ring<long> _offsets = new();
    private long _end;
    private LogIndex _last;

    /// <summary>Gets the first index whose size is known; one more than the last index if none is.</summary>
    public LogIndex First => _last + (1 - _offsets.Count);

    /// <summary>Starts over behind an index.</summary>
    /// <param name="last">The last index of the log.</param>
    public void Reset(LogIndex last)
    {
        _offsets.Clear();
        _last = last;
    }

    /// <summary>Adds the next entry.</summary>
    /// <param name="sizeBytes">Its payload size.</param>
    public void Append(int sizeBytes)
    {
        if (_offsets.Count == countMax)
        {
            _offsets.RemoveOldest(1);
        }

        _offsets.Add(_end);
        _end += sizeBytes;
        _last = _last.Next();
    }

    /// <summary>Gets a size.</summary>
    /// <param name="index">An index from <see cref="First"/> on.</param>
    public int SizeAt(LogIndex index) => (int)BytesBetween(index + -1, index);

    /// <summary>Gets the sum of the sizes that are known; 0 for an empty range.</summary>
    /// <param name="after">The index before the first.</param>
    /// <param name="upTo">The last.</param>
    public long BytesBetween(LogIndex after, LogIndex upTo) =>
        Math.Max(0, OffsetOf(upTo.Next()) - OffsetOf(after.Next()));

    /// <summary>Forgets the entries from an index on.</summary>
    /// <param name="from">The first index removed.</param>
    public void TruncateFrom(LogIndex from)
    {
        _end = OffsetOf(from);
        _offsets.RemoveNewest((int)Math.Min(_offsets.Count, _last - from + 1));
        _last = from + -1;
    }

    /// <summary>Forgets the sizes up to an index.</summary>
    /// <param name="upTo">The last index whose size nobody needs.</param>
    public void ForgetTo(LogIndex upTo)
    {
        if (upTo >= First)
        {
            _offsets.RemoveOldest((int)Math.Min(_offsets.Count, upTo - First + 1));
        }
    }

    private long OffsetOf(LogIndex index)
    {
        long at = Math.Max(0, index - First);
        return at < _offsets.Count ? _offsets[(int)at] : _end;
    }
}
