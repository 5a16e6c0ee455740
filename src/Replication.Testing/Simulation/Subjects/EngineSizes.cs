using Replication.Sessions;
using Replication.Storage.Caching;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Tables;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Subjects;

/// <summary>Draws the sizes of an engine from the seed. They differ between nodes and between starts, so replicas
/// must agree whatever their files look like.</summary>
internal static class EngineSizes
{
    public static TableSizes TablesOf(SimulationConfig config, int node, int boots)
    {
        RandomStream random = new(config.Seed, RandomPurpose.TableSizes, ((long)boots << 32) + node);
        TableSizes sizes = random.Chance(0.25)
            ? TableSizes.Tiny with { TableBytes = (int)random.LogBetween(256, 1024), InlineBytes = 0 }
            : new TableSizes
            {
                BlockBytes = (int)random.LogBetween(64, 4 << 10),
                TableBytes = (int)random.LogBetween(2 << 10, 64 << 10),
                InlineBytes = (int)random.LogBetween(64, 2 << 10),
                LargeValueBytes = (int)random.LogBetween(64, 4 << 10),
                BaseLevelTables = (int)random.Between(1, 4),
                LevelRatio = (int)random.Between(2, 8),
                TopRuns = (int)random.Between(2, 6),
                Compresses = random.Chance(0.5),
            };

        // Each commit writes the bounds of every table, so a table for each long row would make a run slow.
        int least = (32 * config.KeyPaddingBytes) + (4 * config.PaddingBytes);
        sizes = sizes with { TableBytes = Math.Max(sizes.TableBytes, least), PayloadFlushBytes = int.MaxValue };
        return !config.HasPayloadFiles ? sizes : sizes with
        {
            LargeValueBytes = Math.Min(sizes.LargeValueBytes, 200),
            PayloadFlushBytes = (int)random.LogBetween(32, 1024),
        };
    }

    /// <summary>Draws when an engine spills. Some starts keep the default, and never do.</summary>
    public static ApplyBudget? BudgetOf(SimulationConfig config, int node, int boots)
    {
        RandomStream random = new(config.Seed, RandomPurpose.Spills, ((long)boots << 32) + node);
        long spillBytes = random.LogBetween(64, 1024);
        long memtableBytes = random.Chance(0.5) ? random.LogBetween(256, 16 << 10) : long.MaxValue;
        return config.Spills && random.Chance(0.8) ? new ApplyBudget(spillBytes, memtableBytes) : null;
    }

    /// <summary>Creates the cache that all groups of a process share.</summary>
    public static BlockCache CacheOf(SimulationConfig config, int node)
    {
        // A larger cache holds no more of a run's data, and allocating its slabs at each start is slow.
        const long MaxBytes = 512 << 10;
        RandomStream random = new(config.Seed, RandomPurpose.OpenFiles, node);
        return new BlockCache(Math.Min(config.ValueCacheBytesMax, MaxBytes), (int)random.LogBetween(1, 64));
    }

    /// <summary>Draws limits that are small enough for evictions, in the runs of every profile.</summary>
    public static SessionLimits SessionLimitsOf(SimulationConfig config)
    {
        RandomStream random = new(config.Seed, RandomPurpose.Stamps);
        return new()
        {
            MaxRecentBytes = (int)random.LogBetween(256, config.HasStampingClients ? 32 << 10 : 1 << 10),
            MinRecentBytes = config.HasStampingClients ? 128 : 4 << 10,
            MaxResenders = (int)random.Between(1, 8),
        };
    }
}
