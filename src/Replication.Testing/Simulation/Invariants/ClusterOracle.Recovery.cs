using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Invariants;

/// <content>What a process finds on its disk, and what a snapshot puts there.</content>
internal sealed partial class ClusterOracle
{
    /// <summary>A process started from its disk.</summary>
    public void Recovered(SimulatedNode node, GroupReplica replica)
    {
        if (_cluster.StartsWithData)
        {
            return;
        }

        NodeView view = _nodes[node.Number];
        ShadowLog log = view.Log;
        bool hadMoreVotes = log.HardState != log.DurableHardState;
        RaftStatus status = replica.Group.Raft;
        HardState found = replica.Recovered.HardState;
        if (log.WasFreed)
        {
            // The write-ahead log need not have the term and vote of a freed replica.
            found = CheckKept(node.Number, status);
            log.SetHardState(found);
        }

        view.IsFreeing = false;
        if (log.Recover(replica.Recovered, found) is { } wrong)
        {
            Violate("recovery", $"node {node.Number}: {wrong}");
        }

        if (new HardState(status.CurrentTerm, status.VotedFor) != found)
        {
            Violate("recovery", $"node {node.Number} starts in term {status.CurrentTerm} with its vote for "
                + $"{status.VotedFor}, but {replica.Recovered.HardState} was recovered");
        }

        CheckRecovered(node, replica);
        if (replica.InstalledAtStart is { } installed)
        {
            Installed(node.Number, view, installed);
            log.Flushing();
            log.Flushed();
        }

        view.Started(replica.CheckpointId.Index.Value, status);
        if (hadMoreVotes)
        {
            _cluster.Probes.Reached(Probe.VoteLostWithPower);
        }

        if (replica.CheckpointId.Index > LogIndex.Zero)
        {
            _cluster.Probes.Reached(Probe.CheckpointRestored);
            if (log.Last > replica.CheckpointId.Index.Value)
            {
                _cluster.Probes.Reached(Probe.ReplayAfterCheckpoint);
            }
        }

        if (replica.Recovered.Base.Index > LogIndex.Zero)
        {
            _cluster.Probes.Reached(Probe.RestoredWithoutPrefix);
        }

        if (view.HasTruncated)
        {
            view.HasTruncated = false;
            _cluster.Probes.Reached(Probe.RestartAfterTruncation);
        }

        _applied.Restarted(node.Number, replica.CheckpointId);
    }

    /// <summary>A process started from a disk that has forgotten what it had confirmed: what it finds must still be
    /// something that was there once.</summary>
    /// <param name="node">The node, which takes no part any more.</param>
    /// <param name="replica">What it found.</param>
    public void RecoveredLess(SimulatedNode node, GroupReplica replica)
    {
        if (!_nodes[node.Number].Log.HadOnce(replica.Recovered))
        {
            Violate("recovery", $"node {node.Number}: entries {replica.Recovered.Base.Index.Next()} on were recovered, "
                + $"{replica.Recovered.Entries.Count} of them, which its log never held");
        }
    }

    /// <summary>A damaged replica has returned to its checkpoint, and applies its log again.</summary>
    public void Reloaded(int node, LogId checkpoint)
    {
        _nodes[node].Applied = checkpoint.Index.Value;
        _applied.Restarted(node, checkpoint);
    }

    /// <summary>Tells whether an entry, or the empty log, is known to be committed.</summary>
    public bool IsCommitted(LogId id) =>
        id == LogId.Zero || (id.Index.Value <= _committed.Count && _committed[id.Index.Value].Term == id.Term.Value);

    /// <summary>A node has stopped its replica of a placed group, and will delete the data.</summary>
    public void Freeing(int node)
    {
        _cluster.Write($"{node} frees its replica{_cluster.Suffix(_group)}");
        _cluster.Probes.Reached(Probe.ReplicaFreed);
        _nodes[node].IsFreeing = true;
        if (Members.Committed.Find(new NodeId(node)) is not null)
        {
            Violate("freed-member", $"node {node} frees its data, but the committed members are {Members.Committed}");
        }
    }

    /// <summary>A process started without a replica of a placed group.</summary>
    public void StartedWithout(int node)
    {
        NodeView view = _nodes[node];
        if (view.IsFreeing)
        {
            view.Log.Free();
        }

        if (view.Log.Recover(new(), view.Log.DurableHardState) is not null)
        {
            Violate("recovery", $"node {node} starts without a replica that it has not freed");
        }
    }

    /// <summary>A running process has started an empty replica of a placed group.</summary>
    public void Joined(int node, GroupReplica replica)
    {
        NodeView view = _nodes[node];
        _cluster.Write($"{node} starts a replica in term {replica.Group.Raft.CurrentTerm}{_cluster.Suffix(_group)}");
        if (view.IsFreeing)
        {
            _cluster.Probes.Reached(Probe.ReplicaReturned);
        }

        if (view.Log.DurableLast > 0 || replica.CheckpointId != LogId.Zero)
        {
            Violate("freed-data", $"node {node} starts a replica while its disk has data of an earlier one");
        }

        view.IsFreeing = false;
        view.Log.Keep(CheckKept(node, replica.Group.Raft));
        view.Started(checkpoint: 0, replica.Group.Raft);
        _applied.Restarted(node, LogId.Zero);
    }

    private HardState CheckKept(int node, in RaftStatus status)
    {
        HardState kept = new(status.CurrentTerm, status.VotedFor);
        HardState durable = _nodes[node].Log.DurableHardState;
        if (kept.CurrentTerm < durable.CurrentTerm
            || (kept.CurrentTerm == durable.CurrentTerm && !durable.VotedFor.IsNone && kept != durable))
        {
            Violate("freed-vote", $"node {node} has {kept} after its return, but {durable} was durable");
        }

        return kept;
    }

    // A snapshot holds what is committed, and nothing else.
    private void Installed(int node, NodeView view, LogId id)
    {
        if (view.IsFreeing && id == LogId.Zero)
        {
            view.Log.Free();
            return;
        }

        _cluster.Probes.Reached(Probe.SnapshotInstalled);
        if (id == LogId.Zero || !IsCommitted(id))
        {
            Violate("snapshot-committed", $"node {node} installs a snapshot up to {id}, which is not committed");
            return;
        }

        view.Log.Install(id.Index.Value);
    }

    // A process that goes on after a failed call of its disk must not take what the page cache holds for durable.
    private void CheckRecovered(SimulatedNode node, GroupReplica replica)
    {
        if (node.Disk.FailedCalls > 0 && !node.Disk.IsLying && replica.Recovered.Entries.Count > 0
            && !NodeProcess.Holds(
                _cluster.Encryption.Unlock(node.Disk.DurableImage()), _cluster.Config, _group.Id,
                replica.Recovered.Entries[^1].Id))
        {
            Violate("recovered-durable", $"node {node.Number} recovered entry {replica.Recovered.Entries[^1].Id}, "
                + "which a power loss at this moment would take from it");
        }
    }
}
