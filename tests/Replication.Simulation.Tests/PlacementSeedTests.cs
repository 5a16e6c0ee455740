using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Tests;

public sealed class PlacementSeedTests
{
    private static readonly Profile Placement = Profile.Named("placement");

    /// <summary>Gets the probes that only this profile reaches.</summary>
    internal static IEnumerable<Probe> Probes =>
        Enum.GetValues<Probe>().Where(probe => probe is >= Probe.ReplicaMoved and <= Probe.CrashWithinReplicaChange);

    [Fact]
    public void Replicas_move_and_return_under_faults_without_breaking_a_rule()
    {
        CampaignTotals totals = new();
        IEnumerable<Probe> missing = totals.ProbesNotReached.Intersect([.. Probes, Probe.WatchResumedElsewhere]);
        for (ulong seed = 1; seed <= 3 || (missing.Any() && seed <= 40); seed++)
        {
            SimulationResult result = Placement.Run(seed);
            Assert.True(result.Violation is null, $"{result.Verdict}\n{Placement.ReplayLine(seed)}");
            if (result.Verdict.Validity == Validity.Valid)
            {
                totals.Add(result);
            }
        }

        Assert.Empty(missing);
    }

    [Fact]
    public void A_seed_runs_the_same_way_with_a_trace() =>
        Assert.Equal(Placement.Run(1).Hash, Placement.Run(1, _ => { }).Hash);
}
