using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Says what a data directory holds and whether every checksum fits, and removes what a crash left.</summary>
internal static class InspectCommand
{
    public static async Task<ExitCode> InspectAsync(NodeSettings settings)
    {
        IFileSystem files = await OfflineDirectory.OpenAsync(settings);
        DataDirectoryInspection found = await Terminal.WithProgressAsync("Verifying checksums",
            Task.Run(() => DataDirectoryInspection.Read(files, settings.Hosted)));
        Report(found);
        return found.Findings.Count == 0 ? ExitCode.Stopped : throw new NodeException(
            ExitCode.LeftByCrash, "A crash left incomplete writes; no durable data is missing. To remove them, "
                + $"start the node or run {Tool.Name} repair.");
    }

    public static async Task<ExitCode> RepairAsync(NodeSettings settings)
    {
        IFileSystem files = await OfflineDirectory.OpenAsync(settings);
        Report(await Terminal.WithProgressAsync("Repairing",
            Task.Run(() => DataDirectoryInspection.Repair(files, settings.Hosted))));
        return ExitCode.Stopped;
    }

    private static void Report(DataDirectoryInspection found)
    {
        DirectoryReport.Inspected(found);
        if (found.Stop is { } stop)
        {
            Console.Error.WriteLine(DataText.Printable(stop.Explain(found.Identity.NodeId)));
        }

        if (found.IsDamaged && found.Findings.All(each => each.Kind != FileFindingKind.Damage || each.IsDropMark))
        {
            throw new NodeException(
                ExitCode.Corrupted,
                "This node has deleted a group's tables to make room for a new copy (see above); nothing was changed. "
                    + "Start the node, and it copies the group from another member.");
        }

        if (found.IsDamaged && !found.Findings.Any(QuorumRecovery.StopsNode))
        {
            throw new NodeException(
                ExitCode.Corrupted,
                "Stored data is corrupted (see above); nothing was changed. Check the disk, then start the node. It "
                    + "rebuilds a damaged group from a healthy member when a read or its scrub meets the damage; "
                    + "--scrub-interval 1m makes that sooner. Without a healthy member, restore a backup, or save "
                    + "what is intact with 'replication salvage'.");
        }

        if (found.IsDamaged)
        {
            int node = found.Identity.NodeId.Value;
            throw new NodeException(
                ExitCode.Corrupted,
                $"Durable data is corrupted (see above); nothing was changed. The node cannot start, and "
                    + $"only the other members have the lost data. Keep the directory for analysis, start an "
                    + $"empty node ({Tool.Name} run --wait-for-bootstrap true --cluster-id {found.Identity.ClusterId} "
                    + $"--listen …), and run 'replication node replace {node} ADDRESS'. Without another member, save "
                    + "what is intact with 'replication salvage'.");
        }
    }
}
