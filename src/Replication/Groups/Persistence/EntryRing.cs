using Replication.Errors;
using Replication.Primitives;

namespace Replication.Groups.Persistence;

/// <summary>The newest entries of a log in memory, with their payloads, as a ring by index.</summary>
/// <remarks>It retains pooled payloads. So must a caller that keeps one beyond the next removal.</remarks>
internal sealed class EntryRing
{
    // The slot, and the array that holds the payload.
    private const int OverheadBytes = 72;

    private LogEntry[] _slots = new LogEntry[16];
    private int _head;

    /// <summary>Creates an empty ring.</summary>
    /// <param name="next">The index that the first entry will have.</param>
    public EntryRing(LogIndex next)
    {
        First = next;
    }

    /// <summary>Gets the index of the oldest entry held; the next index if there is none.</summary>
    public LogIndex First { get; private set; }

    public int Count { get; private set; }

    /// <summary>Gets the bytes of memory that the entries take, about.</summary>
    public long Bytes { get; private set; }

    public bool Contains(LogIndex index) => index >= First && index - First < Count;

    public ref readonly LogEntry this[LogIndex index] => ref _slots[Slot(index - First)];

    public void Add(in LogEntry entry)
    {
        if (Count == _slots.Length)
        {
            Grow();
        }

        // Field by field: as a whole it is copied by an instruction that is slow to start.
        _slots[Slot(Count)] = new LogEntry(entry.Id, entry.Kind, entry.Timestamp, entry.Payload);
        PooledBuffer.Retain(entry.Payload);
        Count++;
        Bytes += SizeOf(entry);
    }

    /// <summary>Removes the entries up to an index, as far as they are held.</summary>
    public void RemoveTo(LogIndex last)
    {
        int count = (int)Math.Clamp(last - First + 1, 0, Count);
        int beforeEnd = Math.Min(count, _slots.Length - _head);
        Bytes -= Vacate(_slots.AsSpan(_head, beforeEnd)) + Vacate(_slots.AsSpan(0, count - beforeEnd));
        _head = Slot(count);
        First += count;
        Count -= count;
    }

    public void RemoveLast()
    {
        Count--;
        int slot = Slot(Count);
        Bytes -= SizeOf(_slots[slot]);
        PooledBuffer.Release(_slots[slot].Payload);
        _slots[slot] = default;
    }

    /// <summary>Starts over, empty, at another index.</summary>
    /// <param name="next">The index that the next entry will have.</param>
    public void Reset(LogIndex next)
    {
        Invariant.Check(Count == 0, "only an empty ring moves");
        First = next;
    }

    public void TrimExcess()
    {
        if (Count == 0 && _slots.Length > 16)
        {
            (_slots, _head) = (new LogEntry[16], 0);
        }
    }

    private static int SizeOf(in LogEntry entry) => OverheadBytes + entry.Payload.Length;

    private static long Vacate(Span<LogEntry> slots)
    {
        long bytes = 0;
        foreach (ref readonly LogEntry slot in slots)
        {
            bytes += SizeOf(slot);
            PooledBuffer.Release(slot.Payload);
        }

        slots.Clear();
        return bytes;
    }

    private int Slot(long offset) => (int)((_head + offset) & (_slots.Length - 1));

    private void Grow()
    {
        LogEntry[] larger = new LogEntry[_slots.Length * 2];
        for (int i = 0; i < Count; i++)
        {
            larger[i] = _slots[Slot(i)];
        }

        _slots = larger;
        _head = 0;
    }
}
