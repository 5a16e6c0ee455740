using System.CommandLine;
using Replication.Cli.Output;
using Replication.Grpc.Founding;

namespace Replication.Cli.Commands;

/// <summary>Founds a cluster from nodes that are waiting for it.</summary>
internal static class BootstrapCommand
{
    public static Command Create() => ClientContext.Define(
        new Command("bootstrap", "Found a cluster from empty nodes that wait for it, once."), BootstrapAsync);

    private static async Task BootstrapAsync(ClientContext context)
    {
        BootstrapRun run = context.Client.CreateBootstrap(CancellationToken.None);
        Task<bool> founding = run.RunAsync();
        await Terminal.WithProgressAsync(
            "Founding the cluster", WaitNotices.WatchAsync(founding, () => Task.FromResult<string[]>([run.Awaited])));
        bool founded = await founding;
        if (context.IsJson)
        {
            ReportLine.Write(new() { ["founded"] = founded });
        }
        else
        {
            Console.WriteLine(founded ? "Founded the cluster." : "The cluster already exists. Nothing was changed.");
        }
    }
}
