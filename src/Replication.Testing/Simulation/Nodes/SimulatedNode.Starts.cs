using Replication.Raft;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Nodes;

/// <content>The start of a process, and what is checked of what it recovers.</content>
internal sealed partial class SimulatedNode
{
    private void Start()
    {
        Clock.Restart(Now);
        ResetLoops();
        NodeProcess process;
        try
        {
            process = new NodeProcess(this, Cluster.Config, Cluster.Encryption.Open(this));
        }
        catch (Exception error)
        {
            Cluster.Write($"{Number} does not start: {error.Message}");
            Cluster.Injector.StartRefused(this, error);
            return;
        }

        // The opening has waited for its syncs.
        Disk.Settle(Disk.Position);
        if (Disk.HasForgotten)
        {
            // It may have lost what it acknowledged: no algorithm stands on that, so it can't take part any more.
            process.IsGone = true;
            CheckForgetful(process, Disk.HasForgottenFlushes ? 0 : _vouchedUntil);
            Disk.EndProcess();
            GiveUp();
            return;
        }

        _vouchedUntil = process.Log.TailAddress;
        Process = process;
        NoteStart(process);
        Cluster.Encryption.Started(process);
        if (Directory.TryBegin(process.Log.Report.BootCount))
        {
            MeetPeers();
        }
        else
        {
            Cluster.Violate("unexpected-refusal", $"node {Number} takes its log for an older copy");
        }

        Record();
        WakeExecutor();
    }

    private void NoteStart(NodeProcess process)
    {
        if (Boots > 0)
        {
            Cluster.Probes.Reached(Probe.NodeRestarted);
        }

        if (process.Log.Report.CutFile is not null)
        {
            Cluster.Probes.Reached(Probe.TornTailCut);
        }

        foreach (GroupReplica replica in process.Replicas)
        {
            replica.Of.Oracle.Recovered(this, replica);
            RaftStatus raft = replica.Group.Raft;
            Cluster.Write($"{Number} starts{Cluster.Suffix(replica.Of)}: term {raft.CurrentTerm}, log "
                + $"{replica.Recovered.Base.Index} to {raft.LastLogId.Index}, checkpoint {replica.CheckpointId}");
        }

        foreach (SimulatedGroup group in Cluster.Groups.Where(group => process.Replicas.Find(group.Index) is null))
        {
            group.Oracle.StartedWithout(Number);
        }
    }

    // The disk has forgotten something that it had confirmed: what is found must still be something that was there
    // once, and damage where it can be told from a torn write must be noticed.
    private void CheckForgetful(NodeProcess process, long vouchedUntil)
    {
        Cluster.Probes.Reached(Probe.ForgottenUnnoticed);
        foreach (GroupReplica replica in process.Replicas)
        {
            replica.Of.Oracle.RecoveredLess(this, replica);
        }

        if (process.Log.TailAddress < vouchedUntil)
        {
            Cluster.Violate("damage-unnoticed", $"node {Number} recovered its log up to {process.Log.TailAddress}, "
                + $"though everything up to {vouchedUntil} was durable and vouched for");
        }

        // Where the disk forgot openings of the log and nothing else, its own directory tells.
        if (Disk.IsRolledBack && Directory.TryBegin(process.Log.Report.BootCount))
        {
            MeetPeers();
            Directory.End();
        }

        HearLeaders(process);
    }
}
