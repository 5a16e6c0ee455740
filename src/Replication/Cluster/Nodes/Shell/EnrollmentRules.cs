using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Decides whether a node may join and under which id, from one reading of the record.</summary>
/// <param name="request">What the operator asked for.</param>
/// <param name="roster">The record's nodes.</param>
/// <param name="catalog">The catalog's members, which may be ahead of the roster after a direct change.</param>
internal sealed class EnrollmentRules(NewNode request, Roster roster, Membership catalog)
{
    /// <summary>Gets the nodes that are in the cluster or on their way in.</summary>
    public IReadOnlyList<ClusterMember> Nodes { get; } =
    [
        .. catalog.Members
            .Concat(roster.Nodes.Values.Where(node => node.State != NodeState.Removed).Select(node => node.Member))
            .DistinctBy(member => member.Id).Select(member => ClusterMember.Of(member)),
    ];

    /// <summary>Gets whether an earlier attempt has recorded this change, and it has not finished.</summary>
    public bool IsUnderWay => Nodes.Any(node => node.Address == request.Address && node.NodeId != request.Replaces
        && roster.Reserved.ContainsKey(node.NodeId)
        && (roster.Find(node.NodeId)?.State == NodeState.Joining
            || (roster.Find(request.Replaces) is { State: NodeState.Leaving } old && old.Successor == node.NodeId)));

    /// <summary>Gets whether a request like this one has given out an id whose node has not joined.</summary>
    public bool HasUnusedId =>
        roster.Reserved.Values.Any(given => given.Replaces == request.Replaces && roster.Find(given.Id) is null);

    private NodeId Successor => roster.Find(request.Replaces)?.Successor ?? NodeId.None;

    private ClusterMember? Replaced => Find(request.Replaces)
        ?? (roster.Find(request.Replaces) is { } gone ? ClusterMember.Of(gone.Member) : null);

    public ClusterMember? Find(NodeId id) => Nodes.FirstOrDefault(node => node.NodeId == id);

    /// <summary>Tells whether a node takes the old one's place. If self-healing or a recovery has filled that place
    /// or removed the old node already, it is simply added.</summary>
    public bool IsReplacement(NodeId id) => Successor == id
        || (Find(request.Replaces) is not null && roster.Find(Successor)?.State != NodeState.Active);

    public void CheckReplaced()
    {
        if (!request.Replaces.IsNone && Replaced is null)
        {
            throw new ClusterException(
                ClusterError.UnknownNode,
                $"Node {request.Replaces} is not in the cluster. Its nodes are "
                    + $"{string.Join(", ", Nodes.Select(node => node.NodeId))}. To add a node without replacing one, "
                    + $"run 'replication node add {request.Address.Authority}'.");
        }

        // Its successor would have no place to take, and the node that it was to replace would stay.
        if (roster.Find(request.Replaces) is { State: NodeState.Joining, Replaces.IsNone: false } joining)
        {
            throw Unfinished(joining);
        }
    }

    /// <summary>Refuses a second replacement of one node.</summary>
    /// <param name="id">The new node; none while it is empty.</param>
    public void CheckRivals(NodeId id)
    {
        if (request.Replaces.IsNone || (!id.IsNone && Successor == id))
        {
            return;
        }

        NodeRecord[] others =
            [.. roster.NodesIn(NodeState.Joining).Concat(roster.NodesIn(NodeState.Active)).Where(n => n.Id != id)];
        if (Array.Find(others, node => node.Replaces == request.Replaces) is { } joining)
        {
            throw Unfinished(joining);
        }

        // While the old node stays, a node that was enrolled to replace it has joined for another request.
        if (!others.Any(node => node.Id == request.Replaces) && Array.Find(
            others, node => roster.Reserved.GetValueOrDefault(node.Id)?.Replaces == request.Replaces) is { } rival)
        {
            throw Refusal(
                $"cannot replace node {request.Replaces}, whose replacement is node {rival.Id}. If that one is lost "
                + $"too, run 'replication node replace {rival.Id} {request.Address.Authority}'.");
        }
    }

