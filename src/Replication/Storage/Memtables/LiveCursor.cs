using Replication.Storage.Tables;

namespace Replication.Storage.Memtables;

/// <summary>Shows the live rows of a range, and hides tombstones.</summary>
/// <param name="rows">All rows, which it owns.</param>
/// <param name="from">The first key.</param>
/// <param name="before">The end, excluded; empty for none.</param>
/// <param name="reverse">The direction of <paramref name="rows"/>.</param>
/// <param name="newest">The newest memtable among the rows, which remembers deleted ranges.</param>
internal sealed class LiveCursor(
    Cursor rows, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before, bool reverse, MemtableView newest) : Cursor
{
    private const int TombstonesPerSkip = 32;

    public override ReadOnlySpan<byte> Key => rows.Key;

    public override ReadOnlySpan<byte> Content => rows.Content;

    /// <summary>Gets how many tombstones it has passed one by one.</summary>
    public long PassedTombstones { get; private set; }

    private bool IsInRange => reverse
        ? rows.Key.SequenceCompareTo(from.Span) >= 0
        : before.IsEmpty || rows.Key.SequenceCompareTo(before.Span) < 0;

    public override bool Seek(ReadOnlySpan<byte> key)
    {
        bool isOutside = reverse
            ? key.IsEmpty || (!before.IsEmpty && key.SequenceCompareTo(before.Span) > 0)
            : key.SequenceCompareTo(from.Span) < 0;
        return rows.Seek(!isOutside ? key : reverse ? before.Span : from.Span) && Settle();
    }

    public override bool MoveNext() => rows.MoveNext() && Settle();

    public override void Dispose()
    {
        rows.Dispose();
        base.Dispose();
    }

    private bool Settle() => IsInRange && (!Payload.IsTombstone(rows.Content) || PassTombstones());

    private bool PassTombstones()
    {
        byte[] first = rows.Key.ToArray();
        byte[]? last = null;
        (long passed, long skipped, bool hasRow) = (0, 0, true);
        while (hasRow && Payload.IsTombstone(rows.Content))
        {
            byte[]? target = null;
            if (++passed % TombstonesPerSkip == 0 && newest.Memtable is { } memtable)
            {
                (target, long saved) = memtable.Deleted.Skip(rows.Key, newest.Writes, reverse);
                last = target ?? rows.Key.ToArray();
                skipped = Math.Max(skipped, saved);
            }

            hasRow = (target is null ? rows.MoveNext() : rows.Seek(reverse ? [.. target, 0] : target)) && IsInRange;
        }

        if (last is not null)
        {
            newest.Memtable!.Deleted.Add(
                new(reverse ? last : first, reverse ? first : last, newest.Writes, passed + skipped));
        }

        PassedTombstones += passed;
        return hasRow;
    }
}
