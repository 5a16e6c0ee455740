namespace Replication.Kv.Watching;

/// <summary>Finds the watched ranges that contain a key, in logarithmic time. Not thread-safe.</summary>
/// <remarks>An interval tree, balanced as a treap. Its shape depends on hash codes, but its results do not.</remarks>
internal sealed class WatchIndex
{
    private Node? _root;

    /// <summary>Gets how many ranges all searches together have examined.</summary>
    public long Visits { get; private set; }

    public void Add(StoreWatch watch) => _root = Add(_root, watch);

    /// <summary>Removes a watch that is in the index.</summary>
    public void Remove(StoreWatch watch) => _root = Remove(_root!, watch);

    public void Find(ReadOnlySpan<byte> key, List<Node> found) => Find(_root, key, found);

    /// <summary>Tells whether any range contains a key. The time does not depend on how many do.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        for (Node? node = _root; node is not null && IsBefore(key, node.MaxEnd);)
        {
            // If this range starts at or before the key, so do all on its left.
            bool hasBegun = key.SequenceCompareTo(node.Keys.From) >= 0;
            if (hasBegun && IsBefore(key, Node.Max(node.Keys.To, node.Left)))
            {
                return true;
            }

            node = hasBegun ? node.Right : node.Left;
        }

        return false;
    }

    private static bool IsBefore(ReadOnlySpan<byte> key, byte[] end) =>
        end.Length == 0 || key.SequenceCompareTo(end) < 0;

    private static Node Add(Node? node, StoreWatch watch)
    {
        node ??= new Node(watch.Keys);
        int order = watch.Keys.CompareTo(node.Keys);
        if (order == 0)
        {
            node.Watches.AddLast(watch.RangeLink);
            return node;
        }

        Node child = Add(order < 0 ? node.Left : node.Right, watch);
        return (order < 0, child.Priority > node.Priority) switch
        {
            (true, false) => node.Link(child, node.Right),
            (false, false) => node.Link(node.Left, child),
            (true, true) => child.Link(child.Left, node.Link(child.Right, node.Right)),
            (false, true) => child.Link(node.Link(node.Left, child.Left), child.Right),
        };
    }

    private static Node? Remove(Node node, StoreWatch watch)
    {
        int order = watch.Keys.CompareTo(node.Keys);
        if (order != 0)
        {
            return order < 0
                ? node.Link(Remove(node.Left!, watch), node.Right)
                : node.Link(node.Left, Remove(node.Right!, watch));
        }

        node.Watches.Remove(watch.RangeLink);
        return node.Watches.Count > 0 ? node : Join(node.Left, node.Right);
    }

    private static Node? Join(Node? left, Node? right) =>
        left is null || right is null ? left ?? right
        : left.Priority > right.Priority ? left.Link(left.Left, Join(left.Right, right))
        : right.Link(Join(left, right.Left), right.Right);

    private void Find(Node? node, ReadOnlySpan<byte> key, List<Node> found)
    {
        while (node is not null && IsBefore(key, node.MaxEnd))
        {
            Visits++;
            if (key.SequenceCompareTo(node.Keys.From) < 0)
            {
                node = node.Left;
                continue;
            }

            Find(node.Left, key, found);
            if (IsBefore(key, node.Keys.To))
            {
                found.Add(node);
            }

            node = node.Right;
        }
    }

    /// <summary>The watches of one range.</summary>
    internal sealed class Node(WatchedKeys keys)
    {
        public WatchedKeys Keys { get; } = keys;

        public LinkedList<StoreWatch> Watches { get; } = [];

        /// <summary>Gets or sets the range's part of the revision that is being matched.</summary>
        public WatchMatch? Match { get; set; }

        public int Priority => Keys.GetHashCode();

        public Node? Left { get; private set; }

        public Node? Right { get; private set; }

        /// <summary>Gets the largest end of a range in this subtree.</summary>
        public byte[] MaxEnd { get; private set; } = keys.To;

        public Node Link(Node? left, Node? right)
        {
            (Left, Right, MaxEnd) = (left, right, Max(Max(Keys.To, left), right));
            return this;
        }

        public static byte[] Max(byte[] end, Node? node) =>
            node is not null && end.Length > 0 && IsBefore(end, node.MaxEnd) ? node.MaxEnd : end;
    }
}
