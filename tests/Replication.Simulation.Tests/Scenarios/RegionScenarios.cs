using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Who leads where members have priorities, and what waits for a region.</summary>
[Trait("Size", "Large")]
public sealed class RegionScenarios
{
    // Node 2 is preferred, then node 1; node 3 has priority 0.
    private static readonly Script Base = new()
    {
        Config = new Script().Config with { NamedRegions = 3, HasPriorities = true, SafetyMilliseconds = 12_000 },
    };

    [Fact]
    public void The_next_region_leads_while_the_preferred_one_is_cut_off_and_then_gives_way()
    {
        List<string> leaders = [];
        SimulationResult result = SimulationRun.Execute(
            Base.Config, new FaultPlan([new PlannedFault(2_000, FaultKind.Isolate, 2, 0, 4_000, 0)]), line =>
            {
                if (line.Contains(" leads term ", StringComparison.Ordinal))
                {
                    leaders.Add(line.TrimStart().Split(' ')[1]);
                }
            });

        Assert.Null(result.Violation);
        Assert.Equal(["2", "1", "2"], leaders);
    }

    [Fact]
    public void Nothing_is_written_while_the_region_of_the_commit_rule_is_cut_off()
    {
        SimulationResult result = (Base with
        {
            Config = Base.Config with { CommitRegions = RegionRule.Named },
            Faults = [new PlannedFault(2_000, FaultKind.Isolate, 1, 0, 3_000, 0)],
        }).Run();

        Assert.Equal(0, Script.Succeeded(result, 2_100, 5_000, operation => operation.IsWrite));
        Assert.NotEqual(0, Script.Succeeded(result, 5_000, 12_000, operation => operation.IsWrite));
    }

    [Fact]
    public void Members_are_refused_of_whom_witnesses_would_be_a_majority() => (Base with
    {
        Config = Base.Config with { Nodes = 5, Witnesses = 2, Faults = FaultClasses.Members },
        Faults = [new PlannedFault(2_000, FaultKind.MemberRemoved, 1, 0, 3_000, 0)],
    }).Reach(Probe.WitnessMajorityRefused, Probe.MembersChanged);

    [Theory]
    [InlineData("regions")]
    [InlineData("drift")]
    [InlineData("log-rot")]
    public void The_first_seeds_of_a_profile_that_mixed_lacks_pass(string profile)
    {
        for (ulong seed = 1; seed <= TestSize.Of(2UL, 6UL); seed++)
        {
            SeedCheck.Passes(Profile.Named(profile), seed);
        }
    }
}
