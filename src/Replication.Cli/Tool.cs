using System.CommandLine;
using Replication.Cli.Commands;
using Replication.Cli.Gateway;
using Replication.Cli.Help;
using Replication.Cli.Output;
using Replication.Cli.Runtime;
using Replication.Cli.Settings;
using Replication.Cli.Transfer;
using Replication.Primitives;

namespace Replication.Cli;

/// <summary>The entry point: runs a command, and turns a failure into one line and an exit code.</summary>
internal static class Tool
{
    /// <summary>The program's name, for messages.</summary>
    public const string Name = "replication";

    /// <summary>Returns the exit code and the message for an error.</summary>
    public static (ExitCode Code, string Message) Explain(Exception error) => error switch
    {
        NodeException { Code: ExitCode.BadCertificate } e => (e.Code, FlagNames.Insert(e.Message)),
        NodeException e => (e.Code, e.Message),
        DataDirectoryException e => (ExitCode.BadDirectory, e.Message),
        StorageCorruptedException e => (ExitCode.Corrupted, e.Message),
        StorageFailedException e => (ExitCode.StorageFailed, e.Message),
        EncryptionKeyException e => (ExitCode.BadSetting, e.Message),
        GroupNotFoundException e => (ExitCode.BadSetting, FlagNames.Insert(e.Message)),
        Access.YamlFileException e => (ExitCode.BadSetting, e.Message),
        ArgumentException e => (ExitCode.BadSetting,
            FlagNames.Insert(e.Message.Replace($" (Parameter '{e.ParamName}')", "", StringComparison.Ordinal))),
        OutOfMemoryException => (ExitCode.Unexpected,
            $"Out of memory, with a heap limit of {GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 20} MiB. Raise "
                + "--memory-limit-bytes, the container's memory limit or DOTNET_GCHeapHardLimit."),
        _ => (ExitCode.Unexpected, error.ToString()),
    };

    private static async Task<int> Main(string[] args)
    {
        using Utf8Console console = new();
        Command[] commands =
        [
            DevCommand.Create(), KeyCommands.Put(), KeyCommands.Get(), KeyCommands.Delete(), ScanCommand.Create(),
            KeyCommands.Increment(), TxnCommand.Create(), OutcomeCommand.Create(), WatchCommand.Create(),
            ExpiryCommands.Ttl(), ExpiryCommands.Expire(), ImportCommand.Create(), ExportCommand.Create(),
            CompactCommand.Create(), LeaseCommands.Create(), LockCommands.Lock(), LockCommands.Elect(),
            StandbyCommands.Create(), LinkCommands.Create(), GatewayCommand.Create(), ExplainCommand.Create(),
            StoreCommands.Create(), ScalingCommands.Node(), ScalingCommands.Rebalance(),
            LogCommands.Create(), StatusCommand.Create(), TransferLeaderCommand.Create(), CertsCommand.Create(),
            TokenCommand.Create(), BootstrapCommand.Create(), .. NodeCommands.Create(),
            BackupCommands.Create(), PolicyCommands.Create(), AuditCommand.Create(), DoctorCommand.Create(),
            ConfirmClockCommand.Create(), KeyFileCommands.Create(), EtcdPasswordCommand.Create(),
            RecoverCommand.Create(), OverrideStopCommand.Create(), IndexCommands.Create(), UndoCommand.Create(),
            QueueCommands.Create(), PurgeCommand.Create(),
        ];
        int code = await RunAsync(commands, args.Length == 0 ? ["--help"] : args);
        return args.Length == 0 ? (int)ExitCode.BadSetting : code;
    }

    private static async Task<int> RunAsync(Command[] commands, string[] args)
    {
        // Not RootCommand: it takes its name from the assembly, and its help option would swallow the key "/h".
        Command root = new Command(Name, "Runs, uses and operates a replicated key-value store.")
            .With([.. GroupedHelp.CreateOptions(), new VersionOption(), CommandLine.Json]);
        Array.ForEach(commands, root.Subcommands.Add);
        ParseResult? parsed = null;
        try
        {
            NativeStartup.Apply();
            ArgumentEncoding.Check(args);

            // The commands handle signals themselves.
            parsed = CommandLine.Parse(root, args);
            return await parsed.InvokeAsync(
                new() { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null });
        }
        catch (Exception e)
        {
            (ExitCode code, string message) = Explain(e);
            if (code is ExitCode.BadSetting or ExitCode.BadCertificate or ExitCode.BadDirectory or ExitCode.BadAddress)
            {
                message = FlagNames.ToOrigins(message, SettingSources.OriginsOf(parsed));
            }

            message = code is ExitCode.BadSetting or ExitCode.BadCertificate ? Excerpt.OfMessage(message) : message;
            string line = string.Join(' ', message.Split(
                ['\r', '\n'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries));
            await Console.Error.WriteLineAsync($"{Name}: {DataText.Printable(line)}");
            return (int)code;
        }
    }
}
