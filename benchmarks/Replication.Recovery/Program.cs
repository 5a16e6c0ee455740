using System.CommandLine;
using System.Globalization;
using Replication.Recovery;
using Replication.Tooling;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
RootCommand command = new("Measures recovery after a crash.") { CrashRestartReport.CreateCommand(NodeOf) };
return CommandRunner.Run(command, args);

static string NodeOf(ParseResult line) =>
    Path.Combine(line.GetValue<string>("directory") ?? AppContext.BaseDirectory, "Replication.Cli.dll");
