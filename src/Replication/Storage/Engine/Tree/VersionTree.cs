namespace Replication.Storage.Engine.Tree;

/// <summary>An ordered map from key to newest version: a B+tree that copies the path it writes where a reader could
/// be hurt.</summary>
/// <remarks>
/// One owner writes; others read roots without locks. A sealed root keeps its keys until its nodes are released
/// (<see cref="Nodes"/>), but the newest version of a key is replaced in place: whoever reads a moment looks behind it.
/// A frozen root keeps its versions too, and for good.
/// </remarks>
internal sealed class VersionTree
{
    // Twelve levels of at least two children hold more keys than memory does.
    private const int DepthMax = 24;
    private const int MergeBelow = TreeNode.Capacity / 4;
    private const int MergedMax = TreeNode.Capacity * 3 / 4;

    private readonly TreeBranch[] _path = new TreeBranch[DepthMax];
    private readonly int[] _pathIndex = new int[DepthMax];
    private readonly KeyCache _cache = new();
    private TreeNode _root;
    private long _batch = 1;
    private long _count;

    // Nodes of this batch and of earlier ones may belong to a frozen root.
    private long _frozenBatch;
    private int _freezes;

    /// <summary>Creates an empty tree.</summary>
    public VersionTree() => _root = new TreeLeaf(_batch);

    /// <summary>Gets what finds keys by their hash; for the owner.</summary>
    public KeyCache Cache => _cache;

    /// <summary>Gets what uses replaced nodes again; for the owner.</summary>
    public NodePool Nodes { get; init; } = new();

    /// <summary>Gets the newest root, sealed or not; for the owner.</summary>
    public TreeNode Root => _root;

    /// <summary>Ends the batch: the root may be given to readers of a moment.</summary>
    /// <returns>The root; no key of it comes or goes, but newer versions take the place of older ones.</returns>
    public TreeNode Seal()
    {
        _batch++;
        return _root;
    }

    /// <summary>Ends the batch, and keeps everything as it is now for whoever holds the root.</summary>
    /// <returns>The root; it never changes.</returns>
    public TreeNode Freeze()
    {
        _frozenBatch = _batch;
        _freezes++;
        return Seal();
    }

    /// <summary>Finds a key below a root.</summary>
    public static KeyVersion? Find(TreeNode root, ReadOnlySpan<byte> key)
    {
        TreeLeaf leaf = LeafOf(root, key);
        int index = leaf.IndexOf(key);
        return index < 0 ? null : leaf[index].Newest;
    }

    /// <summary>Finds a key below the newest root; for the owner.</summary>
    public KeyVersion? Find(ReadOnlySpan<byte> key)
    {
        uint hash = KeyCache.HashOf(key);
        if (_cache.Find(key, hash) is { } cached)
        {
            return cached.Newest;
        }

        TreeLeaf leaf = LeafOf(_root, key);
        int index = leaf.IndexOf(key);
        if (index < 0)
        {
            return null;
        }

        _cache.Set(leaf[index], _count);
        return leaf[index].Newest;
    }

    /// <summary>Gets the place of a key's newest version, made if it isn't there; it must be set before the next
    /// call, to a version that is complete: others may see it at once.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="stored">The tree's own copy of the key.</param>
    public ref KeyVersion? Slot(ReadOnlySpan<byte> key, uint hash, out byte[] stored)
    {
        TreeKey? found = _cache.Find(key, hash);
        if (found is null || found.Freezes != _freezes)
        {
            TreeLeaf leaf = LeafOf(_root, key);
            int index = leaf.IndexOf(key);
            found = index < 0 || leaf.Batch <= _frozenBatch ? OwnKey(key, hash) : leaf[index];
            _cache.Set(found, _count);
        }

        stored = found.Bytes;
        return ref found.Newest;
    }

    /// <summary>Does as <see cref="Slot"/> for a tree that is being filled, whose keys nobody looks for yet.</summary>
    /// <param name="key">The key.</param>
    /// <param name="stored">The tree's own copy of the key.</param>
    public ref KeyVersion? SlotOfMany(ReadOnlySpan<byte> key, out byte[] stored)
    {
        TreeKey found = OwnKey(key, KeyCache.HashOf(key));
        stored = found.Bytes;
        return ref found.Newest;
    }

