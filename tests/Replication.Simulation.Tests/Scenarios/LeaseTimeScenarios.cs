using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Which time counts against a lease.</summary>
public sealed class LeaseTimeScenarios
{
    [Theory]
    [InlineData("Pause", 2)]
    [InlineData("Pause", 3)]
    [InlineData("Isolate", 3)]
    [InlineData("Kill", 2)]
    [InlineData("Kill", 3)]
    [InlineData("StalledDisk", 3)]
    public void An_outage_neither_uses_up_a_lease_nor_restarts_it(string fault, int nodes)
    {
        IEnumerable<PlannedFault> faults = Enumerable.Range(1, nodes)
            .Select(node => new PlannedFault(16_000, Enum.Parse<FaultKind>(fault), node, 0, 20_000, 0));

        AssertEndsBetween(47_000, 62_000, ttl: 30_000, nodes: 3, faults);
    }

    [Theory]
    [InlineData(3_000)]
    [InlineData(1_000)]
    public void Short_runs_of_a_single_node_add_up(int run)
    {
        IEnumerable<PlannedFault> faults = Enumerable.Range(1, 12_000 / run)
            .Select(i => new PlannedFault(500 + (i * run), FaultKind.Kill, 1, 0, 50, 0));

        AssertEndsBetween(5_200, 12_200, ttl: 5_000, nodes: 1, faults);
    }

    private static void AssertEndsBetween(int alive, int gone, int ttl, int nodes, IEnumerable<PlannedFault> faults)
    {
        SimulationConfig config = new()
        {
            Seed = 1,
            Nodes = nodes,
            Subject = SubjectKind.History,
            Revisions = RevisionMode.On,
            SafetyMilliseconds = gone + 2_000,
        };
        PlannedCall[] calls =
            [Call(1_000, StoreAction.Grant), Call(alive, StoreAction.GetLease), Call(gone, StoreAction.GetLease)];

        SimulationResult result = SimulationRun.Execute(new SimulationCase(config, new FaultPlan(faults), calls));

        Assert.Null(result.Violation);
        Assert.Equal(
            [true, false],
            result.Operations.Cast<StoreOperation>().Take(1..3).Select(get => get.ResultValue.Boolean));

        PlannedCall Call(long at, StoreAction action) =>
            new(at, at * 1_000_000, 0, false, OperationKind.Own, (int)action, ttl, 0, []);
    }
}
