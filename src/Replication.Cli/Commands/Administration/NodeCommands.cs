using System.CommandLine;
using Replication.Cli.Settings;

namespace Replication.Cli.Commands;

/// <summary>Defines the server and maintenance commands.</summary>
internal static class NodeCommands
{
    public static Command[] Create()
    {
        string[] founding = ["Member", "Join", "RegionPriorities"];
        string[] changing = ["Add", "Learner", "Remove", "Groups", "ChangeTimeout"];
        string[] offline = ["DataDirectory", "Stores", "Logs", "EncryptionKey"];
        string[] calling = ["Endpoints", "Token", "TokenFile"];
        string[] running =
            [.. SettingTable.All.Select(s => s.Name).Except(["Join", .. changing, .. calling, "AcceptDataLoss"])];
        Command members = new Command("members", "List or change the members of a running cluster.")
            .WithSettings([.. changing, "RegionPriorities", .. ClientContext.SettingNames]).WithConfig().WithHiddenSettings()
            .Runs(MembersCommand.ExecuteAsync);
        members.Options.Single(option => option.Name == "--groups").Aliases.Add("--store");
        return
        [
            Define("init", "Initialize the data directory of a new node.",
                ["NodeId", "ClusterId", "DataDirectory", .. founding], s => Task.FromResult(InitCommand.Execute(s))),
            Define("run", "Run a node until SIGTERM or Ctrl+C.", running, RunCommand.ExecuteAsync),
            members,
            Define("inspect", "Verify the data directory of a stopped node.", offline, InspectCommand.InspectAsync),
            Define("repair", "Remove incomplete writes left by a crash.", offline, InspectCommand.RepairAsync),
            SalvageCommand.Create(offline),
            new Command("recover-quorum", "UNSAFE: let one node continue alone after permanent loss of quorum.")
                .WithSettings([.. offline, "AcceptDataLoss"]).With(EpochOption.Option).WithConfig().WithHiddenSettings()
                .Runs(parsed => RecoverQuorumCommand.ExecuteAsync(
                    SettingSources.Read(parsed), parsed.GetValue(EpochOption.Option) ?? 1)),
        ];
    }

    private static Command Define(
        string name, string description, string[] settings, Func<NodeSettings, Task<ExitCode>> action) =>
        new Command(name, description).WithSettings(settings).WithConfig().WithHiddenSettings()
            .Runs(parsed => action(SettingSources.Read(parsed)));
}
