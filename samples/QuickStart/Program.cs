using System.CommandLine;
using Grpc.Core;
using KvProcesses.Processes;
using QuickStart;
using Replication;
using Replication.TestSupport;
using Replication.Tooling;

RootCommand command = QuickStartOptions.Define();
command.SetAction(line => RunAsync(QuickStartOptions.From(line)));
return CommandRunner.Run(command, args);

static async Task<int> RunAsync(QuickStartOptions options)
{
    Display display = new(Console.Out, isTerminal: !Console.IsOutputRedirected);
    using TemporaryDirectory directory = new("replication-quickstart") { Keep = options.Keep };
    try
    {
        return await new MainJob(options, display, directory.Path).RunAsync() ? 0 : 1;
    }
    catch (Exception e) when (e is NodeStartException or InvalidOperationException or TimeoutException
        or OperationCanceledException or ReplicationException or RpcException or ArgumentException)
    {
        directory.Keep = true;
        await Console.Error.WriteLineAsync($"The cluster could not be run: {e.Message}");
        await Console.Error.WriteLineAsync($"Data and logs are kept in {directory.Path}");
        return 3;
    }
}
