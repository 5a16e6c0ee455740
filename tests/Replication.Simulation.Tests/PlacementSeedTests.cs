using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Tests;

/// <summary><see cref="DefaultMixTests"/> runs further seeds, until every probe of a move is reached.</summary>
[Trait("Size", "Large")]
public sealed class PlacementSeedTests
{
    [Fact]
    public void Watches_follow_moving_replicas_and_a_trace_changes_nothing()
    {
        Profile placement = Profile.Named("placement");

        SimulationResult result = placement.Run(1);

        Assert.True(result.Verdict.Validity == Validity.Valid, $"{result.Verdict}\n{placement.ReplayLine(1)}");
        Assert.NotEqual(0, result.Probes[Probe.WatchResumedElsewhere]);
        Assert.Equal(result.Hash, placement.Run(1, _ => { }).Hash);
    }
}
