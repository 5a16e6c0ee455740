using System.CommandLine;
using System.Runtime.InteropServices;
using Harness;
using Harness.Bugs;
using Harness.Campaigns;
using Harness.Kill;
using Harness.Runs;
using Harness.Soak;
using KvProcesses.Processes;
using Replication.Cli;
using Replication.Tooling;

RootCommand root = new("Runs clusters under load and faults, and checks what their clients observed.");
Add(TestOptions.Define()).SetAction(line => StoppableAsync(stop => TestVerb.RunAsync(TestOptions.From(line), stop)));
Add(KillOptions.Define()).SetAction(line => KillVerb.RunAsync(KillOptions.From(line)));
Add(SoakVerb.Define()).SetAction(line => StoppableAsync(stop => SoakVerb.RunAsync(line, stop)));
Add(CampaignVerb.Define()).SetAction(line => StoppableAsync(stop => CampaignVerb.RunAsync(line, stop)));
Add(BugVerb.Define()).SetAction(line => StoppableAsync(stop => BugVerb.RunAsync(line, stop)));
Add(ExportVerb.Define()).SetAction(ExportVerb.Run);
Add(CheckVerb.Define()).SetAction(CheckVerb.Run);
try
{
    return CommandRunner.Run(root, args);
}
catch (Exception e) when (e is NodeStartException or InvalidOperationException or TimeoutException)
{
    await Console.Error.WriteLineAsync($"The cluster could not be run: {e.Message}");
    return 3;
}

Command Add(Command command)
{
    root.Add(command);
    return command;
}

// What a run has made, networks above all, does not go with the process.
static async Task<int> StoppableAsync(Func<CancellationToken, Task<int>> run)
{
    using StopSignals signals = new();

    // A second one would end the process before everything is gone.
    using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(
        PosixSignal.SIGINT, again => again.Cancel = true);
    using PosixSignalRegistration terminate = PosixSignalRegistration.Create(
        PosixSignal.SIGTERM, again => again.Cancel = true);
    try
    {
        return await run(signals.Requested);
    }
    catch (OperationCanceledException) when (signals.Requested.IsCancellationRequested)
    {
        await Console.Error.WriteLineAsync($"{signals.Name}: the cluster is taken away, the run is not judged.");
        return 3;
    }
}
