using System.CommandLine;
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
        "--output", "DIRECTORY", "save the lost writes of each store and log here, in files that 'import' accepts",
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

        IReadOnlyList<GroupDivergence> reports =
            await StandbyCommands.WaitAsync(context, "Failing back", standby.FailbackAsync(), before.Peer);
        bool isChanged = before.Role != GeoRole.Standby || before.IsFailingBack || !reports.All(
            each => before.Groups.Any(own => own.Name == each.Group && own.Reports.Contains(each.Report)));
        LostWrites[] lost = LostWrites.Of(reports, before);
        for (int i = 0; directory is not null && i < lost.Length; i++)
        {
            lost[i] = lost[i] with { File = Path.Combine(directory, lost[i].FileNameIn(before.ClusterId)) };
            await Terminal.WithProgressAsync($"Saving '{lost[i].Name}'", SaveAsync(context, lost[i]));
        }

        string outcome = isChanged
            ? $"This cluster is the standby of {before.Peer}.{(lost.Length == 0 ? " No write was lost." : "")}"
            : "Nothing changed: this cluster is already the standby. " + (lost.Length == 0
                ? "To fail back a former primary, give its --endpoints."
                : "This is the report of its last failback.");
        StandbyCommands.Print(
            context,
            [outcome, .. lost.Length == 0 ? [] : LostWrites.Describe(lost)],
            new JsonObject { ["changed"] = isChanged, ["lost"] = LostWrites.ToJson(lost) });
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

        await ReportFile.WriteAsync(reports, lost.File!, Output.Name);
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