    /// <summary>Chooses the id of an empty node. It is safe to use only once the record holds the result.</summary>
    /// <param name="empty">The node.</param>
    /// <param name="met">The ids that the members have met. The record lacks those that left before it began.</param>
    public NodeReservation Reserve(Candidate empty, IEnumerable<NodeId> met)
    {
        if (Nodes.Where(node => node.Address == request.Address).MaxBy(node => node.NodeId) is { } owner
            && Find(request.Replaces)?.Address != request.Address)
        {
            throw Refusal(
                $"is empty, but that is the address of node {owner.NodeId}. If its data is lost for good, run "
                + $"'replication node replace {owner.NodeId} {request.Address.Authority}'.");
        }

        CheckRivals(NodeId.None);
        if (Nodes.Count >= Membership.MembersMax)
        {
            throw NodeErrors.Full();
        }

        HashSet<NodeId> used =
        [
            .. met, .. roster.Nodes.Keys, .. Nodes.Select(node => node.NodeId),
            .. roster.Groups.Values.SelectMany(group => group.Members.Ids()),
        ];
        NodeReservation wanted = new(empty.Identity.NodeId, empty.Identity.DirectoryId, request.Replaces);
        if (roster.Reserved.Values.FirstOrDefault(old => old == wanted with { Id = old.Id } && !used.Contains(old.Id))
            is { } unfinished)
        {
            return unfinished;
        }

        // A gap below an id that was chosen by hand may be a node that nobody remembers.
        int floor = used.Except(roster.Reserved.Keys).Select(id => id.Value).DefaultIfEmpty().Max();
        if (wanted.Id.Value > floor && !roster.Reserved.ContainsKey(wanted.Id))
        {
            return wanted;
        }

        // The other ids in a shared configuration are left for their own instances.
        HashSet<NodeId> taken = [.. roster.Reserved.Keys, .. empty.KnownIds];
        for (long next = floor + 1L; next <= int.MaxValue; next++)
        {
            if (!taken.Contains(new((int)next)))
            {
                return wanted with { Id = new((int)next) };
            }
        }

        throw Refusal($"cannot get an id above {floor}. Choose one, and run 'replication node add ID=ADDRESS'.");
    }

    /// <summary>Describes an empty node as a member. A replacement inherits what nothing else decides.</summary>
    public ClusterMember Describe(Candidate empty, NodeId id)
    {
        ClusterMember? model = Replaced ?? empty.Self;
        if (model is { IsWitness: true } && Find(request.Replaces) is null)
        {
            throw Refusal("would be an additional witness. Add a witness with 'replication members --add'.");
        }

        return new(id, request.Address, request.Priority ?? model?.Priority ?? 1)
        {
            Region = request.Region ?? (empty.Self is { Region.Length: > 0 } own ? own.Region : model?.Region ?? ""),
            IsWitness = model?.IsWitness == true,
        };
    }

    /// <summary>Accepts an initialized node only if it was enrolled, and has not joined for another request.</summary>
    public ClusterMember Resume(Candidate running)
    {
        NodeId id = running.Identity.NodeId;
        if (roster.Find(id) is { IsLost: true })
        {
            throw Refusal(
                $"has the data of node {id}, which a recovery gave up. Restart it with an empty data directory, and "
                + "repeat the command.");
        }

        if (roster.Reserved.GetValueOrDefault(id) is not { } reserved
            || reserved.Directory != running.Identity.DirectoryId
            || !Serves(reserved)
            || (Find(id) ?? running.Self) is not { } member)
        {
            throw Refusal(
                $"is not empty: its data directory belongs to node {id}. Check the address, or "
                + "start that node with an empty directory and without Join."
                + (Find(id) is null && !(roster.Reserved.ContainsKey(id) && roster.Find(id) is null)
                    ? $" To add it under its own id, run 'replication node add {id}={request.Address.Authority}'."
                    : ""));
        }

        ClusterMember asked = member with
        {
            Address = request.Address,
            Region = request.Region ?? member.Region,
            Priority = request.Priority ?? member.Priority,
        };
        return Find(id) is null || asked == member
            ? asked
            : throw Refusal(
                $"is already node {id}, at {member.Address.Authority} with priority {member.Priority} and region "
                + $"'{member.Region}'. To change that, use 'replication members'.");
    }

    public ClusterException Refusal(string problem) =>
        new(ClusterError.Refused, $"The node at {request.Address.Authority} {problem}");

    // A node whose request was refused or interrupted before it joined holds no data, and is free for any other.
    private bool Serves(NodeReservation given) => request.Replaces.IsNone || (given.Id != request.Replaces
        && (roster.Find(given.Id) is not { } known || given.Replaces == request.Replaces
            || known.Replaces == request.Replaces || Successor == given.Id));

    private ClusterException Unfinished(NodeRecord joining) => NodeErrors.Refusal(
        $"Node {joining.Id} has not finished replacing node {joining.Replaces}. If it is lost, run 'replication node "
        + $"remove {joining.Id}', and then 'replication node replace {joining.Replaces} {request.Address.Authority}'.");
}
