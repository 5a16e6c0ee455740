namespace Replication.Storage.Engine.Tree;

/// <summary>An ordered map from key to newest version: a B+tree that copies the path it writes where a reader could
/// be hurt.</summary>
/// <remarks>
/// One owner writes; others read roots without locks. A sealed root keeps its keys until its nodes are released
/// (<see cref="Nodes"/>), but the newest version of a key is replaced in place: whoever reads a moment looks behind it.
/// A frozen root keeps its versions too, and for good. Packing and unpacking a key copy its path, like an insertion.
/// </remarks>
internal sealed class VersionTree
{
    /// <summary>The memory of a key that is not packed, besides its bytes and its value: its array, tree entry and
    /// version, and its share of the hash table and the record lists.</summary>
    public const int ObjectBytesPerKey = 240;

    // Twelve levels of at least two children hold more keys than memory does.
    private const int DepthMax = 24;
    private const int MergeBelow = TreeNode.Capacity / 4;
    private const int MergedMax = TreeNode.Capacity * 3 / 4;

    private readonly TreeBranch[] _path = new TreeBranch[DepthMax];
    private readonly int[] _pathIndex = new int[DepthMax];
    private readonly KeyCache _cache = new();
    private TreeNode _root;
    private long _batch = 1;
    private int _depth;
    private long _unpackedKeys;
    private KeyVersion? _oldest;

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

    /// <summary>Gets the approximate memory of the keys that are not packed, without their values.</summary>
    public long UnpackedBytes { get; private set; }

    /// <summary>Gets a copy of the packed version with the lowest address; null if no key is packed.</summary>
    public KeyVersion? OldestPacked => _root.OldestAddress == TreeNode.NoAddress ? null
        : _oldest?.Address == _root.OldestAddress ? _oldest : _oldest = OldestBelow(_root);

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
        return index < 0 ? null : leaf.NewestAt(index);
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

        if (leaf[index] is { } found)
        {
            _cache.Set(found, _unpackedKeys);
        }

