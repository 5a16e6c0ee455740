using Replication.Hosting;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Testing.Simulation.Placing;

/// <summary>Draws clusters with a catalog and a partitioned store whose replicas move.</summary>
internal static class PlacementProfile
{
    private static readonly int[] ReplicaCounts = [1, 2, 3, 3, 3, 3, 3, 3, 4, 5];

    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Placement);
        int replicas = ReplicaCounts[random.Below(ReplicaCounts.Length)];
        int nodes = Math.Clamp(replicas + 1 + random.Below(3), 3, 7);
        int partitions = 1 + random.Below(4);
        long heartbeat = random.Between(60, 100);
        long electionMin = heartbeat * random.Between(3, 5);
        FaultClasses faults = (FaultClasses)random.Below((int)FaultClasses.All + 1) & ~FaultClasses.DiskDamage;
        return new SimulationConfig
        {
            Seed = seed,
            Subject = SubjectKind.History,
            Revisions = RevisionMode.On,
            Nodes = nodes,
            Groups = partitions,
            PlacedReplicas = replicas,
            MaxConcurrentMoves = 1 + random.Below(4),
            NamedRegions = random.Chance(0.5) ? 0 : 2 + random.Below(2),
            ExcludedNode = nodes > replicas + 1 && random.Chance(0.2) ? 1 + random.Below(nodes) : 0,
            SelfHealing = random.Chance(0.5) ? SelfHealingMode.On : SelfHealingMode.Off,
            ReplaceVoterAfterMilliseconds = random.Between(10_000, 16_000),
            MoveLeaderAfterMilliseconds = 2 * electionMin * random.Between(5, 8),
            Clients = 4 + (3 * partitions),
            OperationsPerSecond = 15 + (8 * partitions),
            RegisterKeys = 12,
            PaddingBytes = (int)random.LogBetween(8, 200),
            HeartbeatMilliseconds = heartbeat,
            IdleHeartbeatMilliseconds = random.Chance(0.6) ? random.LogBetween(1_000, 10_000) : 0,
            ElectionTimeoutMinMilliseconds = electionMin,
            ElectionTimeoutMaxMilliseconds = 2 * electionMin,
            ReadTimeoutMilliseconds = 2 * electionMin,
            LeaseMilliseconds = random.Chance(0.2) ? electionMin / 2 : 0,

            // A short log makes new replicas install a snapshot. A long one makes them replay earlier moves.
            CheckpointLogBytes = random.LogBetween(2 << 10, 128 << 10),
            TrailingEntries = random.LogBetween(1, 64),
            AppendEntriesMax = (int)random.LogBetween(4, 1024),
            SegmentSizeBits = 15 + random.Below(3),
            HasSmallSnapshotRanges = random.Chance(0.15),
            FlushMicroseconds = random.LogBetween(200, 8_000),
            LogFlushesMax = 1 + random.Below(2),
            LatencyTailMicroseconds = random.LogBetween(100, 8_000),
            Network = random.Chance(0.5) ? NetworkMode.Datagrams : NetworkMode.Connections,
            Faults = faults | FaultClasses.Partitions | FaultClasses.Kills,
            FaultIntervalMilliseconds = random.LogBetween(1_500, 8_000),
        };
    }

    /// <summary>May add the permanent loss of a node, or an outage that self-healing takes for one.</summary>
    public static void AddFaults(SimulationConfig config, List<PlannedFault> faults)
    {
        RandomStream random = new(config.Seed, RandomPurpose.Placement, 1);
        if (config.PlacedReplicas >= 3 && random.Chance(0.5))
        {
            (long at, int node) = (random.Between(20_000, 50_000), 1 + random.Below(config.Nodes));
            faults.Add(random.Chance(0.6)
                ? new PlannedFault(at, FaultKind.Wipe, node, 0, 1, 0)
                : new PlannedFault(at, FaultKind.Kill, node, 0, 2 * config.ReplaceVoterAfterMilliseconds, 0));
        }
    }
}
