using System.CommandLine;
using System.Runtime.ExceptionServices;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Parsing;
using Replication.Primitives;
using Replication.Storage.Files;

namespace Replication.Cli.Commands;

/// <summary>Makes a former primary the standby, and reports the writes that it lost.</summary>
internal static class FailbackCommand
{
    private static readonly Option<string> Output = CommandLine.Option(
        "--output", "DIRECTORY", "save the lost writes of each store and log here, for 'import DIRECTORY'",
        SettingText.Path);

    public static Command Create() => StandbyCommands.Define(
        new("failback", "Make this former primary the standby, and report lost writes.") { Output, Confirmation.Yes },
        ExecuteAsync);

    private static async Task ExecuteAsync(ClientContext context, StandbyCluster standby)
    {
        StandbyStatus before = await StandbyCommands.GetPairedStatusAsync(standby);
        Confirmation.Require(
            context.Arguments,
            $"{StandbyText.Summary(before)} A failback replaces this cluster's data with that of {before.Peer}. Writes "
            + "that only this cluster has are saved in divergence reports, and then removed.");
        string? directory = context.Arguments.GetValue(Output);
        if (directory is not null)
        {
            CreateDirectory(directory);
        }

        (IReadOnlyList<GroupDivergence> reports, LinkException? stall) =
            await StandbyCommands.WaitAsync(context, "Failing back", standby.TryFailbackAsync(), before.Peer);
        ILookup<string, DivergenceReport> known = before.Groups
            .SelectMany(group => group.Reports, (group, report) => (group.Name, Report: report))
            .ToLookup(each => each.Name, each => each.Report);
        HashSet<string> kept = [.. before.KeptCopies.Select(copy => copy.Name)];
        bool isChanged = before.Role != GeoRole.Standby || before.IsFailingBack || !reports.All(
            each => known[each.Group].Contains(each.Report) || kept.Contains(PartitionName.StoreOf(each.Group)));
        LostWrites[] lost = LostWrites.Of(reports, await standby.GetStatusAsync());
        ExceptionDispatchInfo? failure = stall is null ? null : ExceptionDispatchInfo.Capture(stall);
        for (int i = 0; directory is not null && i < lost.Length; i++)
        {
            LostWrites saved = lost[i] with { File = Path.Combine(directory, lost[i].FileNameIn(before.ClusterId)) };
            try
            {
                await Terminal.WithProgressAsync($"Saving '{saved.Name}'", SaveAsync(context, saved));
                lost[i] = saved;
            }
            catch (ReplicationException error)
            {
                // One store must not cost the others their files.
                failure ??= ExceptionDispatchInfo.Capture(error);
            }
        }

        string outcome = stall is not null ? "The failback is not finished. Repeat it for the remaining reports."
            : isChanged
            ? $"This cluster is the standby of {before.Peer}.{(lost.Length == 0 ? " No write was lost." : "")}"
            : "Nothing changed: this cluster is already the standby. " + (lost.Length == 0
                ? "To fail back a former primary, give its --endpoints."
                : "This is the report of its last failback.");
        StandbyCommands.Print(
            context,
            [outcome, .. lost.Length == 0 ? [] : LostWrites.Describe(lost)],
            new JsonObject { ["changed"] = isChanged, ["lost"] = LostWrites.ToJson(lost) });
        failure?.Throw();
    }

    // A file's name identifies its reports, and it appears only when it is whole.
    private static async Task SaveAsync(ClientContext context, LostWrites lost)
    {
        if (File.Exists(lost.File))
        {
            return;
        }

        List<KeptReport> reports = [];
        foreach ((string group, DivergenceReport report) in lost.Reports)
        {
            GroupLinks links = context.Client.Links(group);
            int? partition = PartitionName.TryParse(group, out PartitionName name) ? name.Index : null;
            reports.Add(new(links, report, partition, (await links.GetStatusAsync()).Revision));
        }

        await ReportFile.WriteAsync(reports, lost.Name, lost.File!, Output.Name);
    }

    private static void CreateDirectory(string path)
    {
        try
        {
            PrivateFiles.CreateDirectory(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(
                ExitCode.BadSetting, $"--output {path} cannot be created: {e.Message} Nothing was changed.", e);
        }
    }
}
