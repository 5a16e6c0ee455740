using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>A node of a cluster, with its address.</summary>
/// <param name="NodeId">The node.</param>
/// <param name="Address">
/// Where it is reached, for example <c>https://node1.example:5001</c>; may be overridden per node by configuration.
/// </param>
/// <param name="Priority">Nodes with a higher priority are preferred as leaders. One with 0 leads only if no other
/// can.</param>
public sealed record ClusterMember(NodeId NodeId, Uri Address, int Priority = 1)
{
    /// <summary>Gets the region that it is in, for <see cref="CopyRule"/> and
    /// <see cref="RegionPriorities"/>.</summary>
    /// <value>Empty by default. At most 128 characters.</value>
    public string Region { get; init; } = string.Empty;

    /// <summary>Gets whether it is a witness in all its groups: it votes, but holds no data and never leads.</summary>
    /// <value>False by default. It cannot change later.</value>
    public bool IsWitness { get; init; }

    /// <summary>How long an address may be: it must fit into the first message between nodes.</summary>
    internal const int AddressCharsMax = 2048;

    /// <summary>Gets every node that belongs to one of several groups, also those that a change under way leads
    /// away from.</summary>
    /// <param name="groups">The membership of each group.</param>
    /// <returns>Each node once, in order of node id; its address is that of the first group that gives one.</returns>
    internal static IReadOnlyList<ClusterMember> Of(IEnumerable<Membership> groups)
    {
        SortedDictionary<NodeId, ClusterMember> members = [];
        foreach (RaftMember member in groups.SelectMany(group => group.Members.Concat(group.Outgoing)))
        {
            if (!members.TryGetValue(member.Id, out ClusterMember? known) || !known.Address.IsAbsoluteUri)
            {
                members[member.Id] = Of(member);
            }
        }

        return [.. members.Values];
    }

    /// <summary>Gets a member of a group as a node with its address; one that is no address is kept as a relative
    /// one, which no transport dials.</summary>
    internal static ClusterMember Of(in RaftMember member) =>
        new(member.Id, new Uri(member.Address, UriKind.RelativeOrAbsolute), member.Priority)
        {
            Region = member.Region, IsWitness = !member.HoldsData,
        };

    /// <summary>Gets the node as a member of a group.</summary>
    internal RaftMember InGroup(MemberRole role = MemberRole.Voter) => new(
        NodeId, Priority, IsWitness ? MemberRole.Witness : role,
        Address.IsAbsoluteUri ? Address.AbsoluteUri : Address.OriginalString, Region);
}
