namespace Replication.Storage.Engine.Tree;

/// <summary>Children in order; a child holds the keys from its lower bound up to that of the next.</summary>
internal sealed class TreeBranch : TreeNode
{
    // Of all children but the first. Copies share the array, so it is replaced and never written.
    private byte[][] _bounds;
    private Slots<TreeNode> _children;

    /// <summary>Creates a branch above children.</summary>
    /// <param name="batch">The batch that may write it.</param>
    /// <param name="children">At least one.</param>
    /// <param name="bounds">The lower bounds of all but the first.</param>
    public TreeBranch(long batch, ReadOnlySpan<TreeNode> children, byte[][] bounds)
        : base(batch)
    {
        children.CopyTo(_children);
        Count = children.Length;
        _bounds = bounds;
        KeysChanged(bounds.Length);
        FindOldestAddress();
    }

    /// <summary>Creates a branch without children, for <see cref="CopyFrom"/>.</summary>
    public TreeBranch(long batch)
        : base(batch) => _bounds = [];

    /// <summary>Gets or sets a child; set by the owning batch only.</summary>
    public TreeNode this[int index]
    {
        get => _children[index];
        set => _children[index] = value;
    }

    /// <inheritdoc/>
    public override ArraySegment<byte> KeyAt(int index) => _bounds[index];

    /// <inheritdoc/>
    public override long OldestAddressAt(int index) => _children[index].OldestAddress;

    /// <summary>Finds the child that would hold a key.</summary>
    public int IndexOf(ReadOnlySpan<byte> key)
    {
        int bound = Search(key);
        return bound < 0 ? ~bound : bound + 1;
    }

    /// <summary>Inserts a child, with its lower bound, behind that of an index.</summary>
    public void InsertBehind(int index, byte[] bound, TreeNode child)
    {
        _children[(index + 1)..Count++].CopyTo(_children[(index + 2)..]);
        _children[index + 1] = child;
        _bounds = [.. _bounds.AsSpan(0, index), bound, .. _bounds.AsSpan(index)];
        KeyInserted(index, bound);
    }

    /// <summary>Removes a child; its range goes to the one before it, that of the first to the next.</summary>
    public void RemoveAt(int index)
    {
        _children[(index + 1)..Count--].CopyTo(_children[index..]);
        _children[Count] = null!;
        if (Count > 0)
        {
            int bound = Math.Max(0, index - 1);
            _bounds = [.. _bounds.AsSpan(0, bound), .. _bounds.AsSpan(bound + 1)];
            KeyRemoved(bound);
        }
    }

    /// <inheritdoc/>
    public override TreeNode Split(int at, out byte[] bound)
    {
        bound = _bounds[at - 1];
        TreeBranch right = new(Batch, _children[at..Count], _bounds[at..]);
        _children[at..Count].Clear();
        Count = at;
        _bounds = _bounds[..(at - 1)];
        KeysChanged(_bounds.Length);
        FindOldestAddress();
        return right;
    }

    /// <inheritdoc/>
    public override void Append(TreeNode right, byte[] bound)
    {
        TreeBranch branch = (TreeBranch)right;
        branch._children[..branch.Count].CopyTo(_children[Count..]);
        Count += branch.Count;
        _bounds = [.. _bounds, bound, .. branch._bounds];
        KeysChanged(_bounds.Length);
        FindOldestAddress();
    }

    /// <inheritdoc/>
    public override void CopyFrom(TreeNode original, long batch)
    {
        base.CopyFrom(original, batch);
        _bounds = ((TreeBranch)original)._bounds;
        _children = ((TreeBranch)original)._children;
    }

    /// <inheritdoc/>
    public override void Vacate()
    {
        base.Vacate();
        _bounds = [];
        _children = default;
    }
}
