using System.CommandLine;
using Replication.Cli.Output;
using Replication.Hosting;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Manages files of master keys. No command removes a key, because a backup may need it.</summary>
internal static class KeyFileCommands
{
    private static readonly Argument<string> File = CommandLine.Argument("FILE", "the key file", SettingText.Path);

    public static Command Create() => new("keys", "Create, rotate or list the master keys for encryption at rest.")
    {
        Define("create", "Create a key file for --encryption-key.", path => KeyFile.Create(path),
            "Keep a copy of this file, apart from the data and the backups. They cannot be read without it."),
        Define("rotate", "Add a new key, to which running nodes change.", path => new KeyFile(path).AddKey(),
            "Update every copy of this file. 'replication status' shows each node's key. The older keys stay in the "
            + "file, because backups may need them."),
        Define("list", "List the ids of the keys in a file.", change: null, advice: null),
    };

    private static Command Define(string name, string description, Action<string>? change, string? advice) =>
        new Command(name, description) { File }.Runs(async parsed =>
        {
            string path = parsed.GetValue(File)!;
            change?.Invoke(path);
            Print(new KeyFile(path).KeyIds, parsed.GetValue(CommandLine.Json));
            if (advice is not null)
            {
                await Console.Error.WriteLineAsync(advice);
            }

            return ExitCode.Stopped;
        });

    private static void Print(IReadOnlyList<string> ids, bool isJson)
    {
        if (!isJson)
        {
            Terminal.WriteTable(["Key", "Current"], ids.Select(id => new[] { id, id == ids[^1] ? "yes" : "no" }));
            return;
        }

        foreach (string id in ids)
        {
            ReportLine.Write(new() { ["keyId"] = id, ["current"] = id == ids[^1] });
        }
    }
}
