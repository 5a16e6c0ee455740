using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Planning;

/// <summary>The planner's working copy of a placement, with the moves that led to it.</summary>
internal sealed class Draft
{
    private readonly SortedDictionary<string, Store> _stores = new(StringComparer.Ordinal);
    private readonly Func<string, NodeId, bool> _allows;
    private readonly Func<string, CopyRule> _ruleOf;
    private readonly List<PlannedMove> _moves = [];

    public Draft(PlannerInput input)
    {
        (_allows, _ruleOf) = (input.Allows, input.CommitRuleOf);
        IEnumerable<PlannerNode> holders = input.Groups.SelectMany(group => group.Nodes).Distinct()
            .Select(id => new PlannerNode(id, string.Empty, PlannerNodeState.Dead));
        Dictionary<NodeId, Node> nodes = input.Nodes.Concat(holders).DistinctBy(node => node.Id)
            .ToDictionary(node => node.Id, node => new Node(node.Id, node.Region, node.State, node.IsRetired));
        Active = [.. nodes.Values.Where(node => node.State == PlannerNodeState.Active).OrderBy(node => node.Id)];
        Full = [.. nodes.Values.Where(node => node.State == PlannerNodeState.Full).OrderBy(node => node.Id)];
        foreach (PlannerGroup group in input.Groups.OrderBy(group => group.Id.Value))
        {
            Group added = AddGroup(group.Id, StoreOf(group.Store));
            (added.IsPinned, added.Bytes, added.MaxReplicas) = (group.IsPinned, group.Bytes, group.MaxReplicas);
            foreach (NodeId id in group.Nodes.Order())
            {
                added.Add(nodes[id]);
            }
        }

        foreach (Node node in Active.Concat(Full))
        {
            node.Capacity = node.Bytes + input.FreeBytesOf(node.Id);
        }
    }

    public Node[] Active { get; }

    public Node[] Full { get; }

    public List<Group> Groups { get; } = [];

    public IEnumerable<Store> Stores => _stores.Values;

    /// <summary>Gets the moves, in an order in which they can be made.</summary>
    public IEnumerable<PlannedMove> Moves => _moves.Where(move => move.From != move.To);

    /// <summary>Gets how often a replica was moved.</summary>
    public int Changes { get; private set; }

    public Store StoreOf(string name) =>
        _stores.TryGetValue(name, out Store? store) ? store : _stores[name] = new Store(name, _ruleOf(name));

    public Group AddGroup(GroupId id, Store store)
    {
        store.Groups++;
        Groups.Add(new Group(id, store));
        return Groups[^1];
    }

    public bool Allows(Store store, Node node) => _allows(store.Name, node.Id);

    /// <summary>Tells whether a replica may move. Its group must stay spread over regions at least as evenly.</summary>
    /// <remarks>A dead replica counts as if it worked, or an outage would gather the votes in one region.</remarks>
    public bool CanMove(Group group, Node from, Node to) =>
        (from.IsMissing || from.Region == to.Region || group.CountIn(to.Region) < group.CountIn(from.Region))
        && CanReplace(group, from, to);

    /// <summary>Tells whether a move obeys the residency and commit rules, whatever it does to the spread.</summary>
    public bool CanReplace(Group group, Node from, Node to) =>
        !group.IsPinned && !group.Nodes.Contains(to) && group.KeepsRule(from, to) && Allows(group.Store, to);

    /// <summary>Tells whether a replica is there only in this plan, so that moving it on costs no further move.
    /// </summary>
    public bool HasJustArrived(Group group, Node node) =>
        group.LastMove is { } last && _moves[last].To == node.Id && _moves[last].From != node.Id;

    public void Move(Group group, Node from, Node to, MoveCause cause)
    {
        if (HasJustArrived(group, from))
        {
            int last = group.LastMove!.Value;
            _moves[last] = _moves[last] with { To = to.Id };
        }
        else
        {
            group.LastMove = _moves.Count;
            _moves.Add(new PlannedMove(group.Id, from.Id, to.Id, cause));
        }

        group.Remove(from);
        group.Add(to);
        Changes++;
    }

    public void Drop(Group group, Node from)
    {
        group.LastMove = _moves.Count;
        _moves.Add(new PlannedMove(group.Id, from.Id, NodeId.None, MoveCause.Surplus));
        group.Remove(from);
        Changes++;
    }

    internal sealed class Node(NodeId id, string region, PlannerNodeState state, bool isRetired)
    {
        public NodeId Id => id;

        public string Region => region;

        public PlannerNodeState State => state;

        public bool IsRetired => isRetired;

        public List<Group> Groups { get; } = [];

        public bool IsMissing => region == PlannerNode.Nowhere;

        public bool IsDown => state is PlannerNodeState.Dead or PlannerNodeState.Frozen;

        /// <summary>Gets or sets the size of its replicas.</summary>
        public long Bytes { get; set; }

        /// <summary>Gets or sets how many bytes of replicas fit above its reserve; null if that is unknown.</summary>
        public long? Capacity { get; set; }

        /// <summary>Gets its size in steps of 64 MiB, so that a few writes do not change a plan.</summary>
        public long Weight => Bytes >> 26;

        public bool Fits(long bytes) => Capacity is not long capacity || Bytes + bytes <= capacity;

        /// <summary>Tells whether a replica fits twice. An optional move must not fill its target, or the replica would
        /// soon move again.</summary>
        public bool HasRoomFor(Group group) => Fits(2 * group.Bytes);
    }

    internal sealed class Store(string name, CopyRule rule)
    {
        private readonly Dictionary<Node, int> _replicas = [];

        public string Name => name;

        public CopyRule Rule => rule;

        public int Groups { get; set; }

        public int CountOn(Node node) => _replicas.GetValueOrDefault(node);

        public void Count(Node node, int added) => _replicas[node] = CountOn(node) + added;
    }

    internal sealed class Group(GroupId id, Store store)
    {
        public GroupId Id => id;

        public Store Store => store;

        public List<Node> Nodes { get; } = [];

        public bool IsPinned { get; set; }

        public long Bytes { get; set; }

        public int MaxReplicas { get; set; } = int.MaxValue;

        public int? LastMove { get; set; }

        public int CountIn(string region)
        {
            int count = 0;
            foreach (Node node in Nodes)
            {
                count += node.Region == region ? 1 : 0;
            }

            return count;
        }

        /// <summary>Tells whether a move keeps the regions that the commit rule needs.</summary>
        public bool KeepsRule(Node from, Node to) => from.IsMissing || from.Region == to.Region
            || CountIn(from.Region) > 1
            || (!store.Rule.Regions.Contains(from.Region) && (CountIn(to.Region) == 0
                || Nodes.Where(node => !node.IsMissing).DistinctBy(node => node.Region).Count()
                    > store.Rule.RegionsMin));

        public void Add(Node node)
        {
            Nodes.Add(node);
            node.Groups.Add(this);
            node.Bytes += Bytes;
            store.Count(node, 1);
        }

        public void Remove(Node node)
        {
            Nodes.Remove(node);
            node.Groups.Remove(this);
            node.Bytes -= Bytes;
            store.Count(node, -1);
        }
    }
}
