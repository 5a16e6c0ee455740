using System.Numerics;
using Replication.Kv.Machine;
using Replication.Simulation.Repair;
using Replication.Simulation.Revisions;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation;

/// <summary>Profiles that add one feature to the clusters of <see cref="SimulationProfiles"/>.</summary>
internal static class FeatureProfiles
{
    // A register's key has a letter and up to two digits besides its padding.
    private const int NameBytesMax = 3;

    /// <summary>Draws values of every size, long keys, and a cache much smaller than the data.</summary>
    public static SimulationConfig Sizes(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 3);
        int keyBytes = random.Below(16) switch
        {
            < 8 => NameBytesMax,
            < 12 => 1 << (int)random.Between(3, 10),
            < 15 => 4096,
            _ => KeyValueFormat.KeyBytesMax,
        };
        SimulationConfig config = OneGroup(seed, random) with
        {
            ValueBytesMax = random.Chance(0.3) ? KeyValueFormat.ValueBytesMax : (int)random.LogBetween(6_000, 70_000),
            KeyPaddingBytes = keyBytes - NameBytesMax,
            RegisterKeys = (int)random.Between(24, 64),
            OperationsPerSecond = keyBytes == KeyValueFormat.KeyBytesMax ? 3 : 15,
            ValueCacheBytesMax = random.LogBetween(8 << 10, 64 << 10),
            PaddingBytes = 0,
            HasSmallSnapshotRanges = false,
            IsDeep = false,
        };
        int pageBits = BitOperations.Log2((uint)config.CommandBytesMax) + 1;
        long checkpoint = random.LogBetween(8 << 10, 128 << 10);
        return config with
        {
            PageSizeBits = pageBits,
            SegmentSizeBits = pageBits + random.Below(2),
            CheckpointLogBytes = checkpoint,
            LogBytesMax = Math.Max(config.LogBytesMax, 8 * checkpoint),
        };
    }

    /// <summary>Draws replicated logs with records of every size.</summary>
    public static SimulationConfig Logs(ulong seed) =>
        Sizes(seed) with { Subject = SubjectKind.Log, KeyPaddingBytes = 0, OperationsPerSecond = 12 };

    /// <summary>Draws clusters that run an application's own state machine.</summary>
    public static SimulationConfig Machines(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 4);
        SimulationConfig config = OneGroup(seed, random) with { Subject = SubjectKind.Machine };

        // Commands are small: only a very short log makes a node that was away need a snapshot.
        return config.DamagedNodesMax > 0 ? config
            : config with { CheckpointLogBytes = 512, LogBytesMax = 4096, TrailingEntries = 0 };
    }

    /// <summary>Draws stores that run into their memory quota and their disk reserve.</summary>
    public static SimulationConfig Limits(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 6);
        SimulationConfig config = OneGroup(seed, random);
        return DrillSettings.WithPreconditions(config with
        {
            HasResourceDrill = true,
            IndexBytesMax = random.Between(2 << 10, 7 << 9),
            RegisterKeys = 64,
            ValueCacheBytesMax = random.LogBetween(1 << 10, 1 << 20),
            Faults = config.Faults | FaultClasses.DiskTrouble,
            IsDeep = false,
        });
    }

    /// <summary>Draws frequent, contested elections with slow disks and messages that arrive late or twice.</summary>
    public static SimulationConfig Elections(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 5);
        SimulationConfig config = new()
        {
            Seed = seed,
            OperationsPerSecond = 15,
            HeartbeatMilliseconds = 100,
            ElectionTimeoutMinMilliseconds = 300,
            ElectionTimeoutMaxMilliseconds = random.Between(320, 400),
            FlushMicroseconds = random.LogBetween(15_000, 40_000),
            LatencyTailMicroseconds = random.LogBetween(2_000, 20_000),
            Network = NetworkMode.Datagrams,
            Faults = FaultClasses.Kills | (random.Chance(0.5) ? FaultClasses.Messages : FaultClasses.DiskTrouble),
            HasCrashLoops = true,
            FaultIntervalMilliseconds = random.LogBetween(100, 400),
        };

        // After a pause, a leader takes the writes that waited, and hears of its successor before they are flushed.
        return random.Chance(0.6) ? config : config with
        {
            OperationsPerSecond = 60,
            Network = NetworkMode.Connections,
            Faults = FaultClasses.Pauses,
            HasCrashLoops = false,
            FaultIntervalMilliseconds = 500,
        };
    }

    private static SimulationConfig OneGroup(ulong seed, RandomStream random)
    {
        SimulationConfig config = random.Below(6) switch
        {
            0 or 1 => SimulationProfiles.Members(seed),
            2 => SimulationProfiles.Regions(seed),
            3 => SimulationProfiles.Leases(seed),
            _ => SimulationProfiles.Sparse(seed),
        };
        return config with
        {
            Groups = 1,
            HasSlowMachine = random.Chance(0.6),
            HasCustomEngine = random.Chance(0.3),
            WaitingBytesMax = random.LogBetween(1 << 10, 16 << 20),
            UnwrittenBytesMax = random.LogBetween(4 << 10, 4 << 20),
            ReadTimeoutMilliseconds = config.ElectionTimeoutMaxMilliseconds * random.Between(1, 8),
            PendingBytesMax = random.LogBetween(1 << 10, 4 << 20),
            MaxSharedBytes = random.LogBetween(1 << 10, 1 << 20),
        };
    }

    /// <summary>Draws clusters with crashes, and with snapshots, recycled segments or damaged tables.</summary>
    public static SimulationConfig Encryption(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Encryption, 1);
        SimulationConfig config = random.Below(4) switch
        {
            0 => SimulationProfiles.Members(seed),
            1 => SimulationProfiles.Restless(seed),
            2 => FeatureProfiles.Machines(seed),
            _ => TableFaults.Draw(seed),
        };
        config = config with
        {
            HasEncryption = true,
            HasCustomEngine = false,
            Faults = (config.Faults & ~FaultClasses.DiskDamage) | FaultClasses.Kills | FaultClasses.PowerLosses,
        };
        return config.Subject == SubjectKind.Store && random.Chance(0.7)
            ? RevisionProfiles.WithRevisions(config)
            : config;
    }

    /// <summary>Draws nodes that keep a long log, and read it back for lagging members.</summary>
    public static SimulationConfig LogRot(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.TableDamage, 2);
        SimulationConfig config = TableFaults.Draw(seed);
        return config with
        {
            Subject = random.Chance(0.3) ? SubjectKind.Machine : config.Subject,
            CheckpointLogBytes = random.LogBetween(8 << 10, 256 << 10),
            EntryCacheBytesMax = 1 << 10,
            LogFlushesMax = random.Chance(0.3) ? 3 : 1,
            Faults = FaultClasses.Kills | FaultClasses.Partitions,
            TableDamageMilliseconds = 0,
            LogDamageMilliseconds = random.LogBetween(500, 4_000),
        };
    }
}
