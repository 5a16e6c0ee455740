using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Leaders who stay for long and are right to: the rules that ask a leader to give way once took these for
/// violations.</summary>
public sealed class StepDownScenarios
{
    private static readonly SimulationConfig TwoNodes = new() { Seed = 1, Nodes = 2, SafetyMilliseconds = 10_000 };

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_leader_whose_disk_hangs_need_not_hand_over_to_a_voter_that_is_being_removed(int removed)
    {
        Script script = new()
        {
            Config = TwoNodes with { Faults = FaultClasses.Members | FaultClasses.DiskTrouble },
            Faults =
            [
                new PlannedFault(3_000, FaultKind.StalledDisk, 0, 0, 5_000, 0),
                new PlannedFault(3_010, FaultKind.MemberRemoved, removed, 0, 6_000, 0),
            ],
        };

        for (ulong chance = 0; chance < 8; chance++)
        {
            Assert.True(script.Run(chance).Probes[Probe.DiskStalled] > 0);
        }
    }

    [Fact]
    public void A_deaf_leader_that_oversleeps_and_is_woken_twice_gets_its_time()
    {
        SimulationResult result = SimulationRun.Execute(
            TwoNodes with { Network = NetworkMode.Datagrams, OperationsMax = 0, IdleHeartbeatMilliseconds = 100 },
            new FaultPlan(
            [
                new PlannedFault(4_000, FaultKind.Deaf, 0, 0, 5_000, 0),
                new PlannedFault(4_400, FaultKind.Transfer, 0, 0, 0, 0),
                new PlannedFault(4_850, FaultKind.Pause, 0, 0, 1_000, 0),
                new PlannedFault(5_900, FaultKind.Pause, 0, 0, 1_000, 0),
                new PlannedFault(6_000, FaultKind.Transfer, 0, 0, 0, 0),
            ]));

        // No rule is broken, and an idle group has no history to check.
        Assert.Equal(Validity.Unknown, result.Verdict.Validity);
        Assert.Equal(2, result.Probes[Probe.LeaderPaused]);
        Assert.True(result.Probes[Probe.LeaderDeposed] > 0);
    }
}
