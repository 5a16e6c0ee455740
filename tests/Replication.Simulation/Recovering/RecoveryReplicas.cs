using Replication.Cluster.Record;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Moving;
using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.StateMachines;
using Replication.Storage.Identity;
using Replication.Storage.Snapshots;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Recovering;

/// <summary>A running replica. That of the catalog has no values.</summary>
internal sealed record RecoveryReplica(ReplicaGroup Group, GroupRecord Record, List<long> Values);

/// <summary>The production groups, executor and write-ahead log of a <see cref="RecoveryProcess"/>.</summary>
internal sealed class RecoveryReplicas
{
    private static readonly ReplicationMetrics Metrics = new();

    private readonly RecoveryNode _node;
    private readonly SimulatedInbox _batches = new(() => { });
    private readonly SimulatedInbox _background = new(() => { });
    private readonly SortedDictionary<long, RecoveryReplica> _running = [];
    private readonly HashSet<GroupId> _freeing = [];
    private readonly WriteAheadLog _log;
    private readonly WalWriter _writer;
    private readonly GroupExecutor _executor;

    public RecoveryReplicas(RecoveryNode node, RecoveryProcess process, Action<GroupId> membersChanged)
    {
        _node = node;
        _log = WriteAheadLog.Open(
            new SegmentRecordLogFactory(), node.Disk, NodeProcess.Options(World.Config, DirectoryLayout.Log));
        _writer = new WalWriter(_log);
        TurnContext turn = new()
        {
            MembersChanged = (group, _) => membersChanged(group),
            Now = World.Now,
            Transport = process,
            Background = _background,
            Home = Home,
            Metrics = Metrics,
            Logger = process,
        };
        _executor = new GroupExecutor(turn, _batches, _log, node.Disk, reserveBytes: 0);
        IReadOnlyList<GroupRecord> records = GroupCatalog.Read(node.Disk);
        FreeCommand.FinishInterrupted(_log, node.Disk, records);
        foreach (GroupRecord record in records.Append(World.Catalog))
        {
            Records[record.Id.Value] = record;
            if (record.HasReplica)
            {
                Open(record, _log.Recovered.GetValueOrDefault(record.Id) ?? new());
            }
        }
    }

    public SimulatedInbox Home { get; } = new(() => { });

    public CatalogMachine Catalog { get; } = new();

    public SortedDictionary<long, GroupRecord> Records { get; } = [];

    public IReadOnlyCollection<RecoveryReplica> All => _running.Values;

    private RecoveryWorld World => _node.World;

    public RecoveryReplica? Find(GroupId group) => _running.GetValueOrDefault(group.Value);

    /// <param name="crashChance">How likely the power is lost before or after a flush.</param>
    public void Step(double crashChance)
    {
        _executor.RunTurn(World.Now, 1_700_000_000_000 + World.Milliseconds, Home.TakeAll());
        if (!_batches.IsEmpty)
        {
            _writer.Append(_batches.TakeAll());
            _node.MayCrash(crashChance);
            _writer.Flush();
            _node.MayCrash(crashChance);
        }

        BackgroundWorker.Run(_background.TakeAll());
    }

    public void Propose(GroupId group, Proposal proposal)
    {
        if (Find(group) is { } replica)
        {
            proposal.Group = replica.Group;
            Home.Post(proposal);
        }
    }

    public void Create(GroupRecord wanted)
    {
        GroupRecord? known = Records.GetValueOrDefault(wanted.Id.Value);
        if (!_freeing.Contains(wanted.Id)
            && (wanted.IsPlaced ? PlacedRecords.Place(known, wanted) : wanted) is { } record)
        {
            Save(record);
            if (Find(record.Id) is null)
            {
                Open(record, new());
            }
        }
    }

    public void Free(GroupId group, long generation, LogId removal)
    {
        if (Find(group) is { Group: var replica } && _freeing.Add(group))
        {
            Home.Post(new FreeCommand(replica, Records[group.Value], generation, removal, _node.Disk)
            {
                Save = Save,
                Close = () =>
                {
                    World.Write($"{_node.Id} frees {replica.Name}");
                    _running.Remove(group.Value);
                    replica.Dispose();
                },
                Ended = (_, _) => _freeing.Remove(group),
            });
        }
    }

    private void Save(GroupRecord record)
    {
        GroupCatalog.Write(_node.Disk, record);
        Records[record.Id.Value] = record;
    }

    private void Open(GroupRecord record, RecoveredGroup recovered)
    {
        SimulationConfig config = World.Config;
        SequenceMachine sequence = new((position, value) => World.Oracle.Applied(_node.Id, record, position, value));
        GroupOrigin origin = new()
        {
            Name = record.Name,
            Id = record.Id,
            Record = record,
            Machine = new SessionedStateMachine(new SnapshotFileCheckpoints(
                record.IsCatalog ? Catalog : sequence, _node.Disk, DirectoryLayout.StateOf(record.Id))),
            IsWitness = _node.IsWitness,
            Files = _node.Disk,
            Recovered = recovered,
            Config = new RaftConfig
            {
                NodeId = _node.Id,
                Founders = record.FoundersOn(_node.Id),
                Seed = World.Random.Next(),
                HeartbeatInterval = TimeSpan.FromMilliseconds(config.HeartbeatMilliseconds),
                ElectionTimeoutMin = TimeSpan.FromMilliseconds(config.ElectionTimeoutMinMilliseconds),
                ElectionTimeoutMax = TimeSpan.FromMilliseconds(config.ElectionTimeoutMaxMilliseconds),
                LeaseDuration = TimeSpan.FromMilliseconds(config.LeaseMilliseconds),
                AppendEntriesMax = config.AppendEntriesMax,
            },
        };
        origin.FinishInstallation(_log);
        GroupSettings settings = new()
        {
            BootId = _node.Crashes,
            CheckpointLogBytes = config.CheckpointLogBytes,
            TrailingEntries = config.TrailingEntries,
            MaxAbsentLogBytes = config.CheckpointLogBytes,
        };
        ReplicaGroup group = new(origin, settings, _executor.Turn, _log.Read);
        _executor.Add(group);
        _running[record.Id.Value] = new RecoveryReplica(group, record, sequence.Values);
    }
}
