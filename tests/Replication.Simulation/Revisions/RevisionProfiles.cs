using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Revisions;

/// <summary>Draws the settings of stores with revisions.</summary>
internal static class RevisionProfiles
{
    private const int ChunkBytesMax = 16 << 10;

    /// <summary>Draws clusters for <see cref="StoreClients"/>.</summary>
    public static SimulationConfig History(ulong seed) => seed % 5 == 0 ? Outages(seed) : Faulty(seed);

    /// <summary>Turns revisions on, if the run has a store on the built-in engine.</summary>
    public static SimulationConfig WithRevisions(SimulationConfig config)
    {
        if (config.Subject is SubjectKind.Log or SubjectKind.Machine or SubjectKind.Geo or SubjectKind.Mesh
                or SubjectKind.Streams or SubjectKind.Recovery
            || config.HasCustomEngine)
        {
            return config;
        }

        RandomStream random = new(config.Seed, RandomPurpose.Knobs, 8);

        // Large values would take too many small chunks.
        int chunkBytesMin = config.HasSizedValues ? ChunkBytesMax : Math.Max(128, config.PaddingBytes / 2);
        config = config with
        {
            Revisions = random.Chance(0.25) ? RevisionMode.FromOldData : RevisionMode.On,
            HistoryChunkBytes = random.Chance(0.2)
                ? ChunkBytesMax : (int)random.LogBetween(chunkBytesMin, ChunkBytesMax),
            MaxHistoryAgeMilliseconds = random.Chance(0.5) ? random.LogBetween(1_000, 30_000) : 3_600_000,
            MaxHistoryBytes = random.LogBetween(8 << 10, config.HasSmallSnapshotRanges ? 16 << 10 : 512 << 10),
            MaxHeldHistoryBytes = random.LogBetween(1 << 10, 128 << 10),
            ValueCacheBytesMax = random.Chance(0.4) ? random.LogBetween(1, 64 << 10) : config.ValueCacheBytesMax,
        };
        return config.HasResourceDrill ? DrillSettings.WithPreconditions(config) : config;
    }

    /// <summary>Draws a fifth of those: clusters that lose their quorum for longer than a time to live.</summary>
    internal static SimulationConfig Outages(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 9);
        int nodes = ((int[])[1, 3, 3, 3, 5])[random.Below(5)];
        SimulationConfig config = SimulationProfiles.Standard(seed) with { Subject = SubjectKind.History };
        return config with
        {
            HasOutages = true,
            Revisions = RevisionMode.On,
            Nodes = nodes,
            Witnesses = nodes > 1 && random.Chance(0.3) ? 1 : 0,
            Clients = 16,
            OperationsPerSecond = 60,
            RegisterKeys = 48,
            IsDeep = false,
        };
    }

    private static SimulationConfig Faulty(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Knobs, 7);
        SimulationConfig config = random.Below(6) switch
        {
            0 or 1 => SimulationProfiles.Members(seed),
            2 => SimulationProfiles.Regions(seed),
            3 => SimulationProfiles.Leases(seed),
            4 => SimulationProfiles.Drift(seed),
            _ => SimulationProfiles.Sparse(seed),
        };
        return WithRevisions(config with { Subject = SubjectKind.History }) with
        {
            Revisions = RevisionMode.On,
            Groups = 1,
            Clients = (int)random.Between(8, 20),
            OperationsPerSecond = (int)random.Between(30, 60),
            RegisterKeys = (int)random.Between(12, 48),
            PaddingBytes = (int)random.LogBetween(8, 600),
            HasSlowMachine = random.Chance(0.3),
            ReadTimeoutMilliseconds = config.ElectionTimeoutMinMilliseconds * random.Between(1, 3),
            MaxLeases = random.Chance(0.15) ? 8 : int.MaxValue,
            Faults = config.Faults | FaultClasses.Partitions | FaultClasses.Kills | FaultClasses.Pauses,
            IsDeep = false,

            // An entry that exceeds both history limits leaves no record, and the checkers need every change.
            MaxHeldHistoryBytes = random.LogBetween(64 << 10, 128 << 10),
        };
    }
}
