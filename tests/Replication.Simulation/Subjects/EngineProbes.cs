using Replication.Storage.Manifests;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Subjects;

/// <summary>Counts the layouts that engines had when they were opened or compared.</summary>
internal static class EngineProbes
{
    public static void Note(ProbeCounts probes, ManifestStore store)
    {
        TableTree[] trees = store.Current.Trees;
        Count(Probe.InlineTable, trees.SelectMany(tree => tree.Tables).Any(table => table.Info.IsInline));
        Count(Probe.EveryLevelInUse, trees.Any(tree => tree.TablesAt(1).Length > 0));
        Count(Probe.ValueFile, store.Current.ValueFiles.Length > 0);
        Count(Probe.PayloadFileAdopted, trees.SelectMany(tree => tree.Segments).Any(table => table.UsesValueFiles));
        Count(Probe.SeveralSegments, trees.Any(tree => tree.Segments.Length > 1));
        Count(Probe.BlockEvicted, store.Folder.Cache.Evictions > 0);
        Count(Probe.DescriptorEvicted, store.Folder.Cache.OpenFiles.Evictions > 0);

        void Count(Probe probe, bool isReached)
        {
            if (isReached)
            {
                probes.Reached(probe);
            }
        }
    }
}
