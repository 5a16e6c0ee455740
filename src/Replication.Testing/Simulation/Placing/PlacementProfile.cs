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
        bool startsUnplaced = seed % 6 == 5;
        int partitions = 1 + random.Below(startsUnplaced ? 1 : 4);
        long heartbeat = random.Between(60, 100);
        long electionMin = heartbeat * random.Between(3, 5);
        FaultClasses faults = (FaultClasses)random.Below((int)FaultClasses.All + 1) & ~FaultClasses.DiskDamage;
        SimulationConfig config = new()
        {
            Seed = seed,
            Subject = SubjectKind.History,
            Revisions = RevisionMode.On,
            Nodes = nodes,
            Groups = partitions,
            PlacedReplicas = replicas,
            ChangesReplicas = seed % 3 == 2,
            StartsUnplaced = startsUnplaced,
            MaxConcurrentMoves = 1 + random.Below(4),
            NamedRegions = random.Chance(0.5) ? 0 : 2 + random.Below(2),
            ExcludedNode = !startsUnplaced && nodes > replicas + 1 && random.Chance(0.2) ? 1 + random.Below(nodes) : 0,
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
        return LosesRegion(seed)
            ? config with
            {
                Nodes = 5,
                NamedRegions = 3,
                PlacedReplicas = 3,
                ExcludedNode = 0,
                SelfHealing = SelfHealingMode.On,
            }
            : config;
    }

    /// <summary>Draws a cluster with the record and unplaced groups too, whose nodes change.</summary>
    public static SimulationConfig DrawNodes(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Placement, 4);
        (int nodes, int unplaced) = (5 + random.Below(3), 1 + random.Below(3));
        int excluded = nodes > 5 && random.Chance(0.3) ? nodes : 0;
        SimulationConfig config = Draw(seed);
        return config with
        {
            Nodes = nodes,
            Groups = 2 + unplaced,
            UnplacedGroups = unplaced,
            ChangesReplicas = false,
            StartsUnplaced = false,
            PlacedReplicas = 3,
            ExcludedNode = excluded,
            Witnesses = excluded == 0 && seed % 4 == 1 ? 1 : 0,
            OperationsPerSecond = 25,
            Faults = config.Faults | FaultClasses.PowerLosses,
            FaultIntervalMilliseconds = random.LogBetween(3_000, 12_000),
        };
    }

    /// <summary>Draws such a cluster whose unplaced groups are declared in deploys.</summary>
    public static SimulationConfig DrawDeclarations(ulong seed) => DrawNodes(seed) with
    {
        Subject = SubjectKind.Store,
        Groups = 4,
        UnplacedGroups = 3,
        Witnesses = 0,
        Declares = true,
        HasLateFounder = seed % 3 == 0,
    };

    /// <summary>May add the permanent loss of a node, or an outage that self-healing takes for one.</summary>
    public static void AddFaults(SimulationConfig config, List<PlannedFault> faults)
    {
        if (config.Declares)
        {
            // A cluster that loses a node before the gate keeps it closed.
            faults.RemoveAll(fault => fault.Kind == FaultKind.Wipe);
            return;
        }

        RandomStream random = new(config.Seed, RandomPurpose.Placement, 1);
        if (LosesRegion(config.Seed) && config is { Nodes: 5, NamedRegions: 3, PlacedReplicas: 3 })
        {
            // Node 3 is alone in its region, so its replicas have nowhere to go.
            faults.Add(new PlannedFault(random.Between(40_000, 55_000), FaultKind.Wipe, 3, 0, 1, 0));
        }
        else if (config.PlacedReplicas >= 3 && random.Chance(0.5))
        {
            (long at, int node) = (random.Between(20_000, 50_000), 1 + random.Below(config.Nodes));

            // A witness cannot make up for a lost node that alone had the latest writes.
            faults.Add(random.Chance(0.6) && config.Witnesses == 0
                ? new PlannedFault(at, FaultKind.Wipe, node, 0, 1, 0)
                : new PlannedFault(at, FaultKind.Kill, node, 0, 2 * config.ReplaceVoterAfterMilliseconds, 0));
        }
    }

    /// <summary>Tells whether the store starts with one replica, provided that no node is lost.</summary>
    public static bool MayGrow(ulong seed) => seed % 7 == 3;

    private static bool LosesRegion(ulong seed) => seed % 8 == 0;
}
