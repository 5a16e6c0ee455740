namespace Replication.Storage.Engine.Tree;

/// <summary>Makes copies of a tree's nodes, where it can of those that nobody sees any more.</summary>
/// <remarks>Each key that comes or goes replaces a leaf and its branch, which are old by then: the garbage collector
/// would have to move the copies, and be left with holes. For the tree's owner.</remarks>
internal sealed class NodePool
{
    /// <summary>The most nodes that wait, seen or not: about 5 MiB, besides their packed keys.</summary>
    public const int NodesMax = 8192;

    // A retired leaf holds its packed keys until a later write releases it.
    private const int PackedBytesMax = 4096;

    private readonly Queue<TreeNode> _retired = new();
    private readonly Stack<TreeNode> _leaves = new();
    private readonly Stack<TreeNode> _branches = new();

    /// <summary>Gets how many nodes were retired since the start.</summary>
    public long Retired { get; private set; }

    /// <summary>Gets a copy of a node that a batch may write.</summary>
    public TreeNode Copy(TreeNode original, long batch)
    {
        if (!FreeOf(original).TryPop(out TreeNode? copy))
        {
            copy = original is TreeLeaf ? new TreeLeaf(batch) : new TreeBranch(batch);
        }

        copy.CopyFrom(original, batch);
        return copy;
    }

    /// <summary>Takes a node that neither the newest root holds nor a frozen one.</summary>
    public void Retire(TreeNode node)
    {
        if (_retired.Count + _leaves.Count + _branches.Count < NodesMax
            && node is not TreeLeaf { PackedCapacity: > PackedBytesMax })
        {
            _retired.Enqueue(node);
            Retired++;
        }
    }

    /// <summary>Nobody holds a root any more from before a moment.</summary>
    /// <param name="retired">What <see cref="Retired"/> was then.</param>
    public void Release(long retired)
    {
        while (Retired - _retired.Count < retired)
        {
            TreeNode node = _retired.Dequeue();
            node.Vacate();
            FreeOf(node).Push(node);
        }
    }

    private Stack<TreeNode> FreeOf(TreeNode node) => node is TreeLeaf ? _leaves : _branches;
}
