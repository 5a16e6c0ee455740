using System.Globalization;
using Replication.Primitives;
using Replication.Raft;
using Replication.Testing.Simulation.Invariants;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation;

/// <summary>A group: its names, and what watches over it.</summary>
internal sealed class SimulatedGroup
{
    /// <summary>The store whose partitions the placed groups are.</summary>
    public const string PlacedStore = "orders";

    /// <summary>The name by which callers know each of the <see cref="SimulationConfig.ScratchGroups"/>.</summary>
    public const string ScratchStore = "scratch";

    private const int MaxCatalogVoters = 5;
    private readonly SimulatedCluster _cluster;

    /// <summary>Makes a group.</summary>
    /// <param name="cluster">The cluster that it is in.</param>
    /// <param name="index">Its place among the groups of the cluster.</param>
    public SimulatedGroup(SimulatedCluster cluster, int index)
    {
        _cluster = cluster;
        Index = index;
        IsCatalog = index == cluster.Config.Groups;
        Founders = cluster.Config.ChangesNodes ? new Membership(cluster.Founders.Members.Take(3))
            : !IsCatalog && !cluster.Config.StartsUnplaced ? cluster.Founders : new(cluster.Founders.Members.Select(
                (member, at) => at < MaxCatalogVoters ? member : member with { Role = MemberRole.Learner }));
        Name = IsCatalog ? "catalog"
            : cluster.Config.StartsUnplaced ? PlacedStore
            : IsPlaced ? new PartitionName(PlacedStore, index, cluster.Config.Partitions).ToString()
            : index == 0 ? "simulated"
            : string.Create(CultureInfo.InvariantCulture, $"simulated-{index + 1}");
        Id = GroupId.FromName(Name);

        // An encrypted file is bound to its folder's name, which must equal that of the snapshot folder.
        Directory = cluster.Config.HasEncryption || IsPlaced ? $"groups/{Id}" : $"groups/{Name}";
        Oracle = new ClusterOracle(cluster, this);
        Scenarios = new ScenarioProbes(cluster, this);
    }

    public int Index { get; }

    public bool IsCatalog { get; }

    public bool IsScratch => !IsCatalog && Index >= _cluster.Config.Groups - _cluster.Config.ScratchGroups;

    /// <summary>Gets whether only some nodes host it.</summary>
    public bool IsPlaced => Index < _cluster.Config.Partitions;

    /// <summary>Gets whether every node has a replica from its first start.</summary>
    public bool IsEverywhere => IsCatalog || (!IsPlaced && _cluster.Deployments is null);

    /// <summary>Gets the first members of a group that is not placed.</summary>
    public Membership Founders { get; }

    public string Name { get; }

    public GroupId Id { get; }

    /// <summary>Gets where each node keeps the state of its replica.</summary>
    public string Directory { get; }

    public ClusterOracle Oracle { get; }

    public ScenarioProbes Scenarios { get; }

    /// <summary>Gets the node that leads the group in the highest term; null if none does.</summary>
    public SimulatedNode? Leader
    {
        get
        {
            SimulatedNode? leader = null;
            Term term = default;
            foreach (SimulatedNode node in _cluster.Nodes)
            {
                if (node.Leads(this) && (leader is null || node.RaftOf(this).CurrentTerm > term))
                {
                    leader = node;
                    term = node.RaftOf(this).CurrentTerm;
                }
            }

            return leader;
        }
    }
}
