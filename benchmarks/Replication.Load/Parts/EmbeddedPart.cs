using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Compares a custom state machine on this library and on dotNext.</summary>
internal static class EmbeddedPart
{
    public static async Task RunAsync(PartRun run)
    {
        run.Versions.Add($"dotNext {typeof(DotNext.Net.Cluster.ICluster).Assembly.GetName().Version!.ToString(3)}");
        using EmbeddedCluster replication = new("replication", run.Folder);
        using EmbeddedCluster dotNext = new("dotnext", run.Folder);
        EmbeddedCluster[] clusters = [replication, dotNext];
        foreach (EmbeddedCluster cluster in clusters)
        {
            await cluster.LoadAsync(run.Seconds(30));
        }

        foreach (EmbeddedCluster cluster in run.InTurn(5, clusters))
        {
            run.Record($"embedded/{cluster.Library}", await cluster.LoadAsync(run.Seconds(2)));
        }
    }
}
