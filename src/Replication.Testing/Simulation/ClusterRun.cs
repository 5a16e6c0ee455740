using Replication.Raft;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Invariants;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Testing.Simulation;

/// <summary>Runs a cluster through a plan of faults, heals it, requires progress, and checks what its clients saw.
/// </summary>
internal class ClusterRun
{
    private const long Millisecond = 1_000_000;
    private const long Second = 1000 * Millisecond;

    // After healing: reconnecting, an election with its retries, catching up.
    private const long LivenessNanoseconds = 60 * Second;
    private const long SettleNanoseconds = 20 * Second;
    private const int SettleRoundsMax = 60;

    /// <summary>Makes a run on this thread alone, and requires the probes of its case.</summary>
    public static SimulationResult Isolate(Func<SimulationResult> run)
    {
        // What the stores await must complete on this thread: a context would take it elsewhere.
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            return RequireProbes(run());
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    /// <summary>Runs. The result depends on the case and the subject alone.</summary>
    /// <param name="run">What the run follows from.</param>
    /// <param name="subject">What is simulated.</param>
    /// <param name="trace">Takes lines about what happens; null for none.</param>
    /// <param name="recording">Takes down what happens, for a picture; null for none.</param>
    public SimulationResult Execute(
        SimulationCase run, SimulationSubject subject, Action<string>? trace, RunRecording? recording) => Isolate(() =>
    {
        SimulatedCluster cluster = new(run, subject, trace, recording);
        Run(cluster, run.Plan);
        SimulationResult result = ResultOf(cluster, run);
        recording?.Finish(cluster);
        return result;
    });

    /// <summary>Starts further actors, after the nodes, the clients and the faults.</summary>
    protected virtual void Begin(SimulatedCluster cluster, FaultPlan plan)
    {
    }

    /// <summary>Runs after the faults have ended, before the checks.</summary>
    protected virtual void Healed(SimulatedCluster cluster)
    {
    }

    /// <summary>Checks a cluster whose replicas have all applied the same entries.</summary>
    protected virtual void CheckConverged(SimulatedCluster cluster)
    {
        Array.ForEach(cluster.Groups, group => CheckDigests(cluster, group));
        if (cluster.Config.HasFinalReads)
        {
            cluster.Workload.BeginFinalReads();
            if (!ReadAll(cluster))
            {
                cluster.Violate("liveness", "the final reads did not end");
            }
        }
    }

    private static SimulationResult RequireProbes(SimulationResult result)
    {
        Probes.Probe[] missing = [.. result.Case.RequiredProbes.Where(probe => result.Probes[probe] == 0)];
        return result.Verdict.Validity == Validity.Invalid || missing.Length == 0 ? result
            : result with { Verdict = Verdict.Unknown($"The plan did not reach {string.Join(", ", missing)}.") };
    }

    private void Run(SimulatedCluster cluster, FaultPlan plan)
    {
        foreach (SimulatedNode node in cluster.Nodes)
        {
            node.StartAt(0);
        }

        NoteShape(cluster);
        cluster.Workload.Begin();
        cluster.Injector.Begin();
        cluster.Upgrade.Begin();
        cluster.Healing.Begin();
        Begin(cluster, plan);
        cluster.RunUntil(cluster.Config.SafetyMilliseconds * Millisecond);
        cluster.Write("heal");
        cluster.Recording?.Healed(cluster.Now);
        cluster.Injector.HealAll();
        cluster.Workload.Stop();
        Healed(cluster);
        CheckRecovery(cluster);
    }

    private void CheckRecovery(SimulatedCluster cluster)
    {
        cluster.Healing.AwaitRest();
        cluster.Repairs.AwaitRepairs();
        cluster.Repairs.Drops?.AwaitReturn();
        cluster.Encryption.AwaitSweeps();
        if (!CatchUp(cluster))
        {
            cluster.Violate("catch-up", "replicas did not catch up while nobody wrote: " + Rows(cluster));
            return;
        }

        ProgressProbe progress = new(cluster);
        progress.Begin();
        bool hasProgress = cluster.RunUntil(
            cluster.Now + LivenessNanoseconds,
            () => progress.HasProgress && Array.TrueForAll(cluster.Groups, group => group.Leader is not null));
        if (!hasProgress)
        {
            cluster.Violate("liveness", $"no progress within {LivenessNanoseconds / Second} s after healing: "
                + Rows(cluster));
            return;
        }

        if (!cluster.RunUntil(cluster.Now + SettleNanoseconds, () => cluster.Workload.IsIdle))
        {
            cluster.Violate("liveness", $"operations still wait {SettleNanoseconds / Second} s after healing");
            return;
        }

        if (cluster.Config.HasPriorities && !HandOverToPreferred(cluster))
        {
            cluster.Violate("preferred-leader", "no voter of the highest priority came to lead: " + Rows(cluster));
            return;
        }

        cluster.Upgrade.AwaitGate(cluster.Now + LivenessNanoseconds);
        if (!Converge(cluster))
        {
            cluster.Violate("convergence", "replicas did not converge: " + Rows(cluster));
            return;
        }

        CheckConverged(cluster);
    }

    private static void NoteShape(SimulatedCluster cluster)
    {
        if (cluster.Config.Nodes == 1)
        {
            cluster.Probes.Reached(Probes.Probe.OneNodeCluster);
        }
        else if (cluster.Config.Nodes == 2)
        {
            cluster.Probes.Reached(Probes.Probe.TwoNodeCluster);
        }

        if (cluster.Config.Nodes % 2 == 0)
        {
            cluster.Probes.Reached(Probes.Probe.EvenCluster);
        }

        if (cluster.Groups.Length > 1)
        {
            cluster.Probes.Reached(Probes.Probe.SeveralGroups);
        }
    }

    // What got lost before healing must be sent again by itself: no further write may be needed for that.
    private static bool CatchUp(SimulatedCluster cluster) =>
        cluster.RunUntil(cluster.Now + LivenessNanoseconds, () => HaveConverged(cluster))
        || cluster.Violation is not null || Converge(cluster);

    // A leader that has tried to hand over waits ten election timeouts before it tries again.
    private static bool HandOverToPreferred(SimulatedCluster cluster)
    {
        SimulationConfig config = cluster.Config;
        int[] highest = Array.ConvertAll(cluster.Groups, group => cluster.Nodes
            .Where(node => !node.IsLost && !config.IsWitness(node.Number) && cluster.Healing.Votes(group, node))
            .Max(node => config.PriorityOf(node.Number)));
        return cluster.RunUntil(
            cluster.Now + LivenessNanoseconds + (20 * config.ElectionTimeoutMaxMilliseconds * Millisecond),
            () => Array.TrueForAll(
                cluster.Groups,
                group => group.Leader is { } leader && config.PriorityOf(leader.Number) == highest[group.Index]));
    }

    // However far behind a replica is, it must come nearer: a small window over a long way takes its time.
    private static bool Converge(SimulatedCluster cluster)
    {
        long before = -1;
        for (int round = 0; round < SettleRoundsMax && Progress(cluster) > before; round++)
        {
            before = Progress(cluster);
            if (cluster.RunUntil(cluster.Now + SettleNanoseconds, () => HaveConverged(cluster)))
            {
                return true;
            }
        }

        return false;
    }

    // One client reads one thing after the other: over slow links many keys take their time.
    private static bool ReadAll(SimulatedCluster cluster)
    {
        int before = -1;
        while (cluster.Workload.Records.Count > before)
        {
            before = cluster.Workload.Records.Count;
            if (cluster.RunUntil(cluster.Now + LivenessNanoseconds, () => cluster.Workload.HasReadAll))
            {
                return true;
            }
        }

        return false;
    }

    // A log that is behind grows long before anything of it is committed. Elections append as well: hence the limit.
    private static long Progress(SimulatedCluster cluster) => cluster.Groups.Sum(group => group.Oracle.Appends)
        + cluster.Nodes.Sum(node => node.Process?.Applied ?? 0);

    private static bool HaveConverged(SimulatedCluster cluster)
    {
        foreach (SimulatedGroup group in cluster.Groups)
        {
            if (!HasConverged(cluster, group))
            {
                return false;
            }
        }

        return true;
    }

    private static bool HasConverged(SimulatedCluster cluster, SimulatedGroup group)
    {
        if (group.Leader is not { } leader)
        {
            return false;
        }

        foreach (SimulatedNode node in cluster.Nodes)
        {
            if (node.IsLost || cluster.Healing.WasReplaced(group, node))
            {
                continue;
            }

            if (node.Process?.Replicas.Find(group.Index)?.Group is not { } replica
                || replica.AppliedId != leader.RaftOf(group).LastLogId
                || replica.Raft.CommitIndex != leader.RaftOf(group).CommitIndex)
            {
                return false;
            }
        }

        return true;
    }

    private static void CheckDigests(SimulatedCluster cluster, SimulatedGroup group)
    {
        ulong? first = null;
        foreach (SimulatedNode node in cluster.Nodes.Where(node =>
            node.IsAlive && !cluster.Config.IsWitness(node.Number) && !cluster.Healing.WasReplaced(group, node)))
        {
            GroupReplica replica = node.Process!.Replicas[group.Index];
            ulong digest = replica.StateDigest();
            first ??= digest;
            if (digest != first)
            {
                group.Oracle.Violate(
                    "convergence", $"node {node.Number} has another state at {node.RaftOf(group).CommitIndex}");
            }

            if (replica.WrongSessions() is { } wrong)
            {
                group.Oracle.Violate("session-accounts", $"node {node.Number}: {wrong}");
            }

            cluster.Note(digest);
        }
    }

    private static string Rows(SimulatedCluster cluster) => string.Join("; ", cluster.Nodes.Select(node =>
        node.Process is { } process ? string.Join(", ", process.Replicas.Select(Row))
            : $"{node.Number}: {(node.IsLost ? "lost" : "down")}"));

    private static string Row(GroupReplica replica)
    {
        RaftStatus raft = replica.Group.Raft;
        SimulatedNode node = replica.Process.Node;
        return $"{node.Number}{node.Cluster.Suffix(replica.Of)}: {raft.Role} term {raft.CurrentTerm} log "
            + $"{raft.LastLogId} commit {raft.CommitIndex} applied {replica.Group.AppliedId} leader {raft.Leader}";
    }

    private static SimulationResult ResultOf(SimulatedCluster cluster, SimulationCase run)
    {
        Verdict histories = Verdict.Unknown("Not checked.");
        if (cluster.Violation is null)
        {
            List<Verdict> verdicts = [];
            foreach ((string rule, Verdict verdict) in cluster.Workload.Verdicts())
            {
                verdicts.Add(verdict);
                if (verdict.Validity == Validity.Invalid)
                {
                    // The others would search long through a history that is wrong anyway.
                    cluster.Violate(rule, verdict.Reason);
                    break;
                }
            }

            histories = Verdict.All([.. verdicts]);
        }

        SimulationViolation? violation = cluster.Violation;
        return new SimulationResult
        {
            Case = run,
            Violation = violation,
            Verdict = violation is not null ? Verdict.Invalid(violation.ToString())
                : run.RequiredProbes.Count > 0 ? PlanVerdict(cluster, histories)
                : Vacuity(cluster, histories),
            Hash = cluster.Hash,
            Events = cluster.EventCount,
            Nanoseconds = cluster.Now,
            Probes = cluster.Probes,
            Effects = cluster.Injector.Effects,
            Elections = cluster.Groups.Sum(group => group.Oracle.Elections),
            Operations = cluster.Workload.Records,
            Waiting = run.Calls is null ? cluster.Workload.Waiting() : [],
        };
    }

    // A shrunk plan may need no successful operation. Its required probes tell whether it has shown anything.
    private static Verdict PlanVerdict(SimulatedCluster cluster, Verdict histories) =>
        cluster.Workload.Records.Any(record => record.Outcome == HistoryEventType.Ok)
            ? histories : Verdict.Valid("No rule was broken.");

    // A run in which nothing succeeded, or in which no planned fault had an effect, shows nothing.
    private static Verdict Vacuity(SimulatedCluster cluster, Verdict histories)
    {
        // What succeeds after healing says nothing about the time of faults.
        long end = cluster.Config.SafetyMilliseconds * Millisecond;
        OperationRecord[] records = [.. cluster.Workload.Records.Where(record => record.InvokedAt < end)];
        int ok = records.Count(record => record.Outcome == HistoryEventType.Ok && record.CompletedAt < end);
        if (ok * 10 < records.Length || ok == 0)
        {
            return Verdict.Unknown($"Only {ok} of {records.Length} operations succeeded.");
        }

        if (cluster.Config.IsPlaced && cluster.Probes[Probes.Probe.ReplicaMoved] == 0)
        {
            return Verdict.Unknown("No move completed under load.");
        }

        if (histories.Validity == Validity.Unknown)
        {
            return histories;
        }

        return cluster.Injector.HadPlan && cluster.Injector.Effects.All(count => count == 0)
            ? Verdict.Unknown("No fault of the plan had an effect.")
            : Verdict.Valid($"{ok} of {records.Length} operations succeeded, none of them wrongly.");
    }
}
