using Replication.Simulation.Links;
using Replication.Simulation.Placing;
using Replication.Simulation.Recovering;
using Replication.Simulation.Repair;
using Replication.Simulation.Streams;
using Replication.Simulation.Subjects;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation;

/// <summary>Runs the subject that a case names, with the operators and drills of the library's own features.</summary>
internal sealed class SimulationRun : ClusterRun
{
    private PurgeOperator? _purges;

    /// <inheritdoc cref="Execute(SimulationCase, Action{string}?, RunRecording?)"/>
    public static SimulationResult Execute(SimulationConfig config, FaultPlan plan, Action<string>? trace = null) =>
        Execute(new SimulationCase(config, plan), trace);

    /// <summary>Runs. The result depends on the case alone.</summary>
    public static SimulationResult Execute(
        SimulationCase run, Action<string>? trace = null, RunRecording? recording = null) => run.Config.Subject switch
        {
            SubjectKind.Geo when run.Config.HasLinkMishaps => Isolate(() => MishapRun.Execute(run, trace, recording)),
            SubjectKind.Geo when run.Config.HasStandbyCluster =>
                Isolate(() => StandbyRun.Execute(run, trace, recording)),
            SubjectKind.Geo => Isolate(() => GeoRun.Execute(run, trace, recording)),
            SubjectKind.Mesh => Isolate(() => MeshRun.Execute(run, trace, recording)),
            SubjectKind.Recovery => Isolate(() => LostNodesRun.Execute(run, trace)),
            SubjectKind.Streams => Isolate(() => StreamRun.Execute(run, trace, recording)),
            var kind => new SimulationRun().Execute(run, SubjectOf(kind), trace, recording),
        };

    protected override void Begin(SimulatedCluster cluster, FaultPlan plan)
    {
        new TableFaults(cluster).ScheduleNext();
        new TightDisks(cluster).Step();
        _purges = cluster.Config.HasPurges ? new(cluster) : null;
        _purges?.Step();
        if (cluster.Config.IsPlaced)
        {
            new PlacementOperator(cluster, plan).Step();
            new CountOperator(cluster, plan).Step();
        }

        if (cluster.Config.ChangesNodes)
        {
            new NodeOperator(cluster, plan).Step();
            cluster.Deployments?.Step();
        }
    }

    protected override void Healed(SimulatedCluster cluster)
    {
        if (cluster.Config.IsPlaced)
        {
            new PlacementDrill(cluster).Run();
        }
    }

    protected override void CheckConverged(SimulatedCluster cluster)
    {
        try
        {
            base.CheckConverged(cluster);
            _purges?.CheckFinished();
            if (cluster.Config.HasResourceDrill)
            {
                new ResourceDrill(cluster).Run();
            }
        }
        catch (Exception error) when (cluster.Subject is KeyValueSubject or LogSubject)
        {
            // These checks call the engine directly. As a violation, what it throws can be shrunk.
            cluster.Violate("unexpected-error", $"after healing: {error}", error);
        }
    }

    private static SimulationSubject SubjectOf(SubjectKind kind) => kind switch
    {
        SubjectKind.Machine => new StateMachineSubject<CounterMachine>(new CounterMachineWorkload()),
        SubjectKind.Log => new LogSubject(),
        _ => new KeyValueSubject(),
    };
}
