using Replication.Backup.Format;
using Replication.Cluster.Placement.Planning;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Backup.Restoring;

/// <summary>The first members of each restored group: one node for a placed group, and all for the others. Pure.
/// </summary>
internal sealed class RestoreLayout
{
    private const int MinVoters = 3;
    private readonly Dictionary<string, Membership> _placed = new(StringComparer.Ordinal);

    public RestoreLayout(
        IEnumerable<ClusterMember> nodes, IEnumerable<GroupState> groups, Func<string, ClusterMember, bool>? allows)
    {
        Nodes = [.. nodes.OrderBy(node => node.NodeId)];
        if (Array.Find(Nodes, node => node.IsWitness) is { } witness)
        {
            throw Invalid($"Member {witness.NodeId} is a witness. Restore without it, and add it afterwards.");
        }

        Members = ChooseRoles(Nodes);
        Place(groups, allows ?? ((_, _) => true));
    }

    public ClusterMember[] Nodes { get; }

    /// <summary>Gets the members of the catalog and of the unplaced groups.</summary>
    public Membership Members { get; }

    public Membership MembersOf(GroupState group) => _placed.GetValueOrDefault(group.Name, Members);

    private static BackupException Invalid(string message) => new(BackupError.Invalid, message);

    // Both of two members vote: a sole voter that is restored again would serve without a peer to refuse it.
    private static Membership ChooseRoles(ClusterMember[] nodes)
    {
        ClusterMember[] ranked = [.. nodes.OrderByDescending(node => node.Priority)];

        // The regions take turns, and priority 0 comes last.
        HashSet<ClusterMember> first =
        [
            .. ranked.GroupBy(node => node.Region).SelectMany(region => region.Index())
                .OrderBy(each => (each.Item.Priority == 0, each.Index)).Take(MinVoters).Select(each => each.Item),
        ];
        VoterChoice choice = new([.. ranked.Select(node => node.NodeId)], CopyRule.Majority);
        return new(choice.Grow(
            [.. nodes.Select(node => node.InGroup(first.Contains(node) ? MemberRole.Voter : MemberRole.Learner))]));
    }

    private void Place(IEnumerable<GroupState> groups, Func<string, ClusterMember, bool> allows)
    {
        Dictionary<NodeId, ClusterMember> byId = Nodes.ToDictionary(node => node.NodeId);
        List<PlannerGroup> placed = [];
        PlannerInput input = new(
            [.. Nodes.Select(node => new PlannerNode(node.NodeId, node.Region))], placed,
            (store, node) => allows(store, byId[node]));

        // Stores with few allowed nodes go first, so that the others can even out the shares.
        foreach (IGrouping<string, GroupState> store in groups.GroupBy(group => group.Store)
            .OrderBy(store => Nodes.Count(node => allows(store.Key, node))))
        {
            if (store.First().Layout is not null)
            {
                IReadOnlyList<NodeId[]> chosen = PlacementPlanner.Place(input, store.Key, store.Count(), replicas: 1)
                    ?? throw Invalid(
                        $"The residency rules allow '{store.Key}' on none of the members. Name a member with an "
                        + "allowed region, or leave the group out.");
                foreach ((GroupState group, NodeId[] only) in store.Zip(chosen))
                {
                    placed.Add(new(GroupId.FromName(group.Name), store.Key, only));
                    _placed[group.Name] = new([byId[only[0]].InGroup()]);
                }
            }
            else if (Array.Find(Nodes, node => !allows(store.Key, node)) is { } barred)
            {
                throw Invalid(
                    $"Every member gets the unplaced group '{store.Key}', but the residency rules do not allow it on "
                    + $"node {barred.NodeId} (region '{barred.Region}'). Correct its region, or leave either out.");
            }
        }
    }
}
