using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Kv.Machine;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Revisions;

/// <summary>Restarts one node after the other with revisions enabled, in the second quarter of the faults, and
/// checks when the stores turn them on.</summary>
internal sealed class RollingUpgrade : SimulationActor
{
    private const string Rule = "revision-gate";
    private const int RestartKind = 1;
    private const long Millisecond = 1_000_000;
    private readonly SimulatedCluster _cluster;
    private readonly HashSet<int> _upgraded = [];
    private bool _hasRecord;

    public RollingUpgrade(SimulatedCluster cluster) => (Number, _cluster) = (6000, cluster);

    public bool HasEnabled(int node) => _cluster.Config.Revisions == RevisionMode.On || _upgraded.Contains(node);

    /// <summary>Tells whether a node holds the upgrade to format 4. On a quarter of the seeds, each node does so until
    /// its first restart, so that the upgrade happens during the faults or never. etcd mode and placement need
    /// it.</summary>
    public bool Holds(SimulatedNode node) =>
        _cluster.Config.Seed % 4 == 3 && node.Boots == 0
        && _cluster.Config is { HasEtcdClients: false, IsPlaced: false, HasTightDisks: false }
        && _cluster.Config is { HasStampingClients: false, HasLinkMishaps: false, HasStandbyCluster: false }
        && !_cluster.Config.HasOutages;

    /// <summary>Gets what a starting replica knows of the cluster's level. A third of the seeds never has the record,
    /// a third has it as soon as all nodes agree, and in the rest a node learns of it when it restarts.</summary>
    public NodeLevel LevelOf(SimulatedNode node)
    {
        SimulationConfig config = _cluster.Config;
        bool needsNewest = config.HasLinkMishaps || config.HasStandbyCluster || config.HasOutages;
        ulong mode = config.HasTightDisks || config.HasStampingClients || needsNewest ? 1 : config.Seed / 4 % 3;
        if (mode == 0 || (mode == 2 && node.Boots == 0)
            || _cluster.Nodes.Any(each => !HasEnabled(each.Number) || Holds(each)))
        {
            return new();
        }

        _hasRecord = true;

        // Some clusters stay at release 0.4 or 0.5, so that links join different levels.
        ClusterLevel older = config.Seed / 48 % 2 == 0 ? ClusterLevel.Record : ClusterLevel.Standby;
        ClusterLevel level = config.Seed / 12 % 4 == 3 && !needsNewest ? older : FormatLevels.Newest;
        return new() { Promised = level, Recorded = level };
    }

    public void Begin()
    {
        SimulationConfig config = _cluster.Config;
        long quarter = config.SafetyMilliseconds * Millisecond / 4;
        for (int i = 0; i < config.Nodes && config.Revisions == RevisionMode.Rolling; i++)
        {
            // Witnesses are the last nodes, and should not always be upgraded last.
            long place = (long)((config.Seed + (ulong)i) % (ulong)config.Nodes);
            _cluster.Schedule(this, quarter + (quarter * i / config.Nodes), RestartKind, place);
        }
    }

    /// <summary>Checks an applied entry that turns revisions on or upgrades the format.</summary>
    public void GateApplied(StoreCommandKind kind)
    {
        if (kind is >= StoreCommandKind.UpgradeToRecorded and <= StoreCommandKind.UpgradeToGuarded && !_hasRecord)
        {
            _cluster.Violate(Rule, "the store has format 5 or later, but the cluster has no record");
        }

        // A node that was removed for a while need not have agreed.
        if (!_cluster.ChangesMembers && _cluster.Nodes.FirstOrDefault(node => !HasEnabled(node.Number)) is { } old)
        {
            _cluster.Violate(Rule, $"revisions are on, but node {old.Number} has not enabled them");
        }

        if (kind != StoreCommandKind.Begin && !_cluster.ChangesMembers
            && _cluster.Nodes.FirstOrDefault(Holds) is { } holder)
        {
            _cluster.Violate(Rule, $"the store has format 4, but node {holder.Number} holds the upgrade");
        }

        if (_upgraded.Count > 0)
        {
            _cluster.Probes.Reached(Probe.RevisionsAfterUpgrade);
        }
    }

    /// <summary>After healing, waits until every store has revisions, if all its members can agree.</summary>
    public void AwaitGate(long deadline)
    {
        if (_cluster.Nodes.All(node => HasEnabled(node.Number))
            && !_cluster.RunUntil(deadline, () => _cluster.Nodes.Any(node => node.IsLost) || _cluster.Groups.All(IsOn)))
        {
            _cluster.Violate(Rule, "every node agrees to a newer format, but a store does not have it");
        }

        bool IsOn(SimulatedGroup group) => group.IsCatalog
            || (group.Leader?.Process!.Replicas[group.Index].Subject.Duties?.Gate is { } gate
                && gate.Format > GroupFormat.First && gate.Format >= FormatLevels.GroupFormatOf(gate.Level.Recorded)
                && (gate.Format >= GroupFormat.Upgraded || _cluster.Nodes.Any(Holds)));
    }

    public override void Handle(in SimulationEvent due)
    {
        SimulatedNode node = _cluster.Nodes[(int)due.Argument];
        _upgraded.Add(node.Number);
        _cluster.Write($"{node.Number} enables revisions");
        if (node.IsAlive)
        {
            node.Kill();
            node.StartAt(_cluster.Now + (200 * Millisecond));
        }
    }
}
