using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Rows 1 to 12 of docs/contribute/scenarios.md on whole clusters; each also has a script of the core
/// alone.</summary>
public sealed class ElectionScenarios
{
    private static readonly Script Base = new();

    [Fact]
    public void A_follower_that_hears_nobody_but_is_heard_deposes_no_leader()
    {
        SimulationResult result = (Base with
        {
            Faults = [new PlannedFault(2_000, FaultKind.Deaf, Base.FollowerAt(2_000), 0, 3_000, 0)],
        }).Run();

        Assert.True(result.Probes[Probe.PreVoteWhileLeaderKnown] > 0);
        Assert.Equal(1, result.Elections);
    }

    [Fact]
    public void A_leader_that_is_heard_but_hears_nobody_steps_down_and_another_takes_over()
    {
        SimulationResult result = (Base with
        {
            Faults = [new PlannedFault(2_000, FaultKind.Deaf, 0, 0, 4_000, 0)],
        }).Reach(Probe.LeaderGaveUpWithoutQuorum, Probe.MessageCut);

        // Every third attempt meets the deaf node, and waits there for an answer that it never gets.
        Assert.True(result.Elections >= 2);
        Assert.InRange(Script.Succeeded(result, 3_500, 6_000), 5, int.MaxValue);
    }

    [Fact]
    public void Nodes_that_stand_still_together_go_on_without_an_election()
    {
        SimulationResult result = (Base with
        {
            Faults =
            [
                .. from at in (int[])[2_000, 4_000, 6_000]
                   from node in Enumerable.Range(1, 3)
                   select new PlannedFault(at, FaultKind.Pause, node, 0, 1_000 + (30 * node), 0),
            ],
        }).Reach(Probe.LeaderPaused);

        Assert.Equal(1, result.Elections);
    }

    [Fact]
    public void A_transfer_to_a_node_that_does_not_answer_ends_and_writes_go_on()
    {
        int target = Base.FollowerAt(2_000);
        SimulationResult result = (Base with
        {
            Faults =
            [
                new PlannedFault(2_000, FaultKind.Isolate, target, 0, 3_000, 0),
                new PlannedFault(2_500, FaultKind.Transfer, target, 0, 10, 0),
            ],
        }).Run();

        Assert.Equal(1, result.Probes[Probe.TransferGivenUp]);
        Assert.Equal(1, result.Elections);
        Assert.InRange(Script.Succeeded(result, 3_500, 5_000, operation => operation.IsWrite), 3, int.MaxValue);
    }

    // Seed 716855: the rule took the second hand-over to a node for the first, which a pause had kept from ending.
    [Fact]
    public void A_transfer_may_follow_another_one_to_the_same_node_within_a_turn()
    {
        Script slow = Base with
        {
            Config = Base.Config with
            {
                Nodes = 5,
                SafetyMilliseconds = 16_000,
                ElectionTimeoutMinMilliseconds = 3_000,
                ElectionTimeoutMaxMilliseconds = 3_200,
            },
        };
        int target = slow.FollowerAt(7_000);
        int other = 1 + (target % slow.Config.Nodes);
        SimulationResult result = (slow with
        {
            Faults =
            [
                new PlannedFault(7_000, FaultKind.Isolate, target, 0, 8_000, 0),
                new PlannedFault(7_100, FaultKind.Transfer, target, 0, 10, 0),
                new PlannedFault(8_200, FaultKind.Pause, 0, 0, 2_400, 0),
                new PlannedFault(10_450, FaultKind.Transfer, other, 0, 10, 0),
                new PlannedFault(10_500, FaultKind.Transfer, target, 0, 10, 0),
            ],
        }).Run();

        Assert.Equal(3, result.Probes[Probe.TransferAsked]);
        Assert.InRange(result.Probes[Probe.LeaderPaused], 1, long.MaxValue);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(4)]
    public void Rivals_of_an_even_cluster_settle_on_one_leader(int nodes)
    {
        // Equal bounds are as close as the core lets timeouts be: rivals are the rule.
        SimulationResult result = (Base with
        {
            Config = Base.Config with
            {
                Nodes = nodes,
                ElectionTimeoutMinMilliseconds = 300,
                ElectionTimeoutMaxMilliseconds = 330,
                LatencyMicroseconds = 10_000,
            },
            Faults =
            [
                new PlannedFault(1_500, FaultKind.PowerLossOfAll, 0, 0, 100, 0),
                new PlannedFault(3_000, FaultKind.PowerLossOfAll, 0, 0, 100, 0),
                new PlannedFault(4_500, FaultKind.PowerLossOfAll, 0, 0, 100, 0),
            ],
        }).Reach(Probe.EvenCluster, Probe.RivalCandidates);

        Assert.True(Script.Succeeded(result, 6_000, 8_000) > 50);
    }

    [Fact]
    public void Doubled_and_late_votes_elect_nobody_a_second_time()
    {
        List<PlannedFault> faults =
        [
            new PlannedFault(0, FaultKind.Duplication, 0, 0, 20_000, 1_000),
            new PlannedFault(0, FaultKind.LatencyTail, 0, 0, 20_000, 300),
        ];
        for (long at = 1_000; at < 20_000; at += 1_000)
        {
            faults.Add(new PlannedFault(at, FaultKind.Isolate, 0, 0, 300, 0));
        }

        // Timeouts shorter than the tail of the latencies: votes come when their candidate stands anew.
        SimulationConfig config = Base.Config with
        {
            Nodes = 5,
            SafetyMilliseconds = 20_000,
            HeartbeatMilliseconds = 20,
            ElectionTimeoutMinMilliseconds = 80,
            ElectionTimeoutMaxMilliseconds = 120,
        };
        (Base with { Config = config, Faults = faults }).Reach(
            Probe.VoteArrivedTwice, Probe.VoteOfEarlierElection, Probe.PreVoteAtCandidate,
            Probe.CandidateWithOlderLog, Probe.LeaderAskedForItsTerm, Probe.ReplyOfEarlierTermAtLeader);
    }
}
