using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Repair;

/// <summary>Damages the tables and manifests of running nodes, beside the planned faults. Enough nodes are spared
/// that a repair is always possible in the end.</summary>
internal sealed class TableFaults(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;
    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.TableDamage);

    /// <summary>Draws stores and logs with many small files, little cache, crashes and full disks.</summary>
    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.TableDamage, 1);
        return new SimulationConfig
        {
            Seed = seed,
            Nodes = 3,
            Subject = random.Chance(0.2) ? SubjectKind.Log : SubjectKind.Store,
            OperationsPerSecond = 20,
            RegisterKeys = 48,
            PaddingBytes = (int)random.LogBetween(50, 600),
            CheckpointLogBytes = random.LogBetween(2 << 10, 16 << 10),
            TrailingEntries = random.Between(0, 64),
            ValueCacheBytesMax = random.LogBetween(1, 32 << 10),
            HasSlowMachine = random.Chance(0.3),
            Faults = FaultClasses.Kills | FaultClasses.Partitions | FaultClasses.DiskTrouble,
            TableDamageMilliseconds = random.LogBetween(500, 4_000),
            ScrubIntervalMilliseconds = random.LogBetween(1_000, 20_000),
        };
    }

    public void ScheduleNext()
    {
        SimulationConfig config = cluster.Config;
        if (config is { TableDamageMilliseconds: > 0, Nodes: > 1 }
            && _random.Exponential(config.TableDamageMilliseconds * Millisecond) is var delay
            && cluster.Now + delay < config.SafetyMilliseconds * Millisecond)
        {
            SimulatedCallback.After(cluster, delay, Strike);
        }
    }

    private void Strike()
    {
        ScheduleNext();

        // With tight disks or purges, a spared node may fall behind every log, so only a majority surely has the state.
        int victims = (cluster.Nodes.Count - 1) / (cluster.Config.HasTightDisks || cluster.Config.HasPurges ? 2 : 1);
        if (victims == 0)
        {
            return;
        }

        SimulatedNode node = cluster.Nodes[1 + _random.Below(victims)];
        Manifest? manifest = node.Process?.Replicas[0].Group.Repair?.Engine.Store.Current;

        // The newest adopted file may also hold entries after the checkpoint. A start refuses damage to those.
        Table? shared = cluster.Config.HasPayloadFiles ? manifest?.ValueFiles.LastOrDefault() : null;
        if (manifest?.AllTables.Where(table => !table.Info.IsInline && table != shared).ToArray()
            is not [_, ..] tables)
        {
            return;
        }

        try
        {
            Damage(node, tables[_random.Below(tables.Length)]);
        }
        catch (StorageFailedException)
        {
            // The file is gone already, or a planned fault of the disk came first.
        }

        if (_random.Chance(0.2))
        {
            SimulatedCallback.After(node.Process!, _random.Exponential(100 * Millisecond), () =>
            {
                node.LosePower();
                node.StartAt(cluster.Now);
            });
        }
    }

    private void Damage(SimulatedNode node, Table table)
    {
        (long offset, int bit, int kind) = (_random.Below(table.Info.Length), _random.Below(8), _random.Below(8));
        string path = kind == 0 ? FilePath.Combine(FilePath.Parent(table.Path), ManifestForm.FileName) : table.Path;
        cluster.Write($"{node.Number}: {path} {(kind == 1 ? "is deleted" : "has a flipped bit")}");
        if (kind == 1)
        {
            node.Disk.Files.Delete(path);
        }
        else if (node.Disk.FlipBit(path, offset, bit) && kind is 2 or 3)
        {
            // As if an operator had put the file back.
            SimulatedCallback.After(
                node.Process!, _random.Below(1000 * Millisecond), () => node.Disk.FlipBit(path, offset, bit));
        }
    }
}
