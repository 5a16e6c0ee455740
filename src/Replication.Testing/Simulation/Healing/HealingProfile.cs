using Replication.Hosting;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Healing;

/// <summary>Draws clusters with spares and self-healing, and the faults that outlast its delays.</summary>
internal static class HealingProfile
{
    // By then the operator has made the spares learners.
    private const long FirstFaultMilliseconds = 5_000;

    /// <summary>Draws three or five voters with one or two spares, and up to three groups.</summary>
    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Healing);
        int voters = random.Chance(0.6) ? 3 : 5;
        int spares = 1 + random.Below(2);
        int witnesses = random.Chance(0.25) ? 1 : 0;
        int regions = random.Chance(0.5) ? 0 : 2 + random.Below(2);
        long heartbeat = random.Between(60, 100);
        long electionMin = heartbeat * random.Between(3, 5);
        FaultClasses faults = (FaultClasses)random.Below((int)FaultClasses.All + 1) & ~FaultClasses.DiskDamage;
        return new SimulationConfig
        {
            Seed = seed,
            SelfHealing = random.Chance(0.85) ? SelfHealingMode.On : SelfHealingMode.DryRun,

            // Longer than any single fault that the planner draws.
            ReplaceVoterAfterMilliseconds = random.Between(10_000, 16_000),
            MoveLeaderAfterMilliseconds = 2 * electionMin * random.Between(5, 8),
            Nodes = voters + spares,
            Spares = spares,
            Witnesses = witnesses,
            NamedRegions = regions,
            HasPriorities = random.Chance(0.3),
            ExcludedNode = random.Chance(0.25) ? 1 + random.Below(voters + spares) : 0,

            // Only rules that the members who are never lost can meet.
            DataCopiesMin = witnesses == 0 && random.Chance(0.3) ? 2 : 1,
            CommitRegions = witnesses == 0 && regions == 3 && random.Chance(0.5) ? RegionRule.Two : RegionRule.None,
            Groups = 1 + random.Below(3),
            GroupRatio = (int)random.LogBetween(4, 1_000),
            GroupPhaseMilliseconds = random.LogBetween(2_000, 60_000),
            IdleHeartbeatMilliseconds = random.Chance(0.4) ? random.LogBetween(1_000, 30_000) : 0,
            OperationsPerSecond = (int)random.Between(10, 20),
            HeartbeatMilliseconds = heartbeat,
            ElectionTimeoutMinMilliseconds = electionMin,
            ElectionTimeoutMaxMilliseconds = 2 * electionMin,
            LeaseMilliseconds = random.Chance(0.2) ? electionMin / 2 : 0,
            CheckpointLogBytes = random.LogBetween(2 << 10, 64 << 10),
            Network = random.Chance(0.5) ? NetworkMode.Datagrams : NetworkMode.Connections,
            Faults = random.Chance(0.25) ? FaultClasses.None : faults | FaultClasses.Partitions,
            FaultIntervalMilliseconds = random.LogBetween(3_000, 20_000),
        };
    }

    /// <summary>Adds the long faults to the short ones of a plan; nothing without self-healing.</summary>
    public static void AddFaults(SimulationConfig config, List<PlannedFault> faults)
    {
        if (config.SelfHealing == SelfHealingMode.Off)
        {
            return;
        }

        RandomStream random = new(config.Seed, RandomPurpose.Healing, 1);
        int[] voters = [.. Enumerable.Range(1, config.Nodes).Where(node => !config.IsSpare(node))];
        int first = random.Below(voters.Length);
        long at = FirstFaultMilliseconds + random.Below(15_000);
        long delay = config.ReplaceVoterAfterMilliseconds;

        // A witness cannot make up for a lost node that alone had the latest writes, so no fault comes before the loss.
        faults.RemoveAll(fault => fault.AtMilliseconds <= (config.Witnesses > 0 ? at : FirstFaultMilliseconds));
        faults.Add(random.Below(10) switch
        {
            < 5 when voters.Length > 2 => new PlannedFault(at, FaultKind.Wipe, voters[first], 0, 1, 0),
            < 6 => new PlannedFault(at, FaultKind.Kill, voters[first], 0, 2 * delay, 0),
            < 8 => new PlannedFault(at, FaultKind.Flapping, voters[first], 0, 3 * delay, random.Between(300, 4_000)),
            _ => new PlannedFault(at, FaultKind.SlowDisk, 0, 0, 3 * delay, random.Between(60, 150)),
        });
        if (voters.Length >= 5 && config.Witnesses == 0 && random.Chance(0.4))
        {
            int second = voters[(first + 1 + random.Below(voters.Length - 1)) % voters.Length];
            faults.Add(new PlannedFault(at + random.Below(20_000), FaultKind.Wipe, second, 0, 1, 0));
        }
    }
}
