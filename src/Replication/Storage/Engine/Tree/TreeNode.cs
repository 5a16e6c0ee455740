using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Replication.Storage.Engine.Tree;

/// <summary>A node of the tree. Written in place only by the batch that made it; unchanged from then on, for as long
/// as anybody may see it.</summary>
/// <remarks>Keys lie outside the node, and a search would wait for them. So the node holds the head of each: four
/// bytes behind the prefix that all share (Graefe and Larson, "B-tree indexes and CPU caches", 2001).</remarks>
internal abstract class TreeNode
{
    /// <summary>The most keys of a leaf and the most children of a branch.</summary>
    public const int Capacity = 32;

    /// <summary>Stands for the address of a record where there is none.</summary>
    public const long NoAddress = long.MaxValue;

    private ReadOnlyMemory<byte> _prefix;
    private Slots<uint> _heads;

    private protected TreeNode(long batch) => Batch = batch;

    /// <summary>Gets the batch that may write this node in place.</summary>
    public long Batch { get; private set; }

    /// <summary>Gets how many keys a leaf has, or how many children a branch.</summary>
    public int Count { get; private protected set; }

    public bool IsFull => Count == Capacity;

    public ReadOnlySpan<byte> LastKey => KeyAt(KeyCount - 1);

    /// <summary>Gets the lowest value log address of the packed keys below this node. It leads compaction to them.
    /// </summary>
    public long OldestAddress { get; private set; } = NoAddress;

    private int KeyCount { get; set; }

    /// <summary>Gets a key of a leaf, or the bound between a branch's child of this index and the next.</summary>
    public abstract ArraySegment<byte> KeyAt(int index);

    /// <summary>Gets the address of a leaf's key if it is packed, or <see cref="OldestAddress"/> of a child.</summary>
    public abstract long OldestAddressAt(int index);

    /// <summary>Updates <see cref="OldestAddress"/> after a change below. Either may be <see cref="NoAddress"/>.
    /// </summary>
    public void AddressReplaced(long removed, long added)
    {
        if (removed == OldestAddress)
        {
            FindOldestAddress();
        }
        else
        {
            OldestAddress = Math.Min(OldestAddress, added);
        }
    }

    /// <summary>Becomes a copy of a node of its kind; while nobody sees it.</summary>
    /// <param name="original">The node.</param>
    /// <param name="batch">The batch that may write the copy.</param>
    public virtual void CopyFrom(TreeNode original, long batch)
    {
        (Batch, Count, KeyCount) = (batch, original.Count, original.KeyCount);
        (_prefix, OldestAddress) = (original._prefix, original.OldestAddress);
        _heads = original._heads;
    }

    /// <summary>Lets go of all that it holds; once nobody sees it.</summary>
    public virtual void Vacate() => (Count, KeyCount, _prefix) = (0, 0, default);

    /// <summary>Moves the upper part to a new node on the right.</summary>
    /// <param name="at">How many stay.</param>
    /// <param name="bound">The lower bound of the new node.</param>
    public abstract TreeNode Split(int at, out byte[] bound);

    /// <summary>Takes in everything of the node to the right.</summary>
    /// <param name="right">It.</param>
    /// <param name="bound">Its lower bound.</param>
    public abstract void Append(TreeNode right, byte[] bound);

    /// <summary>Gives the index of a key, or the complement of where it would be.</summary>
    private protected int Search(ReadOnlySpan<byte> key)
    {
        if (!HasPrefix(key))
        {
            return key.SequenceCompareTo(_prefix.Span) < 0 ? ~0 : ~KeyCount;
        }

        uint head = HeadOf(key);
        int low = 0;
        int high = KeyCount - 1;
        while (low <= high)
        {
            int middle = (low + high) >>> 1;
            uint other = _heads[middle];
            int order = head > other ? 1 : head < other ? -1 : key.SequenceCompareTo(KeyAt(middle));
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order > 0 ? (middle + 1, high) : (low, middle - 1);
        }

        return ~low;
    }

    private protected void KeyInserted(int index, byte[] key)
    {
        if (KeyCount == 0 || !HasPrefix(key))
        {
            KeysChanged(KeyCount + 1);
            return;
        }

        _heads[index..KeyCount++].CopyTo(_heads[(index + 1)..]);
        _heads[index] = HeadOf(key);
    }

    private protected void FindOldestAddress()
    {
        OldestAddress = NoAddress;
        for (int index = 0; index < Count; index++)
        {
            OldestAddress = Math.Min(OldestAddress, OldestAddressAt(index));
        }
    }

    /// <summary>Keeps the prefix from holding an array that the keys have left.</summary>
    private protected void RenewPrefix() => _prefix = KeyAt(0).AsMemory(0, _prefix.Length);

    private protected void KeyRemoved(int index) => _heads[(index + 1)..KeyCount--].CopyTo(_heads[index..]);

    private protected void KeysChanged(int count)
    {
        KeyCount = count;
        _prefix = count == 0 ? default : KeyAt(0).AsMemory(0, KeyAt(0).AsSpan().CommonPrefixLength(LastKey));
        for (int index = 0; index < count; index++)
        {
            _heads[index] = HeadOf(KeyAt(index));
        }
    }

    private bool HasPrefix(ReadOnlySpan<byte> key) => _prefix.IsEmpty || key.StartsWith(_prefix.Span);

    // Heads that differ are in the order of their keys; equal ones tell nothing.
    private uint HeadOf(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> rest = key[_prefix.Length..];
        if (!BinaryPrimitives.TryReadUInt32BigEndian(rest, out uint head))
        {
            for (int at = 0; at < rest.Length; at++)
            {
                head |= (uint)rest[at] << (24 - (8 * at));
            }
        }

        return head;
    }

    /// <summary>An array within the node's own memory.</summary>
    [InlineArray(Capacity)]
    private protected struct Slots<T>
    {
        private T _first;
    }
}
