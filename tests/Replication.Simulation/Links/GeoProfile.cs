using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Links;

/// <summary>How the primary may change in a run. Every mode has switchovers.</summary>
internal enum FailoverMode
{
    None,
    Forced,
    Arbiter,
}

/// <summary>Draws the settings that the clusters of a <see cref="GeoRun"/> share.</summary>
internal static class GeoProfile
{
    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 20);

        // With much data and a short log, a restarted follower needs a Raft snapshot while its cluster is seeding.
        bool isLarge = random.Chance(0.3);
        long checkpoint = isLarge ? 2 << 10 : random.LogBetween(8 << 10, 128 << 10);
        return new SimulationConfig
        {
            Seed = seed,
            Subject = SubjectKind.Geo,
            Revisions = RevisionMode.On,
            Nodes = isLarge || random.Chance(0.5) ? 3 : 1,
            PaddingBytes = isLarge ? 300 : 0,
            Clients = 1,
            SafetyMilliseconds = 25_000,
            OperationsPerSecond = (int)random.Between(15, 30),
            HeartbeatMilliseconds = 100,
            WriteTimeoutMilliseconds = 3_000,
            ReadTimeoutMilliseconds = 1_000,
            FlushMicroseconds = random.LogBetween(200, 10_000),
            CheckpointLogBytes = checkpoint,
            LogBytesMax = 4 * checkpoint,
            TrailingEntries = random.Below(3),
            MaxHistoryBytes = random.LogBetween(16 << 10, 512 << 10),
            MaxHeldHistoryBytes = random.LogBetween(16 << 10, 512 << 10),
            ClockDriftPartsPerMillion = random.Chance(0.5) ? 50 : 200_000,
            FaultIntervalMilliseconds = random.Between(4_000, 12_000),
            Faults = FaultClasses.Kills | FaultClasses.PowerLosses | FaultClasses.Pauses | FaultClasses.Clocks
                | (random.Chance(0.5) ? FaultClasses.Partitions | FaultClasses.Transfers : FaultClasses.None),
        };
    }

    /// <summary>Draws a <see cref="MeshRun"/>. Its clocks stay close, because a large skew pauses the link.</summary>
    public static SimulationConfig DrawMesh(ulong seed)
    {
        SimulationConfig config = Draw(seed);
        return config with
        {
            Subject = SubjectKind.Mesh,
            ClockDriftPartsPerMillion = 50,
            Faults = config.Faults & ~FaultClasses.Clocks,
        };
    }

    public static SimulationConfig DrawEtcd(ulong seed) => Draw(seed) with { HasEtcdClients = true };

    /// <summary>Draws a <see cref="MishapRun"/>. A short history makes standbys copy snapshots.</summary>
    public static SimulationConfig DrawMishaps(ulong seed) => Draw(seed) with
    {
        HasLinkMishaps = true,
        SafetyMilliseconds = 45_000,
        OperationsPerSecond = 12,
    };

    /// <summary>Draws a <see cref="StandbyRun"/>: a catalog and two to four stores in each cluster. Every
    /// fourth seed also deletes and recreates a store.</summary>
    public static SimulationConfig DrawStandby(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 27);
        SimulationConfig config = Draw(seed);
        int scratchGroups = seed % 4 == 3 ? 5 : 0;
        return config with
        {
            HasStandbyCluster = true,
            Groups = (random.Chance(0.7) ? 3 : (int)random.Between(4, 5)) + scratchGroups,
            ScratchGroups = scratchGroups,
            Nodes = random.Chance(0.5) ? 3 : 1,
            PaddingBytes = 0,
            ClockDriftPartsPerMillion = seed % 2 == 0 ? 200_000 : config.ClockDriftPartsPerMillion,
            SafetyMilliseconds = 35_000,
            OperationsPerSecond = 8,
            CheckpointLogBytes = 4 * config.CheckpointLogBytes,
            LogBytesMax = 4 * config.LogBytesMax,
            FaultIntervalMilliseconds = random.Between(6_000, 20_000),
            Faults = config.Faults | FaultClasses.Partitions | FaultClasses.Transfers,
        };
    }

    public static FailoverMode ModeOf(ulong seed) =>
        seed % 7 == 0 ? FailoverMode.None : seed % 2 == 0 ? FailoverMode.Arbiter : FailoverMode.Forced;
}
