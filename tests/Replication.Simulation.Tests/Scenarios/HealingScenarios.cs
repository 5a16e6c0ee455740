using Replication.Hosting;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Self-healing under chosen faults. Each run also passes the rules that the random search checks.</summary>
[Trait("Size", "Large")]
public sealed class HealingScenarios
{
    private const string Acts = "5301";
    private const string Completed = "5302";
    private const string WouldAct = "5304";
    private const string Blocked = "5305";

    // Voters 1 to 3 and spare 4.
    private static readonly SimulationConfig Cluster = new()
    {
        Seed = 1,
        Nodes = 4,
        Spares = 1,
        SelfHealing = SelfHealingMode.On,
        ReplaceVoterAfterMilliseconds = 10_000,
        MoveLeaderAfterMilliseconds = 5_000,
        HeartbeatMilliseconds = 100,
        OperationsPerSecond = 10,
        SafetyMilliseconds = 40_000,
        Network = NetworkMode.Connections,
    };

    [Theory]
    [InlineData(0)]
    [InlineData(30_000)]
    public void A_lost_voter_is_replaced_in_every_group_whether_busy_or_idle(long idleHeartbeat)
    {
        SimulationConfig config = Cluster with
        {
            Groups = 3,
            IdleHeartbeatMilliseconds = idleHeartbeat,
            GroupPhaseMilliseconds = 600_000,
            GroupRatio = 100_000,
        };

        Logs logs = Run(config, "8000 Wipe 2 0 1 0");

        Assert.Equal(3, logs.Count(Completed, "replace voter 2 with learner 4"));
        Assert.Equal(3, logs.Count(Acts, "no node has heard from it for 1"));
    }

    [Fact]
    public void Two_lost_voters_of_five_are_replaced_one_after_the_other()
    {
        Logs logs = Run(Cluster with { Nodes = 7, Spares = 2 }, "8000 Wipe 1 0 1 0", "8000 Wipe 2 0 1 0");

        Assert.Equal(1, logs.Count(Completed, "replace voter 1 with learner 6"));
        Assert.Equal(1, logs.Count(Completed, "replace voter 2 with learner 7"));
    }

    [Theory]
    [InlineData("5000 Isolate 2 0 7000 0", "15000 Isolate 2 0 7000 0", "25000 Isolate 2 0 7000 0")]
    [InlineData("5000 Kill 0 0 7000 0", "15000 Halves 0 3 7000 0", "25000 Pause 0 0 7000 0")]
    [InlineData("5000 Flapping 2 0 35000 700")]
    [InlineData("5000 Flapping 2 0 35000 6000")]
    [InlineData("5000 Flapping 0 0 35000 1500")]
    [InlineData("5000 CrashLoop 3 0 35000 2000")]
    public void Short_partitions_and_flapping_change_no_membership(params string[] faults) =>
        Assert.Equal(0, Run(Cluster, faults).Count(Acts, "replace"));

    [Fact]
    public void A_voter_that_only_the_leader_cannot_hear_is_kept()
    {
        // Node 1 has the highest priority but for node 3, which it cannot reach.
        Logs logs = Run(
            Cluster with { HasPriorities = true }, "5000 Kill 3 0 3000 0", "5000 CutOneWay 3 1 35000 0",
            "5000 CutOneWay 1 3 35000 0");

        Assert.Equal(0, logs.Count(Acts, "replace"));
        Assert.True(logs.Count(Blocked, "cannot replace voter 3: its node is alive") > 0);
    }

    [Fact]
    public void A_replaced_voter_that_returns_stays_out_and_disturbs_nobody()
    {
        Logs logs = Run(Cluster with { HasPriorities = true }, "5000 Kill 2 0 20000 0");

        Assert.Equal(1, logs.Count(Acts, "replace voter 2"));
        Assert.Equal(1, logs.Count(Acts, string.Empty));
        Assert.Equal(1, logs.Result.Probes[Probe.ReplacedVoterReturned]);
    }

