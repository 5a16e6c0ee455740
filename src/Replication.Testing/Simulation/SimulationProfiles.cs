using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation;

/// <summary>The settings of runs by seed.</summary>
internal static class SimulationProfiles
{
    private const double OneGroupChance = 0.75;

    /// <summary>Gets the standard profile: five nodes, a hundred operations a second, a minute of faults of every
    /// class.</summary>
    public static SimulationConfig Standard(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 1);
        return new SimulationConfig
        {
            Seed = seed,
            Network = random.Chance(0.5) ? NetworkMode.Datagrams : NetworkMode.Connections,
            Scheduling = (SchedulingKind)random.Below(Enum.GetValues<SchedulingKind>().Length),
            DamagedNodesMax = 1,
        };
    }

    /// <summary>Draws settings: small and odd ones as often as usual ones, each class of faults in every second
    /// run; every fourth run has several groups.</summary>
    public static SimulationConfig Swarm(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Groups);
        SimulationConfig config = SwarmOfOneGroup(seed);
        if (random.Chance(OneGroupChance))
        {
            return config;
        }

        RandomStream idle = new(seed, RandomPurpose.Groups, 4);
        config = config with
        {
            IdleHeartbeatMilliseconds = idle.Chance(0.5) ? idle.LogBetween(500, 5_000) : 0,
            Groups = 2 + random.Below(2),
            MaxSharedBytes = idle.Chance(0.5) ? idle.LogBetween(4 << 10, 1 << 20) : long.MaxValue,
            GroupPhaseMilliseconds = random.LogBetween(500, 20_000),
            GroupRatio = (int)random.LogBetween(4, 1_000),
        };

        // What an idle group has in the log is in the way of a busy one: a checkpoint after every few entries, and
        // segments that are soon full.
        return random.Chance(0.5) ? config : config with
        {
            TrailingEntries = 0,
            CheckpointLogBytes = Math.Min(random.LogBetween(512, 4_096), config.CheckpointLogBytes),
            PaddingBytes = random.Chance(0.5) ? (int)random.LogBetween(256, 2_000) : config.PaddingBytes,
            SegmentSizeBits = config.PageSizeBits + random.Below(3),
        };
    }

    /// <summary>Draws settings as the swarm does, always with one group.</summary>
    public static SimulationConfig SwarmOfOneGroup(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs);
        int[] nodes = [3, 5, 3, 5, 3, 4, 7, 2, 1, 5];
        int count = nodes[random.Below(nodes.Length)];
        int regions = random.Chance(0.15) ? 1 + random.Below(count) : 1;
        long latency = random.LogBetween(20, 5_000);
        long tail = random.LogBetween(10, 5_000);
        long flush = HasVerySlowDisks(seed) ? random.LogBetween(10_000, 30_000) : random.LogBetween(50, 10_000);

        // Broadcast time must stay well below the election timeout (paper, section 5.6).
        long broadcast = 1 + ((2 * (latency + tail + flush)) / 1000) + (regions > 1 ? 250 : 0);
        long heartbeat = Math.Max(random.LogBetween(10, 100), broadcast);
        long electionMin = heartbeat * random.Between(3, 10);
        long checkpoint = random.LogBetween(512, 256 << 10);
        int damaged = random.Chance(0.5) ? (count - 1) / 2 : 0;
        SimulationConfig config = new()
        {
            Seed = seed,
            Nodes = count,
            Clients = (int)random.LogBetween(2, 32),
            OperationsPerSecond = (int)random.LogBetween(20, 200),
            RegisterKeys = (int)random.LogBetween(1, 64),
            ListKeys = (int)random.LogBetween(1, 32),
            PaddingBytes = random.Chance(0.2) ? (int)random.LogBetween(1, 4000) : 0,
            HeartbeatMilliseconds = heartbeat,
            ElectionTimeoutMinMilliseconds = electionMin,
            ElectionTimeoutMaxMilliseconds = electionMin * 2,
            AppendEntriesMax = (int)random.LogBetween(1, 1024),
            AppendBytesMax = (int)random.LogBetween(64, 1 << 20),
            InflightMessagesMax = (int)random.LogBetween(1, 256),
            ForwardWrites = random.Chance(0.85),
            CheckpointLogBytes = checkpoint,

            // A lost member holds the log back for good.
            LogBytesMax = damaged == 0 && random.Chance(0.3) ? checkpoint * random.Between(4, 16) : 8L << 30,
            TrailingEntries = random.LogBetween(1, 1000) - 1,
            EntryCacheBytesMax = random.LogBetween(1, 1 << 20),
            ApplyEntriesMax = (int)random.LogBetween(1, 1024),
            PageSizeBits = (int)random.Between(13, 16),
            SegmentSizeBits = (int)random.Between(16, 19),
            GrowthBytes = random.Chance(0.5) ? (int)random.LogBetween(512, 32 << 10) : 0,
            Network = random.Chance(0.5) ? NetworkMode.Datagrams : NetworkMode.Connections,
            Scheduling = (SchedulingKind)random.Below(Enum.GetValues<SchedulingKind>().Length),
            SchedulingDepth = random.Below(30),
            LatencyMicroseconds = latency,
            LatencyTailMicroseconds = tail,
            Regions = regions,
            FlushMicroseconds = flush,
            DamagedNodesMax = damaged,
            Faults = DrawClasses(random),
            FaultIntervalMilliseconds = random.LogBetween(500, 10_000),
            ClientsPerSession = random.Chance(0.5) ? 1 : (int)random.Between(2, 4),
            VersionWindowMilliseconds = random.LogBetween(10, 10_000),
            CompactionDeadPercent = (int)random.Between(10, 90),

            // A forwarded write takes two round trips: with less time for it none would ever be known to be done.
            WriteTimeoutMilliseconds = Math.Max(random.LogBetween(100, 20_000), 4 * broadcast),
            SessionTimeoutMilliseconds = random.Chance(0.5) ? random.LogBetween(1_000, 60_000) : 600_000,
            IsDeep = seed % 20 == 0,
            IsMostlyPuts = random.Chance(0.1),
            HasSmallSnapshotRanges = seed % 3 == 0,
            LogFlushesMax = random.Chance(0.6) ? (int)random.Between(2, 4) : 1,
        };
        config = HasNoVersionWindow(seed) ? config with { VersionWindowMilliseconds = 0 } : config;
        return HasVerySlowDisks(seed) ? WithFlushesThatOverlap(config) : config;
    }

    /// <summary>Draws settings as the swarm does, for clusters that can stand lost disks, and makes the disks their
    /// main trouble.</summary>
    public static SimulationConfig Disks(ulong seed)
    {
        SimulationConfig swarm = Swarm(seed);
        int nodes = Math.Max(3, swarm.Nodes);
        return swarm with
        {
            Nodes = nodes,
            Regions = Math.Min(swarm.Regions, nodes),
            DamagedNodesMax = (nodes - 1) / 2,
            LogBytesMax = 8L << 30,
            Faults = (swarm.Faults & (FaultClasses.Kills | FaultClasses.Pauses))
                | FaultClasses.DiskDamage | FaultClasses.DiskTrouble | FaultClasses.PowerLosses,
        };
    }

    /// <summary>Draws settings as the swarm does, with few operations, few heartbeats and faults at short intervals:
    /// more plans of faults are tried in the same time.</summary>
    public static SimulationConfig Sparse(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 2);
        SimulationConfig swarm = Swarm(seed);
        long heartbeat = Math.Max(swarm.HeartbeatMilliseconds, random.LogBetween(40, 200));
        long electionMin = heartbeat * random.Between(3, 8);
        return swarm with
        {
            OperationsPerSecond = (int)random.Between(15, 28),
            HeartbeatMilliseconds = heartbeat,
            ElectionTimeoutMinMilliseconds = electionMin,
            ElectionTimeoutMaxMilliseconds = electionMin * 2,
            FaultIntervalMilliseconds = random.LogBetween(300, 4_000),
        };
    }

    /// <summary>Draws settings as the swarm does, for three nodes that are cut off and killed all the time, also in
    /// crash loops, with several groups over logs of the smallest segments, given up after every few entries.</summary>
    /// <remarks>Entries that were never committed are then often the first that a log has kept, and are overwritten;
    /// and processes start between one compaction and the next.</remarks>
    public static SimulationConfig Restless(ulong seed)
    {
        const int NodeCount = 3;
        RandomStream random = new(seed, RandomPurpose.Groups, 1);
        SimulationConfig swarm = SwarmOfOneGroup(seed);
        long heartbeat = Math.Max(swarm.HeartbeatMilliseconds, random.LogBetween(40, 150));
        long electionMin = heartbeat * random.Between(3, 8);
        return swarm with
        {
            Nodes = NodeCount,
            Regions = Math.Min(swarm.Regions, NodeCount),
            Groups = 2 + random.Below(2),
            GroupPhaseMilliseconds = random.LogBetween(2_000, 8_000),
            GroupRatio = (int)random.LogBetween(200, 1_000),
            OperationsPerSecond = (int)random.Between(25, 50),
            PaddingBytes = (int)random.LogBetween(800, 2_000),
            HeartbeatMilliseconds = heartbeat,
            ElectionTimeoutMinMilliseconds = electionMin,
            ElectionTimeoutMaxMilliseconds = electionMin * 2,
            CheckpointLogBytes = random.LogBetween(1, 64),
            LogBytesMax = 8L << 30,
            TrailingEntries = 0,
            PageSizeBits = 13,
            SegmentSizeBits = 13,
            DamagedNodesMax = 0,
            Faults = (swarm.Faults & (FaultClasses.PowerLosses | FaultClasses.Transfers | FaultClasses.Pauses))
                | FaultClasses.Kills | FaultClasses.Partitions,
            HasCrashLoops = true,
            FaultIntervalMilliseconds = random.LogBetween(300, 800),
            ValueCacheBytesMax = random.LogBetween(1, 64 << 10),
            IsDeep = false,
        };
    }

    /// <summary>Draws settings as the sparse ones, for clusters whose members come and go, over logs that are soon
    /// given up: who comes back gets a snapshot.</summary>
    public static SimulationConfig Members(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Groups, 2);
        SimulationConfig sparse = Sparse(seed);
        int nodes = Math.Max(3, sparse.Nodes);
        long checkpoint = random.LogBetween(512, 16 << 10);
        return sparse with
        {
            Nodes = nodes,
            Regions = Math.Min(sparse.Regions, nodes),
            CheckpointLogBytes = checkpoint,
            LogBytesMax = checkpoint * random.Between(4, 16),
            TrailingEntries = random.LogBetween(1, 100) - 1,
            DamagedNodesMax = 0,
            HasPairs = IsOfSecondSixteen(seed),
            Faults = (sparse.Faults & ~FaultClasses.DiskDamage) | FaultClasses.Members | FaultClasses.Kills,
        };
    }

    /// <summary>Draws settings as for members that come and go, for groups with witnesses, or that want the data on two
    /// nodes at least.</summary>
    public static SimulationConfig Witnesses(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Groups, 5);
        SimulationConfig config = Members(seed) with
        {
            Witnesses = random.Chance(0.8) ? 1 + random.Below(2) : 0, DataCopiesMin = random.Chance(0.7) ? 1 : 2,
            AcknowledgedCopies = random.Chance(0.7) ? 1 : 2,
        };
        return IsOfSecondSixteen(seed) ? WithLateMessages(config) : config;
    }

    // A witness that was away for a moment then lacks what its leader has given up, and hears again what it was told
    // before.
    private static SimulationConfig WithLateMessages(SimulationConfig config)
    {
        RandomStream random = new(config.Seed, RandomPurpose.Groups, 6);
        long checkpoint = random.LogBetween(64, 512);
        return config with
        {
            Witnesses = Math.Max(1, config.Witnesses),
            CheckpointLogBytes = checkpoint,
            LogBytesMax = 8 * checkpoint,
            TrailingEntries = random.Below(3),
            PaddingBytes = 0,
            Network = NetworkMode.Datagrams,
            Faults = FaultClasses.Kills | FaultClasses.Partitions | FaultClasses.Messages
                | (config.Faults & FaultClasses.Members),
        };
    }

    /// <summary>Draws settings as the sparse or the restless ones, for groups with leases, where nodes stop, lose each
    /// other and hand leadership over: what makes a lease lie if anything does.</summary>
    public static SimulationConfig Leases(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Groups, 3);
        SimulationConfig others = random.Chance(0.3) ? Restless(seed) : Sparse(seed);
        SimulationConfig leases = others with
        {
            LeaseMilliseconds = Math.Max(1, others.ElectionTimeoutMinMilliseconds * random.Between(20, 99) / 100),
            HasPairs = true,
            Faults = others.Faults | FaultClasses.Kills | FaultClasses.Pauses | FaultClasses.Partitions
                | FaultClasses.Clocks | FaultClasses.Transfers,
        };

        // A lease lies by what is on its way: there is always something if that takes a good part of a heartbeat.
        return random.Chance(0.5) ? leases : leases with
        {
            LatencyMicroseconds = leases.HeartbeatMilliseconds * 1_000 / random.Between(3, 20),
            WriteTimeoutMilliseconds = Math.Max(
                leases.WriteTimeoutMilliseconds, 4 * leases.HeartbeatMilliseconds),
        };
    }

    /// <summary>Draws settings as for leases, with clocks that run fast or slow by as much as leases may allow
    /// for.</summary>
    public static SimulationConfig Drift(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Groups, 7);
        SimulationConfig leases = Leases(seed);
        return leases with
        {
            ClockDriftPartsPerMillion = (int)random.Between(100_000, 250_000),
            LeaseMilliseconds = leases.ElectionTimeoutMinMilliseconds * random.Between(80, 99) / 100,
        };
    }

    /// <summary>Draws settings as for witnesses, with members in two or three regions: rules ask for copies in them,
    /// and in most runs some are preferred for the leader.</summary>
    public static SimulationConfig Regions(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Groups, 8);
        int rules = Enum.GetValues<RegionRule>().Length;
        return Witnesses(seed) with
        {
            NamedRegions = 2 + random.Below(2),
            CommitRegions = (RegionRule)random.Below(rules),
            AcknowledgedRegions = (RegionRule)random.Below(rules),
            HasPriorities = random.Chance(0.7),
        };
    }

    /// <summary>Draws settings of one of the other ways to draw: a quarter of the seeds as the sparse ones, a quarter
    /// as the swarm, a quarter as the restless ones, an eighth each with leases and with members that come and go,
    /// of these every second with witnesses.</summary>
    public static SimulationConfig Mixed(ulong seed) => (seed % 8) switch
    {
        0 or 4 => Swarm(seed),
        2 or 6 => Restless(seed),
        3 => Leases(seed),
        7 => seed % 16 == 7 ? Members(seed) : Witnesses(seed),
        _ => Sparse(seed),
    };

    // As by default. None of the seeds that are kept is among them.
    private static bool HasNoVersionWindow(ulong seed) => seed % 13 == 11;

    private static bool HasVerySlowDisks(ulong seed) => seed % 64 == 16;

    // Several flushes are then under way for most of the time, also when the power goes.
    private static SimulationConfig WithFlushesThatOverlap(SimulationConfig config) => config with
    {
        Clients = Math.Max(16, config.Clients),
        OperationsPerSecond = 200,
        LogFlushesMax = Math.Max(2, config.LogFlushesMax),
        Faults = (config.Faults & (FaultClasses.DiskDamage | FaultClasses.Kills)) | FaultClasses.PowerLosses
            | FaultClasses.DiskTrouble,
    };

    // Half of the seeds of each profile that others are mixed of by the remainder of the seed.
    private static bool IsOfSecondSixteen(ulong seed) => seed / 16 % 2 == 1;

    // Each class in every second run, and at least two: fewer show nothing new.
    private static FaultClasses DrawClasses(RandomStream random)
    {
        FaultClasses classes;
        do
        {
            classes = (FaultClasses)random.Below((int)FaultClasses.All + 1);
        }
        while (System.Numerics.BitOperations.PopCount((uint)classes) < 2);

        return classes;
    }
}
