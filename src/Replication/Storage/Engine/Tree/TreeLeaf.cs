namespace Replication.Storage.Engine.Tree;

/// <summary>Keys in order, each with its newest version.</summary>
internal sealed class TreeLeaf : TreeNode
{
    private Slots<TreeKey> _keys;

    /// <summary>Creates an empty leaf.</summary>
    public TreeLeaf(long batch)
        : base(batch)
    {
    }

    /// <summary>Gets or sets the key at an index; set by the owning batch only, to one of the same bytes.</summary>
    public TreeKey this[int index]
    {
        get => _keys[index];
        set => _keys[index] = value;
    }

    /// <inheritdoc/>
    public override byte[] KeyAt(int index) => _keys[index].Bytes;

    /// <summary>Finds a key.</summary>
    /// <returns>Its index, or the complement of where it would be.</returns>
    public int IndexOf(ReadOnlySpan<byte> key) => Search(key);

    /// <summary>Makes room for a key and puts it there.</summary>
    public void Insert(int index, TreeKey key)
    {
        _keys[index..Count++].CopyTo(_keys[(index + 1)..]);
        _keys[index] = key;
        KeyInserted(index, key.Bytes);
    }

    /// <summary>Removes a key.</summary>
    public void RemoveAt(int index)
    {
        _keys[(index + 1)..Count--].CopyTo(_keys[index..]);
        _keys[Count] = null!;
        KeyRemoved(index);
    }

    /// <inheritdoc/>
    public override TreeNode Split(int at, out byte[] bound)
    {
        bound = KeyAt(at);
        TreeLeaf right = new(Batch);
        right.Add(_keys[at..Count]);
        _keys[at..Count].Clear();
        Count = at;
        KeysChanged(Count);
        return right;
    }

    /// <inheritdoc/>
    public override void Append(TreeNode right, byte[] bound) => Add(((TreeLeaf)right)._keys[..right.Count]);

    /// <inheritdoc/>
    public override void CopyFrom(TreeNode original, long batch)
    {
        base.CopyFrom(original, batch);
        _keys = ((TreeLeaf)original)._keys;
    }

    /// <inheritdoc/>
    public override void Vacate()
    {
        base.Vacate();
        _keys = default;
    }

    private void Add(ReadOnlySpan<TreeKey> keys)
    {
        keys.CopyTo(_keys[Count..]);
        Count += keys.Length;
        KeysChanged(Count);
    }
}
