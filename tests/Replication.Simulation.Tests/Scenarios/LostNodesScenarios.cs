using Replication.Testing.Checkers;
using Replication.Testing.Simulation;

namespace Replication.Simulation.Tests.Scenarios;

[Trait("Size", "Large")]
public sealed class LostNodesScenarios
{
    [Fact]
    public void Seeds_of_the_recovery_pass_and_repeat_exactly()
    {
        SimulationResult[] results =
            [.. Enumerable.Range(1, TestSize.Of(4, 12)).Select(seed => Profile.Recovery.Run((ulong)seed))];

        Assert.All(results, result => Assert.True(
            result.Violation is null, $"{result.Verdict}\n{Profile.Recovery.ReplayLine(result.Config.Seed)}"));
        int valid = results.Count(result => result.Verdict.Validity == Validity.Valid);
        Assert.InRange(valid, results.Length / 2, results.Length);
        Assert.Equal(results[0].Hash, Profile.Recovery.Run(1).Hash);
    }
}
