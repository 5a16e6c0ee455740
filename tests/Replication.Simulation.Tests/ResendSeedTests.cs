using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;

namespace Replication.Simulation.Tests;

public sealed class ResendSeedTests
{
    [Fact]
    public void A_run_fails_only_if_its_clients_resend_under_new_stamps()
    {
        SimulationConfig? caught = Enumerable.Range(1, 10).Select(seed => ResendProfile.Draw((ulong)seed))
            .FirstOrDefault(config => Run(config with { HasCarelessClients = true }) == Validity.Invalid);

        Assert.NotNull(caught);
        Assert.Equal(Validity.Valid, Run(caught));
    }

    private static Validity Run(SimulationConfig config) =>
        SimulationRun.Execute(config, FaultPlanner.Draw(config)).Verdict.Validity;
}
