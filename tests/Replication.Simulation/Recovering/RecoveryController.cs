using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Simulation.Recovering;

/// <summary>Connects the production <see cref="PlacementAgent"/> to a <see cref="RecoveryProcess"/>.</summary>
internal sealed class RecoveryController(RecoveryProcess process, PlacementState saved, TimeSpan interval)
    : IPlacementNode
{
    public PlacementAgent Agent => field ??= new(
        this,
        new PlacementSettings(interval, DeadAfter: 15 * interval, BalanceAfter: 10 * interval)
        {
            IsAutomatic = process.World.Config.SelfHealing == SelfHealingMode.On,
        },
        process);

    public NodeId Id => process.Id;

    public ITransport Transport => process;

    public bool IsDiskFull => false;

    public int RefusedCopies => 0;

    public long? FreeBytes => 1L << 40;

    public int GroupCount => Hosted.All.Count;

    public PlacementState State => Hosted.Catalog.Placement.Version >= saved.Version ? Hosted.Catalog.Placement : saved;

    public GroupId CatalogId => process.World.Catalog.Id;

    public GroupStatus? CatalogStatus => StatusOf(CatalogId);

    public int ReplicaCount => Hosted.All.Count(replica => replica.Record.IsPlaced);

    public IEnumerable<GroupId> Groups => Hosted.All.Select(replica => replica.Group.Id);

    public IEnumerable<NodeId> Peers => Hosted.All.Select(replica => replica.Group.Raft.Membership)
        .Where(members => members.Find(Id) is not null).SelectMany(members => members.Ids()).Distinct();

    private RecoveryReplicas Hosted => process.Hosted;

    public FlushSummary ReadFlushes(Instant now) => default;

    public bool IsDormant(UnplacedGroup group) => false;

    public GroupStatus? StatusOf(GroupId group) => Hosted.Find(group)?.Group.Status;

    public ReplicaRecord RecordOf(GroupId group) =>
        Hosted.Records.GetValueOrDefault(group.Value) is { IsPlaced: true } record
            ? new(record.Generation, record.HasReplica)
            : default;

    public bool AllowsPlacement(string store, NodeId node) => true;

    public void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands) =>
        process.ProposeToCatalog(CatalogMachine.CommandOf(commands));

    public void Propose(GroupId group, Proposal proposal) => Hosted.Propose(group, proposal);

    public void TransferLeadership(GroupId group, NodeId target)
    {
        if (Hosted.Find(group) is { } replica)
        {
            Hosted.Home.Post(new TransferCommand(replica.Group, target));
        }
    }

    public void Found(PlacedGroup group) =>
        Create(group, listed => listed with { Generation = PlacedGroup.FirstGeneration });

    public void Adopt(PlacedGroup group) => throw new InvalidOperationException($"Nobody has placed '{group.Name}'.");

    public void Join(PlacedGroup group) => Create(
        group, listed =>
            listed with { Generation = group.Generation, Founders = null, AbsentAt = group.SettledAt.Index });

    public void Free(PlacedGroup group) => Hosted.Free(group.Id, group.Generation, group.SettledAt);

    private void Create(PlacedGroup group, Func<GroupRecord, GroupRecord> recordOf)
    {
        if (process.Known.Catalog.Find(group.Name) is { Group: var listed } && listed.Id == group.Id)
        {
            Hosted.Create(recordOf(listed));
        }
    }
}
