using System.CommandLine;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Cli.Commands;

/// <summary>Lets a node run again that has stopped because a recovery declared it lost.</summary>
internal static class OverrideStopCommand
{
    // Consent must be given each time, so it is not read from a configuration file or the environment.
    private static readonly Option<Guid?> Accept = CommandLine.Option<Guid?>(
        "--accept-two-clusters", "UUID", "the cluster that may run twice; without it, only the stop is shown",
        text => Guid.TryParse(text, out Guid id) ? id : throw new FormatException("the cluster's id is expected"));

    public static Command Create() =>
        new Command("override-stop", "UNSAFE: let a node run again although a recovery has declared it lost.")
            .WithSettings("DataDirectory", "EncryptionKey").With(Accept).WithConfig().WithHiddenSettings()
            .Runs(ExecuteAsync);

    private static async Task<ExitCode> ExecuteAsync(ParseResult parsed)
    {
        using DataDirectory directory =
            DataDirectory.OpenOffline(await OfflineDirectory.OpenAsync(SettingSources.Read(parsed)));
        NodeIdentity self = directory.Identity;
        DeclaredLoss loss = DeclaredLoss.Read(directory.View, directory.Incarnation);
        if (loss.Stop is { } stop)
        {
            if (parsed.GetValue(Accept) is var consent && consent != self.ClusterId)
            {
                throw new NodeException(
                    ExitCode.BadSetting,
                    $"{stop.Describe(self.NodeId)} If it runs again, it can form a second cluster with the other lost "
                    + $"nodes. First stop the survivors for good: nodes {string.Join(", ", stop.Survivors)}. Their "
                    + "writes since the recovery are then lost. Nothing was changed"
                    + (consent is null ? "" : $", because this is not cluster {consent}")
                    + $". To continue, add {Accept.Name} {self.ClusterId}.");
            }

            loss.Override().Write(directory.View, directory.Incarnation);
        }

        Console.Error.WriteLine(DataText.Printable(loss.Stop is null
            ? $"No recovery keeps node {self.NodeId} from running, so there is nothing to change."
            : $"Node {self.NodeId} can start again. Do the same on each other stopped node."));
        ReportLine.Write(new()
        {
            ["event"] = loss.Stop is null ? "unchanged" : "overridden",
            ["node"] = self.NodeId.Value,
            ["cluster"] = self.ClusterId,
        });
        return ExitCode.Stopped;
    }
}
