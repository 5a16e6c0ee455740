using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Cluster.Record;
using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Placing;
using Replication.Transport;

namespace Replication.Testing.Simulation.Declaring;

/// <summary>Steps the production <see cref="RecordAgent"/> in a simulated process, and opens the declared groups as a
/// host does. The catalog's group exists from the start.</summary>
internal sealed class SimulatedRecorder : IRecordNode
{
    private const long StepNanoseconds = 50_000_000;
    private const double CrashChance = 0.15;

    private readonly NodeProcess _process;
    private readonly IFileSystem _files;
    private readonly NodeLevel _level = new();
    private readonly RecordAgent _agent;
    private readonly SortedDictionary<int, GroupRecord> _records = [];
    private readonly HashSet<GroupId> _writing = [];
    private long _proposeAt;

    public SimulatedRecorder(NodeProcess process, IFileSystem files)
    {
        (_process, _files) = (process, files);
        CatalogVote vote = CatalogVote.Read(files, Incarnation);
        _level.Promised = vote.Level;
        IReadOnlyList<GroupRecord> saved = GroupCatalog.Read(files);
        foreach (SimulatedGroup group in Cluster.Placement!.Roster.Groups)
        {
            GroupRecord? record = saved.FirstOrDefault(each => each.Id == group.Id);
            if (Cluster.Deployments!.Declares(Id.Value, group))
            {
                record ??= Declare(new GroupRecord(group.Id, group.Name, GroupKind.KeyValueStore));
            }

            if (record is not null)
            {
                process.Open(group, process.Log.Recovered.GetValueOrDefault(group.Id), _records[group.Index] = record);
            }
        }

        bool isWilling = !Cluster.Deployments!.Holds(process.Node);
        ClusterLevel allowed = isWilling ? FormatLevels.Newest : ClusterLevel.None;
        _agent = new RecordAgent(this, _level, new(allowed, isWilling, TimeSpan.FromSeconds(2)));
        SimulatedCallback.After(process, StepNanoseconds, Step);
    }

    public NodeId Id => new(_process.Node.Number);

    public ITransport Transport => _process;

    public int Incarnation => IdentityContent.FirstIncarnation;

    public Membership Founders => Cluster.Groups[^1].Founders is var all && all.Find(Id) is not null
        ? all
        : Membership.None;

    public CatalogState Catalog => Controller.Catalog!.Catalog.State;

    public GroupStatus? CatalogStatus => Controller.CatalogStatus;

    public int GroupsVersion => _records.Count;

    private SimulatedCluster Cluster => _process.Node.Cluster;

    private SimulatedController Controller => _process.Controller!;

    public void Received(NodeId from, CatalogMessage message) =>
        _agent.Received(from, (RecordReport)CatalogCodec.ReadPacket(message.Packet));

    // As on a host, a group stays declared after a rollback. The profile has no per-node groups.
    public IReadOnlyList<HeldGroup> ListGroups() =>
    [
        .. from each in _records
           let replica = _process.Replicas[each.Key].Group
           select new HeldGroup(each.Value, IsDeclared: true, replica.Status, replica.IsIsolated),
    ];

    public NodeId[] ListNodes() => [.. Controller.Peers.Distinct().Order()];

    public bool Allows(string store, NodeId node) => Controller.AllowsPlacement(store, node);

    public void Promise(ClusterLevel level, bool isFounding) => Write(
        default,
        () => (CatalogVote.None with { Level = level }).Write(_files, Incarnation),
        () => _level.Promised = level);

    public void FoundCatalog() => throw new NotSupportedException("Every node has the catalog.");

    public void Propose(IReadOnlyList<CatalogChange> changes)
    {
        if (Cluster.Now >= _proposeAt)
        {
            _proposeAt = Cluster.Now + (4 * StepNanoseconds);
            Controller.Catalog!.Propose(CatalogCodec.WriteChanges(changes));
            Controller.Replicas.MayCrash(CrashChance);
        }
    }

    public void Found(GroupRecord record, Membership founders) => Save(record, group =>
        _process.Home.Post(new FoundCommand(_process.Replicas[group.Index].Group, founders, record.IsSeeded)));

    public void Discard(GroupRecord record) =>
        Cluster.Violate("one-history", $"node {Id} discards {record.Name}, which nobody has deleted");

    private GroupRecord Declare(GroupRecord declared)
    {
        GroupRecord record = Declarations.RecordOf(declared, _level.Promised, Catalog, Incarnation)!;
        GroupCatalog.Write(_files, record);
        return record;
    }

    private void Step()
    {
        try
        {
            _agent.Step(_process.Node.Clock.Now(Cluster.Now));
            foreach (GroupRecord listed in CatalogPlan.Of(Catalog, _records.Values, _ => false, Incarnation).Create)
            {
                Save(listed, group =>
                {
                    group.Oracle.Joined(Id.Value, _process.Open(group, recovered: null, listed));

                    // Opening has waited for its syncs.
                    _process.Node.Disk.Settle(_process.Node.Disk.Position);
                });
            }
        }
        catch (Exception error)
        {
            Cluster.Violate("unexpected-error", $"the record agent on node {Id}: {error}", error);
        }

        SimulatedCallback.After(_process, StepNanoseconds, Step);
    }

    private void Save(GroupRecord record, Action<SimulatedGroup> saved) =>
        Write(record.Id, () => GroupCatalog.Write(_files, record), () =>
        {
            SimulatedGroup group = Cluster.Group(record.Id);
            _records[group.Index] = record;
            saved(group);
        });

    private void Write(GroupId subject, Action write, Action written)
    {
        if (!Controller.IsDiskFull && _writing.Add(subject))
        {
            _process.Background.Post(new FileWrite(this, subject, write, written));
        }
    }

    private sealed class FileWrite(SimulatedRecorder owner, GroupId subject, Action write, Action written)
        : BackgroundItem(owner._process.Home)
    {
        protected override string Name => "Writing a record";

        protected override void Work()
        {
            write();
            owner.Controller.Replicas.MayCrash(CrashChance);
        }

        protected override void Completed(GroupExecutor executor)
        {
            owner._writing.Remove(subject);
            written();
        }
    }
}
