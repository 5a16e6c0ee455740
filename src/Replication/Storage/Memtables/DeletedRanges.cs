namespace Replication.Storage.Memtables;

/// <summary>Key ranges in which scans found only tombstones, so that the reader of a queue does not walk over all
/// that it has deleted. Thread-safe. Writers pay nothing: a reader checks a range against the puts made since.
/// </summary>
internal sealed class DeletedRanges(Memtable memtable)
{
    private const int MaxRanges = 256;

    // Checking a put is about this many times cheaper than passing a tombstone.
    private const int PutsPerTombstone = 8;

    private volatile DeletedRange[] _ranges = [];

    /// <summary>Finds how far a scan that is at a tombstone may skip.</summary>
    /// <returns>The next key that may be live, and how many tombstones that saves; a null key if unknown.</returns>
    public (byte[]? Key, long Tombstones) Skip(ReadOnlySpan<byte> key, int writes, bool reverse)
    {
        foreach (DeletedRange range in _ranges)
        {
            if (range.Writes > writes || writes - range.Writes > range.Tombstones * PutsPerTombstone
                || key.SequenceCompareTo(range.Low) <= 0 || key.SequenceCompareTo(range.High) >= 0)
            {
                continue;
            }

            ReadOnlySpan<byte> end = reverse ? range.Low : range.High;
            for (int write = range.Writes; write < writes; write++)
            {
                ReadOnlySpan<byte> put = memtable.KeyPutBy(write);
                if (put.SequenceCompareTo(reverse ? end : key) > 0 && put.SequenceCompareTo(reverse ? key : end) < 0)
                {
                    end = put;
                }
            }

            return (end.ToArray(), range.Tombstones);
        }

        return default;
    }

    // Of two concurrent calls one may be lost, which costs only time.
    public void Add(DeletedRange range) => _ranges =
    [
        range,
        .. _ranges.Where(other => other.Low.SequenceCompareTo(range.Low) < 0
            || other.High.SequenceCompareTo(range.High) > 0).Take(MaxRanges - 1),
    ];
}

/// <summary>Says that no key between two others was live after a count of writes to the memtable.</summary>
internal sealed record DeletedRange(byte[] Low, byte[] High, int Writes, long Tombstones);
