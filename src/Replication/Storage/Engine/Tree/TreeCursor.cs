namespace Replication.Storage.Engine.Tree;

/// <summary>Walks the keys below one root in order.</summary>
internal struct TreeCursor
{
    private readonly TreeBranch?[] _branches;
    private readonly int[] _indexes;
    private readonly int _step;
    private int _depth;
    private TreeLeaf? _leaf;
    private int _index;

    /// <summary>Stands before the first key that is not below a bound. In reverse, stands after the last key below
    /// the bound, and an empty bound means the end.</summary>
    public TreeCursor(TreeNode root, ReadOnlySpan<byte> from, bool reverse = false)
    {
        bool atEnd = reverse && from.IsEmpty;
        _step = reverse ? -1 : 1;
        _branches = new TreeBranch?[24];
        _indexes = new int[24];
        TreeNode node = root;
        while (node is TreeBranch branch)
        {
            int index = atEnd ? branch.Count - 1 : branch.IndexOf(from);
            _branches[_depth] = branch;
            _indexes[_depth] = index;
            _depth++;
            node = branch[index];
        }

        _leaf = (TreeLeaf)node;
        int at = atEnd ? _leaf.Count : _leaf.IndexOf(from);
        _index = (at < 0 ? ~at : at) - (reverse ? 0 : 1);
    }

    /// <summary>Gets the newest version of the key it stands on.</summary>
    public readonly KeyVersion Current => _leaf!.NewestAt(_index);

    /// <summary>Gets the key it stands on.</summary>
    public readonly ReadOnlySpan<byte> Key => _leaf!.KeyAt(_index);

    /// <summary>Goes to the next key.</summary>
    /// <returns>Whether there is one.</returns>
    public bool MoveNext()
    {
        _index += _step;
        while (_leaf is not null && (uint)_index >= (uint)_leaf.Count)
        {
            _leaf = NextLeaf();
            _index = _leaf is null ? 0 : FirstOf(_leaf);
        }

        return _leaf is not null;
    }

    private readonly int FirstOf(TreeNode node) => _step > 0 ? 0 : node.Count - 1;

    private TreeLeaf? NextLeaf()
    {
        while (_depth > 0)
        {
            TreeBranch branch = _branches[_depth - 1]!;
            int index = _indexes[_depth - 1] += _step;
            if ((uint)index < (uint)branch.Count)
            {
                return FirstLeaf(branch[index]);
            }

            _depth--;
        }

        return null;
    }

    private TreeLeaf FirstLeaf(TreeNode node)
    {
        while (node is TreeBranch branch)
        {
            _branches[_depth] = branch;
            _indexes[_depth] = FirstOf(branch);
            _depth++;
            node = branch[FirstOf(branch)];
        }

        return (TreeLeaf)node;
    }
}