    /// <summary>Removes a key that is there.</summary>
    public void Remove(ReadOnlySpan<byte> key)
    {
        TreeNode node = _root = Own(_root);
        int depth = 0;
        while (node is TreeBranch branch)
        {
            int index = branch.IndexOf(key);
            _path[depth] = branch;
            _pathIndex[depth] = index;
            depth++;
            node = OwnChild(branch, index);
        }

        TreeLeaf leaf = (TreeLeaf)node;
        int at = leaf.IndexOf(key);
        if (at < 0)
        {
            throw new InvalidOperationException("A key to be removed is not in the tree.");
        }

        _cache.Remove(leaf[at]);
        leaf.RemoveAt(at);
        _count--;
        _cache.Shrink(_count);
        Shrink(leaf, depth);
    }

    private static TreeLeaf LeafOf(TreeNode root, ReadOnlySpan<byte> key)
    {
        TreeNode node = root;
        while (node is TreeBranch branch)
        {
            node = branch[branch.IndexOf(key)];
        }

        return (TreeLeaf)node;
    }

    private TreeKey OwnKey(ReadOnlySpan<byte> key, uint hash)
    {
        TreeNode node = OwnRoot();
        while (node is TreeBranch branch)
        {
            int index = branch.IndexOf(key);
            TreeNode child = OwnChild(branch, index);
            if (child.IsFull)
            {
                child = SplitChild(branch, index, child, key);
            }

            node = child;
        }

        TreeLeaf leaf = (TreeLeaf)node;
        int at = leaf.IndexOf(key);
        if (at < 0)
        {
            at = ~at;
            leaf.Insert(at, new TreeKey(key.ToArray(), hash, _freezes));
            _count++;
        }

        return leaf[at];
    }

    // A frozen root keeps the keys that it has, with their versions: whoever writes gets others.
    private TreeNode Own(TreeNode node)
    {
        if (node.Batch == _batch)
        {
            return node;
        }

        TreeNode own = Nodes.Copy(node, _batch);
        if (node.Batch > _frozenBatch)
        {
            Nodes.Retire(node);
        }
        else if (own is TreeLeaf leaf)
        {
            for (int i = 0; i < leaf.Count; i++)
            {
                leaf[i] = leaf[i].Fork(_freezes);
                _cache.Set(leaf[i], _count);
            }
        }

        return own;
    }

    // Splits on the way down, so that a node that gets a new child always has room for it.
    private TreeNode OwnRoot()
    {
        _root = Own(_root);
        if (!_root.IsFull)
        {
            return _root;
        }

        TreeNode right = _root.Split(TreeNode.Capacity / 2, out byte[] bound);
        _root = new TreeBranch(_batch, [_root, right], [bound]);
        return _root;
    }

    private TreeNode OwnChild(TreeBranch branch, int index)
    {
        if (branch[index].Batch != _batch)
        {
            branch[index] = Own(branch[index]);
        }

        return branch[index];
    }

    private static TreeNode SplitChild(TreeBranch branch, int index, TreeNode child, ReadOnlySpan<byte> key)
    {
        // Keys that come in rising order fill their leaves: only the last key moves.
        bool rising = index == branch.Count - 1 && key.SequenceCompareTo(child.LastKey) > 0;
        TreeNode right = child.Split(rising ? TreeNode.Capacity - 1 : TreeNode.Capacity / 2, out byte[] bound);
        branch.InsertBehind(index, bound, right);
        return key.SequenceCompareTo(bound) >= 0 ? right : child;
    }

    private void Shrink(TreeNode node, int depth)
    {
        while (depth > 0)
        {
            depth--;
            TreeBranch parent = _path[depth];
            int index = _pathIndex[depth];
            _path[depth] = null!;
            if (node.Count == 0)
            {
                parent.RemoveAt(index);
            }
            else if (node.Count < MergeBelow)
            {
                MergeWithNeighbour(parent, index);
            }

            node = parent;
        }

        while (_root is TreeBranch { Count: 1 } single)
        {
            _root = single[0];
        }

        if (_root is TreeBranch { Count: 0 })
        {
            _root = new TreeLeaf(_batch);
        }
    }

    private void MergeWithNeighbour(TreeBranch parent, int index)
    {
        int left = index > 0 ? index - 1 : index;
        if (left + 1 >= parent.Count || parent[left].Count + parent[left + 1].Count > MergedMax)
        {
            return;
        }

        TreeNode target = OwnChild(parent, left);
        target.Append(OwnChild(parent, left + 1), parent.KeyAt(left));
        parent.RemoveAt(left + 1);
    }
}