        return leaf.NewestAt(index);
    }

    /// <summary>Gets the place of a key's newest version, inserting or unpacking the key. An empty place must be
    /// set before the next call. Set it only to a version that is complete: others may see it at once.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="stored">The tree's own copy of the key.</param>
    public ref KeyVersion? Slot(ReadOnlySpan<byte> key, uint hash, out byte[] stored)
    {
        TreeKey? found = _cache.Find(key, hash);
        if (found is null || found.Freezes != _freezes)
        {
            found = WritableKey(key, hash);
        }

        stored = found.Bytes;
        return ref found.Newest;
    }

    /// <summary>Makes a durable version the packed entry of its key, which is inserted if it is new.</summary>
    /// <param name="version">Not a tombstone. The tree does not keep the object.</param>
    /// <returns>The newest version of the key until now; null if the key is new.</returns>
    public KeyVersion? Pack(KeyVersion version)
    {
        Descend(version.Key, out int at);
        TreeLeaf leaf = OwnLeaf(version.Key, ref at);
        KeyVersion? before = at < 0 ? null : leaf.NewestAt(at);
        long removed = at < 0 ? TreeNode.NoAddress : Release(leaf, at);
        leaf.Pack(at, version);
        AddressReplaced(leaf, removed, version.Address);
        return before;
    }

    /// <summary>Removes a key that is there.</summary>
    public void Remove(ReadOnlySpan<byte> key)
    {
        Descend(key, out int at);
        TreeLeaf leaf =
            at >= 0 ? OwnPath() : throw new InvalidOperationException("A key to be removed is not in the tree.");
        long removed = Release(leaf, at);
        leaf.RemoveAt(at);
        AddressReplaced(leaf, removed, TreeNode.NoAddress);
        Shrink(leaf, _depth);
    }

    private static KeyVersion OldestBelow(TreeNode node)
    {
        int index = 0;
        while (node.OldestAddressAt(index) != node.OldestAddress)
        {
            index++;
        }

        return node is TreeBranch branch ? OldestBelow(branch[index]) : ((TreeLeaf)node).NewestAt(index);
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

    private TreeKey WritableKey(ReadOnlySpan<byte> key, uint hash)
    {
        TreeLeaf leaf = Descend(key, out int at);
        if (at < 0 || leaf.Batch <= _frozenBatch || leaf[at] is null)
        {
            leaf = OwnLeaf(key, ref at);
        }

        if (at >= 0 && leaf[at] is { } found)
        {
            _cache.Set(found, _unpackedKeys);
            return found;
        }

        // Not cached before its second use: young objects in the large table make every collection slower.
        KeyVersion? packed = at < 0 ? null : leaf.NewestAt(at);
        TreeKey own = new(packed?.Key ?? key.ToArray(), hash, _freezes);
        own.Newest = packed;
        if (packed is null)
        {
            leaf.Insert(~at, own);
        }
        else
        {
            leaf[at] = own;
            AddressReplaced(leaf, packed.Address, TreeNode.NoAddress);
        }

        _unpackedKeys++;
        UnpackedBytes += ObjectBytesPerKey + key.Length;
        return own;
    }

    // Called before a leaf's slot is replaced or removed. Returns its address if it is packed.
    private long Release(TreeLeaf leaf, int at)
    {
        if (leaf[at] is { } key)
        {
            _cache.Remove(key);
            _cache.Shrink(--_unpackedKeys);
            UnpackedBytes -= ObjectBytesPerKey + key.Bytes.Length;
        }

        return leaf.OldestAddressAt(at);
    }

    private void AddressReplaced(TreeLeaf leaf, long removed, long added)
    {
        if (removed == added)
        {
            return;
        }

        leaf.AddressReplaced(removed, added);
        for (int depth = _depth - 1; depth >= 0; depth--)
        {
            _path[depth].AddressReplaced(removed, added);
        }
    }

    // Finds the leaf of a key in the newest root, and records the path to it.
    private TreeLeaf Descend(ReadOnlySpan<byte> key, out int at)
    {
        TreeNode node = _root;
        for (_depth = 0; node is TreeBranch branch; _depth++)
        {
            (_path[_depth], _pathIndex[_depth]) = (branch, branch.IndexOf(key));
            node = branch[_pathIndex[_depth]];
        }

        at = ((TreeLeaf)node).IndexOf(key);
        return (TreeLeaf)node;
    }

    // Makes the recorded path writable, with room for the key if it is new.
    private TreeLeaf OwnLeaf(ReadOnlySpan<byte> key, ref int at)
    {
        TreeLeaf leaf = OwnPath();
        if (at >= 0 || !leaf.IsFull)
        {
            return leaf;
        }

        SplitPath(key);
        return Descend(key, out at);
    }

    private TreeLeaf OwnPath()
    {
        TreeNode node = _root = Own(_root);
        for (int depth = 0; depth < _depth; depth++)
        {
            _path[depth] = (TreeBranch)node;
            node = OwnChild(_path[depth], _pathIndex[depth]);
        }

        return (TreeLeaf)node;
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
                if (leaf[i]?.Fork(_freezes) is { } fork)
                {
                    leaf[i] = fork;
                    _cache.Set(fork, _unpackedKeys);
                }
            }
        }

        return own;
    }

    // Splits on the way down, so that a node that gets a new child always has room for it.
    private void SplitPath(ReadOnlySpan<byte> key)
    {
        if (_root.IsFull)
        {
            TreeNode right = _root.Split(TreeNode.Capacity / 2, out byte[] bound);
            _root = new TreeBranch(_batch, [_root, right], [bound]);
        }

        TreeNode node = _root;
        while (node is TreeBranch branch)
        {
            int index = branch.IndexOf(key);
            node = branch[index].IsFull ? SplitChild(branch, index, branch[index], key) : branch[index];
        }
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
        target.Append(OwnChild(parent, left + 1), parent.KeyAt(left).Array!);
        parent.RemoveAt(left + 1);
    }
}
