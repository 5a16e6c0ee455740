using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Revisions;

/// <summary>Decides each node's level, and checks the stores' formats. In a run that starts from old data, it kills all
/// nodes at once after a quarter of the faults, so that their logs differ, and starts them one by one with the gate.
/// </summary>
internal sealed class ClusterUpgrade : SimulationActor
{
    private const string Rule = "format-gate";
    private const int RestartKind = 1;
    private const long Millisecond = 1_000_000;
    private readonly SimulatedCluster _cluster;
    private bool _hasRestarted;
    private bool _hasNewestLevel;

    public ClusterUpgrade(SimulatedCluster cluster) => (Number, _cluster) = (6000, cluster);

    /// <summary>Gets whether a store that opens now has its format gate.</summary>
    public bool HasGate => _cluster.Config.Revisions == RevisionMode.On || _hasRestarted;

    /// <summary>Gets what a starting replica knows of the cluster's level. A third of the seeds never has the record,
    /// a third has it as soon as all nodes agree, and in the rest a node learns of it when it restarts.</summary>
    public NodeLevel LevelOf(SimulatedNode node)
    {
        SimulationConfig config = _cluster.Config;
        bool needsNewest = config.HasLinkMishaps || config.HasStandbyCluster || config.HasOutages || config.HasPurges;
        ulong mode = config.HasTightDisks || config.HasStampingClients || needsNewest ? 1 : config.Seed / 4 % 3;
        if (mode == 0 || (mode == 2 && node.Boots == 0) || !HasGate || _cluster.Nodes.Any(Holds))
        {
            return new();
        }

        // Some clusters stay at the previous release's level, so that links join different levels.
        ClusterLevel level = config.Seed / 12 % 4 == 3 && !needsNewest ? FormatLevels.Oldest : FormatLevels.Newest;
        _hasNewestLevel |= level == FormatLevels.Newest;
        return new() { Promised = level, Recorded = level };
    }

    public void Begin()
    {
        if (_cluster.Config.Revisions == RevisionMode.FromOldData)
        {
            _cluster.Schedule(this, _cluster.Config.SafetyMilliseconds * Millisecond / 4, RestartKind, 0);
        }
    }

    /// <summary>Checks an applied entry of the gate.</summary>
    public void GateApplied(StoreCommandKind kind)
    {
        if (kind == StoreCommandKind.UpgradeToGuarded && !_hasNewestLevel)
        {
            _cluster.Violate(Rule, "the store has the newest format, but the cluster lacks its level");
        }

        if (_hasRestarted)
        {
            _cluster.Probes.Reached(Probe.RevisionsAfterUpgrade);
        }
    }

    /// <summary>Checks any other command that a store with a gate applies.</summary>
    public void CommandApplied(GroupReplica replica, LogId entry)
    {
        if (replica.Subject.Duties!.AwaitsFormat && replica.Group is { Raft: { Role: RaftRole.Leader } raft }
            && raft.CurrentTerm == entry.Term)
        {
            _cluster.Violate(Rule, $"node {replica.Process.Node.Number} has accepted {entry} in an old format");
        }
    }

    /// <summary>After healing, waits until every store has the format of its leader's level.</summary>
    public void AwaitGate(long deadline)
    {
        if (HasGate
            && !_cluster.RunUntil(deadline, () => _cluster.Nodes.Any(node => node.IsLost) || _cluster.Groups.All(IsOn)))
        {
            _cluster.Violate(Rule, "a store does not have the format of its level");
        }

        static bool IsOn(SimulatedGroup group) => group.IsCatalog
            || (group.Leader?.Process!.Replicas[group.Index].Subject.Duties?.Gate is { } gate
                && gate.Format >= FormatLevels.GroupFormatOf(gate.Level.Recorded));
    }

    public override void Handle(in SimulationEvent due)
    {
        _hasRestarted = true;
        _cluster.Write("all nodes stop for the upgrade");
        foreach (SimulatedNode node in _cluster.Nodes.Where(node => node.IsAlive))
        {
            // Witnesses are the last nodes, and should not always start last.
            long place = (long)((_cluster.Config.Seed + (ulong)node.Number) % (ulong)_cluster.Config.Nodes);
            node.Kill();
            node.StartAt(_cluster.Now + ((200 + (place * place * 300)) * Millisecond));
        }
    }

    // On a quarter of the seeds, each node holds the upgrade until its first restart, so that the newest format comes
    // during the faults or never.
    private bool Holds(SimulatedNode node) =>
        _cluster.Config.Seed % 4 == 3 && node.Boots == 0
        && _cluster.Config is { HasEtcdClients: false, IsPlaced: false, HasTightDisks: false }
        && _cluster.Config is { HasStampingClients: false, HasLinkMishaps: false, HasStandbyCluster: false }
        && _cluster.Config is { HasOutages: false, HasPurges: false };
}
