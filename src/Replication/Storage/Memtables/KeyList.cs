using System.Numerics;
using System.Runtime.InteropServices;

namespace Replication.Storage.Memtables;

/// <summary>The keys of a memtable: a hash table for point lookups, and a skip list for order. One thread adds keys,
/// and any thread reads. A node is an address, and 0 is none.</summary>
/// <remarks>Keys enter the skip list only when a scan or a flush needs them, because linking many sorted keys is
/// several times cheaper than searching for each. Neither the writer nor a point lookup takes the lock.</remarks>
internal sealed class KeyList
{
    // A node's words: the owner's link, the key's length with the height and the flag, and the next node of each
    // level. The key follows.
    private const int ShapeWord = 1;
    private const int NextWord = 2;
    private const int HeightShift = 24;
    private const uint Flag = 1u << 31;
    private const int MaxHeight = 12;

    private readonly Arena _nodes = new();
    private readonly Lock _linking = new();
    private readonly uint _head;

    // Each slot has 32 bits of the hash and a node.
    private volatile ulong[] _slots = new ulong[4];
    private uint _random = 1;
    private volatile uint[] _added = new uint[2];
    private volatile int _count;
    private volatile int _linked;

    public KeyList() => _head = NewNode(default, MaxHeight, flag: false);

    public long Bytes => _nodes.Bytes + ((long)_slots.Length * sizeof(ulong)) + ((long)_added.Length * sizeof(uint));

    /// <summary>Gets a word that belongs to the owner. It starts as 0.</summary>
    public ref uint LinkOf(uint node) => ref _nodes.Word(node, 0);

    public bool FlagOf(uint node) => _nodes.Word(node, ShapeWord) >= Flag;

    public ReadOnlySpan<byte> KeyOf(uint node)
    {
        ReadOnlySpan<byte> bytes = _nodes[node];
        uint shape = MemoryMarshal.Read<uint>(bytes[sizeof(uint)..]);
        return bytes.Slice(KeyAt(shape), KeyBytes(shape));
    }

    public ReadOnlyMemory<byte> KeyMemoryOf(uint node)
    {
        uint shape = _nodes.Word(node, ShapeWord);
        return _nodes.Memory(node, KeyAt(shape), KeyBytes(shape));
    }

    public uint Find(ReadOnlySpan<byte> key, ulong hash)
    {
        ulong[] slots = _slots;
        uint tag = TagOf(hash);
        for (int at = (int)tag; ; at++)
        {
            ulong slot = Volatile.Read(ref slots[at & (slots.Length - 1)]);
            if (slot == 0 || (slot >> 32 == tag && KeyOf((uint)slot).SequenceEqual(key)))
            {
                return (uint)slot;
            }
        }
    }

    /// <summary>Adds a key that is not there.</summary>
    public uint Add(ReadOnlySpan<byte> key, ulong hash, bool flag)
    {
        _random = (_random * 1_664_525) + 1_013_904_223;
        int height = Math.Min(MaxHeight, 1 + (BitOperations.LeadingZeroCount(_random) / 2));
        uint node = NewNode(key, height, flag);
        if (_count == _added.Length)
        {
            uint[] added = _added;
            Array.Resize(ref added, 2 * _count);
            ulong[] larger = new ulong[2 * _slots.Length];
            foreach (ulong slot in _slots)
            {
                Place(larger, slot);
            }

            (_slots, _added) = (larger, added);
        }

        Place(_slots, ((ulong)TagOf(hash) << 32) | node);
        _added[_count] = node;
        _count++;
        return node;
    }

    /// <summary>Puts all keys added so far in order. Call it before walking them.</summary>
    public void LinkNewKeys()
    {
        int count = _count;
        if (_linked >= count)
        {
            return;
        }

        lock (_linking)
        {
            uint[] nodes = _added[_linked..Math.Max(_linked, count)];
            KeySorter.Sort(this, nodes);
            Span<uint> before = stackalloc uint[MaxHeight];
            before.Fill(_head);
            foreach (uint node in nodes)
            {
                Link(node, before);
            }

            _linked += nodes.Length;
        }
    }

    public uint Next(uint node) => Volatile.Read(ref _nodes.Word(node, NextWord));

    public uint AtOrAfter(ReadOnlySpan<byte> key) =>
        key.IsEmpty ? Next(_head) : Search(key, stackalloc uint[MaxHeight], _head);

    /// <summary>Finds the last node before a key; the last of all for an empty key.</summary>
    public uint Before(ReadOnlySpan<byte> key)
    {
        Span<uint> before = stackalloc uint[MaxHeight];
        Search(key, before, _head);
        return before[0] == _head ? 0 : before[0];
    }

    private static int HeightOf(uint shape) => (int)((shape & ~Flag) >> HeightShift);

    private static int KeyAt(uint shape) => (NextWord + HeightOf(shape)) * sizeof(uint);

    private static int KeyBytes(uint shape) => (int)(shape & ((1 << HeightShift) - 1));

    // Seeded per process, so that users cannot choose keys that share a slot. No result depends on it.
    private static uint TagOf(ulong hash) => (uint)HashCode.Combine((uint)hash, (uint)(hash >> 32));

    private static void Place(ulong[] slots, ulong slot)
    {
        for (int at = (int)(slot >> 32); slot != 0; at++)
        {
            ref ulong place = ref slots[at & (slots.Length - 1)];
            if (place == 0)
            {
                Volatile.Write(ref place, slot);
                return;
            }
        }
    }

    // Continues from the nodes before the previous key, and climbs only as far as those are outdated.
    private void Link(uint node, Span<uint> before)
    {
        ReadOnlySpan<byte> key = KeyOf(node);
        int outdated = 0;
        while (outdated < MaxHeight && _nodes.Word(before[outdated], NextWord + outdated) is > 0 and uint next
            && KeyOf(next).SequenceCompareTo(key) < 0)
        {
            outdated++;
        }

        if (outdated > 0)
        {
            Search(key, before[..outdated], before[outdated - 1]);
        }

        for (int level = 0; level < HeightOf(_nodes.Word(node, ShapeWord)); level++)
        {
            ref uint link = ref _nodes.Word(before[level], NextWord + level);
            _nodes.Word(node, NextWord + level) = link;
            Volatile.Write(ref link, node);
            before[level] = node;
        }
    }

    // Returns the first node at or after the key, where an empty key is after all others.
    private uint Search(ReadOnlySpan<byte> key, Span<uint> before, uint node)
    {
        uint after = 0;
        for (int level = before.Length - 1; level >= 0;)
        {
            uint next = Volatile.Read(ref _nodes.Word(node, NextWord + level));
            if (next != 0 && next != after && (key.IsEmpty || KeyOf(next).SequenceCompareTo(key) < 0))
            {
                node = next;
            }
            else
            {
                (before[level--], after) = (node, next);
            }
        }

        return after;
    }

    private uint NewNode(ReadOnlySpan<byte> key, int height, bool flag)
    {
        uint shape = (uint)(key.Length | (height << HeightShift)) | (flag ? Flag : 0);
        uint node = _nodes.Allocate(KeyAt(shape) + key.Length);
        _nodes[node][..KeyAt(shape)].Clear();
        _nodes.Word(node, ShapeWord) = shape;
        key.CopyTo(_nodes[node][KeyAt(shape)..]);
        return node;
    }
}
