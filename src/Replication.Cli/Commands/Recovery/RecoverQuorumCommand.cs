using System.Globalization;
using Replication.Cli.Settings;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Lets one node go on alone after a majority is lost for good; says first what that may cost.</summary>
internal static class RecoverQuorumCommand
{
    public static async Task<ExitCode> ExecuteAsync(NodeSettings settings, int epoch)
    {
        IFileSystem files = await OfflineDirectory.OpenAsync(settings);
        if (settings.AcceptDataLoss == Guid.Empty)
        {
            QuorumRecovery plan = QuorumRecovery.Plan(files, settings.Hosted);
            DirectoryReport.Inspected(plan.Found);
            await Console.Error.WriteLineAsync(plan.Describe());
            throw new NodeException(
                ExitCode.BadSetting,
                "--accept-data-loss is missing: nothing was changed. Run this on every surviving node, and continue "
                    + "with the one whose last entry has the highest term, then the highest index. Make sure that no "
                    + "other node ever restarts with its old directory. "
                    + (plan.LostGroups.Count == 0 ? ""
                    : "The placed groups listed above would be lost entirely. 'replication recover' keeps those that "
                        + "another survivor has. ")
                    + $"Then add --accept-data-loss {plan.Found.Identity.ClusterId}.");
        }

        string heading = string.Create(CultureInfo.InvariantCulture,
            $"{TimeProvider.System.GetUtcNow():u}, {Environment.UserName} on {Environment.MachineName}");
        QuorumRecovery done = QuorumRecovery.Execute(files, settings.AcceptDataLoss, heading, epoch, settings.Hosted);
        await Console.Error.WriteLineAsync(done.Describe());
        DirectoryReport.Recovered(done, Path.Combine(Path.GetFullPath(settings.DataDirectory), done.AuditFile));
        return ExitCode.Stopped;
    }
}
