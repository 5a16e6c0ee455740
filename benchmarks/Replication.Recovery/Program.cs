using System.CommandLine;
using System.Globalization;
using KvProcesses.Processes;
using Replication.Recovery;
using Replication.Tooling;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
RootCommand command = new("Measures recovery after a crash.") { CrashRestartReport.CreateCommand(NodeOf) };
return CommandRunner.Run(command, args);

static string NodeOf(ParseResult line) =>
    line.GetValue<string>("directory") is { } path ? Path.Combine(path, "KvNode.dll") : KvNodeProgram.Assembly;
