using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Placement.Stepped;

/// <summary>A node of a <see cref="ModelCluster"/>. It does what its agent says, without a host's own checks.</summary>
internal sealed class ModelNode(ModelCluster cluster, NodeId id) : IPlacementNode, ITransport
{
    private readonly Dictionary<GroupId, ReplicaRecord> _records = [];
    private PlacementAgent? _agent;

    public PlacementAgent Agent => _agent ??= new PlacementAgent(this, cluster.Settings, cluster, cluster.Metrics);

    public NodeId Id => id;

    public ITransport Transport => this;

    public bool IsUp { get; set; } = true;

    public Instant UpAt { get; set; }

    /// <summary>Gets or sets whether it gets neither the catalog's log nor messages.</summary>
    public bool IsDeaf { get; set; }

    public bool IsDiskFull { get; set; }

    public int RefusedCopies { get; set; }

    public long? FreeBytes { get; set; }

    public int GroupCount => ReplicaCount;

    public bool IsForbidden { get; set; }

    public PlacementState State { get; set; } = PlacementState.Empty;

    public GroupStatus? CatalogStatus { get; set; }

    public int ReplicaCount => _records.Values.Count(record => record.IsHeld);

    /// <summary>Gets or sets how often the agent has looked at a group.</summary>
    public int Reads { get; set; }

    /// <summary>Gets the unplaced groups whose code it lacks.</summary>
    public HashSet<GroupId> Dormant { get; } = [];

    public GroupId CatalogId => default;

    public TimeSpan FlushLatency { get; set; }

    // Otherwise only a cluster with the record models the groups' own self-healing.
    public IEnumerable<GroupId> Groups => cluster.HealsLeaders ? cluster.Groups.Select(group => group.Id).Where(Holds)
        : State.HasRecord ? State.Roster.Groups.Values.Select(group => group.Id).Append(CatalogId)
        : [];

    public IEnumerable<NodeId> Peers => State.Roster.Groups.Values.SelectMany(group => group.Members.Ids());

    public FlushSummary ReadFlushes(Instant now) => new(5, 5, FlushLatency, FlushLatency, TimeSpan.Zero);

    public bool IsDormant(UnplacedGroup group) => Dormant.Contains(group.Id);

    /// <summary>Starts a new process, which has yet to replay the catalog.</summary>
    public void Restart()
    {
        (_agent, State, IsUp) = (null, PlacementState.Empty, true);
        foreach (ModelGroup group in cluster.Groups.Append(cluster.Catalog))
        {
            group.Deposed.Remove(id);
            if (group.Leader == id)
            {
                group.Elect(id);
            }
        }
    }

    public GroupStatus? StatusOf(GroupId group) =>
        RecordOf(group).IsHeld || Holds(group) ? cluster[group].StatusOn(id) : null;

    public ReplicaRecord RecordOf(GroupId group)
    {
        Reads++;
        return _records.GetValueOrDefault(group);
    }

    public bool AllowsPlacement(string store, NodeId node) => !cluster[node.Value].IsForbidden;

    public void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands) =>
        cluster.Commands.AddRange(PlacementCodec.ReadCommands(PlacementCodec.WriteCommands(commands)));

    public void Propose(GroupId group, Proposal proposal) => cluster[group].Proposals.Enqueue(proposal);

    public void TransferLeadership(GroupId group, NodeId target)
    {
        if (cluster[group].Leader == id && cluster[group].Members.IsVoter(target) && cluster[target.Value].IsUp)
        {
            cluster[group].Elect(target);
        }
    }

    public void Found(PlacedGroup group) => _records[group.Id] = new(PlacedGroup.FirstGeneration, IsHeld: true);

    public void Adopt(PlacedGroup group) => Found(group);

    public void Join(PlacedGroup group) => _records[group.Id] = new(group.Generation, IsHeld: true);

    public void Free(PlacedGroup group)
    {
        Assert.True(cluster[group.Id].Members.Find(id) is null, $"Node {id} freed {group.Name} as a member.");
        _records[group.Id] = new(group.Generation, IsHeld: false);
    }

    public bool Holds(GroupId group) => _records.GetValueOrDefault(group).IsHeld || group == CatalogId
        || (cluster.State.Roster.Find(group) is not null && !Dormant.Contains(group));

    public void Delete(GroupId group) => _records.Remove(group);

    public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

    public void Send(NodeId receiver, PeerMessage message)
    {
        if (message is PlacementMessage placement)
        {
            cluster.Send(id, receiver, placement);
        }
        else if (cluster.HealsLeaders && cluster[receiver.Value].IsUp)
        {
            cluster[receiver.Value].Agent.Heard(id, message as HealthReport);
        }
    }

    public void SetMembers(IReadOnlyList<ClusterMember> members) => throw new NotSupportedException();

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) => default;

    public ValueTask DisposeAsync() => default;
}
