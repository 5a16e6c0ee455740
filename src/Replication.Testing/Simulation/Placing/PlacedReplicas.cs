using Replication.Cluster.Placement;
using Replication.Groups.Moving;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Placing;

/// <summary>Adds and frees the placed replicas of a process with the production steps, as
/// <see cref="GroupChanges"/> does on a host's threads.</summary>
internal sealed class PlacedReplicas
{
    private const long Millisecond = 1_000_000;
    private readonly NodeProcess _process;
    private readonly IFileSystem _files;
    private readonly RandomStream _random;
    private readonly Dictionary<GroupId, GroupRecord> _records;
    private readonly HashSet<GroupId> _changing = [];

    /// <summary>Finishes what a crash interrupted, and recovers the replicas that the disk records.</summary>
    public PlacedReplicas(NodeProcess process, IFileSystem files)
    {
        (_process, _files) = (process, files);
        _random = new(Cluster.Config.Seed, RandomPurpose.Placement, ((Node.Boots + 1L) << 32) + Node.Number);
        IReadOnlyList<GroupRecord> records =
            [.. GroupCatalog.Read(files).Where(record => record.IsPlaced || Cluster.Deployments is null)];
        FreeCommand.FinishInterrupted(process.Log, files, records);
        _records = records.ToDictionary(record => record.Id);
        foreach (GroupRecord record in records.Where(record => record.HasReplica))
        {
            process.Open(Cluster.Group(record.Id), process.Log.Recovered.GetValueOrDefault(record.Id), record);
        }

        if (Cluster.Config.StartsUnplaced && !_records.ContainsKey(Cluster.Groups[0].Id))
        {
            process.Open(Cluster.Groups[0], process.Log.Recovered.GetValueOrDefault(Cluster.Groups[0].Id));
        }
    }

    /// <summary>Occurs when a record has changed.</summary>
    public event Action? Changed;

    public int Count => _records.Values.Count(record => record.HasReplica);

    private SimulatedNode Node => _process.Node;

    private SimulatedCluster Cluster => Node.Cluster;

    public GroupRecord? RecordOf(GroupId group) => _records.GetValueOrDefault(group);

    public void Place(GroupRecord wanted) => Begin(wanted.Id, () =>
    {
        if (PlacedRecords.Place(RecordOf(wanted.Id), wanted) is not { } record || _process.Executor.Turn.IsDiskFull)
        {
            End(wanted.Id, null);
            return;
        }

        _process.Background.Post(new Arrival(this, record));
    });

    public void Adopt(GroupId id) => Begin(id, () =>
    {
        SimulatedGroup group = Cluster.Group(id);
        GroupRecord known = new(id, group.Name, GroupKind.KeyValueStore) { Founders = group.Founders };
        _process.Background.Post(new Arrival(this, PlacedRecords.Adopt(known, PlacedGroup.FirstGeneration)));
    });

    public void Free(PlacedGroup placed) => Begin(placed.Id, () =>
    {
        if (_process.Replicas.Find(Cluster.Group(placed.Id).Index) is not { Group: var group })
        {
            End(placed.Id, null);
            return;
        }

        GroupRecord? saved = null;
        _process.Home.Post(new FreeCommand(group, _records[placed.Id], placed.Generation, placed.SettledAt, _files)
        {
            Save = record => Save(saved = record),
            Close = group.Dispose,
            Ended = (isFreed, _) => End(placed.Id, isFreed ? saved : null),
        });
    });

    /// <summary>Takes out the replicas that the turn has stopped.</summary>
    public void TurnEnded()
    {
        foreach (GroupReplica replica in _process.Replicas)
        {
            if (replica.Group.Slot.Removal is not null)
            {
                _process.Replicas.Remove(replica);
                replica.Of.Oracle.Freeing(Node.Number);
            }
        }
    }

    // Some changes start late, so that the placement that asked for them is out of date.
    private void Begin(GroupId group, Action change)
    {
        if (_changing.Add(group))
        {
            bool isLate = !Cluster.Workload.IsStopped && _random.Chance(0.15);
            SimulatedCallback.After(_process, isLate ? _random.LogBetween(10, 3_000) * Millisecond : 0, change);
        }
    }

    private void End(GroupId group, GroupRecord? record)
    {
        _changing.Remove(group);
        if (record is not null)
        {
            _records[group] = record;
            Changed?.Invoke();
        }
    }

    private void Save(GroupRecord record)
    {
        GroupCatalog.Write(_files, record);
        MayCrash(0.1);
    }

    /// <summary>May end the process soon. A planned fault would seldom hit the few flushes that a step takes.</summary>
    public void MayCrash(double chance)
    {
        if (Cluster.Config.Faults.HasFlag(FaultClasses.PowerLosses) && _random.Chance(chance))
        {
            SimulatedCallback.After(_process, _random.Below(10_000 * Cluster.Config.FlushMicroseconds), Crash);
        }
    }

    private void Crash()
    {
        if (Cluster.Workload.IsStopped)
        {
            return;
        }

        if (_changing.Count > 0)
        {
            Cluster.Probes.Reached(Probe.CrashWithinReplicaChange);
        }

        Action end = _random.Chance(0.7) ? Node.LosePower : Node.Kill;
        end();
        Node.StartAt(Cluster.Now + (_random.LogBetween(10, 1_000) * Millisecond));
    }

    private void Arrived(GroupRecord record)
    {
        SimulatedGroup group = Cluster.Group(record.Id);
        if (_process.Replicas.Find(group.Index) is null)
        {
            group.Oracle.Joined(Node.Number, _process.Open(group, recovered: null, record));

            // Opening has waited for its syncs.
            Node.Disk.Settle(Node.Disk.Position);
        }
        else if (_process.Replicas[group.Index].Group is { Presence: null } unplaced)
        {
            _process.Home.Post(new AdoptCommand(unplaced, record, () => End(record.Id, record)));
            return;
        }

        End(record.Id, record);
    }

    private sealed class Arrival(PlacedReplicas owner, GroupRecord record) : BackgroundItem(owner._process.Home)
    {
        protected override string Name => $"Placing group {record.Name}";

        protected override void Work() => owner.Save(record);

        protected override void Completed(GroupExecutor executor) => owner.Arrived(record);
    }
}