    [Theory]
    [InlineData(1, Completed, "replace voter 1 with learner 4")]
    [InlineData(2, Blocked, "learner 4 would make the loss of region 'region1' worse")]
    public void A_spare_replaces_only_a_voter_whose_region_can_do_without_it(int lost, string id, string text)
    {
        Logs logs = Run(Cluster with { NamedRegions = 3 }, $"8000 Wipe {lost} 0 1 0");

        Assert.True(logs.Count(id, text) > 0);
        Assert.Equal(id == Completed ? 1 : 0, logs.Count(Acts, "replace"));
    }

    [Fact]
    public void Leadership_leaves_a_slow_disk_once()
    {
        Logs logs = Run(Cluster, "5000 SlowDisk 0 0 35000 100");

        Assert.Equal(1, logs.Count(Completed, "move leadership from slow node"));
        Assert.Equal(1, logs.Count(Acts, string.Empty));
    }

    [Fact]
    public void A_disk_that_is_slow_for_a_moment_keeps_its_leader() =>
        Assert.Equal(0, Run(Cluster, "10000 SlowDisk 0 0 3000 100").Count(Acts, string.Empty));

    [Fact]
    public void A_slow_leader_stays_if_priorities_would_bring_it_back()
    {
        // Node 1 alone has the highest priority.
        SimulationConfig config = Cluster with { HasPriorities = true, NamedRegions = 2, Nodes = 3, Spares = 1 };

        Logs logs = Run(config, "5000 SlowDisk 1 0 35000 100");

        Assert.Equal(0, logs.Count(Acts, string.Empty));
        Assert.True(logs.Count(Blocked, "another priority") > 0);
    }

    [Fact]
    public void Leaders_that_gathered_on_one_node_are_spread_again()
    {
        Logs logs = Run(Cluster with { Groups = 3 }, GatherLeaders());

        Assert.Equal(2, logs.Count(Acts, "for balance"));
        Assert.Equal(1, logs.Count(Completed, "to node 2 for balance"));
        Assert.Equal(1, logs.Count(Completed, "to node 3 for balance"));
    }

    [Fact]
    public void A_dry_run_logs_each_kind_of_decision_and_changes_nothing()
    {
        SimulationConfig config = Cluster with
        {
            Groups = 3,
            SelfHealing = SelfHealingMode.DryRun,
            SafetyMilliseconds = 50_000,
        };

        Logs logs = Run(config, [.. GatherLeaders(), "12000 SlowDisk 1 0 30000 100", "20000 Wipe 2 0 1 0"]);

        Assert.True(logs.Count(WouldAct, "for balance. Evidence: this node leads 3 groups") > 0);
        Assert.True(logs.Count(WouldAct, "from slow node 1 to node 3. Evidence: flushes take") > 0);
        Assert.True(logs.Count(WouldAct, "replace voter 2 with learner 4. Evidence:") > 0);
        Assert.Equal(0, logs.Count(Acts, string.Empty));
    }

    // A transfer's time selects its group. One to the present leader moves the group elsewhere, so node 1 is away
    // first, and leads nothing.
    private static string[] GatherLeaders() =>
        ["1500 Kill 1 0 1500 0", .. Enumerable.Range(0, 3).Select(group => $"{4500 + group} Transfer 1 0 1 0")];

    private static Logs Run(SimulationConfig config, params string[] faults)
    {
        List<string> lines = [];
        SimulationResult result = SimulationRun.Execute(config, FaultPlan.Parse(faults), line =>
        {
            if (line.Contains(" logs ", StringComparison.Ordinal))
            {
                lines.Add(line);
            }
        });
        Assert.True(result.Violation is null, $"{result.Violation}\n{string.Join('\n', lines)}");
        return new Logs(result, lines);
    }

    private sealed record Logs(SimulationResult Result, List<string> Lines)
    {
        public int Count(string id, string text) => Lines.Count(line =>
            line.Contains($" logs {id}: ", StringComparison.Ordinal) && line.Contains(text, StringComparison.Ordinal));
    }
}
