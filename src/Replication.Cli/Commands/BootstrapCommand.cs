using System.CommandLine;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>Founds a cluster from nodes that are waiting for it.</summary>
internal static class BootstrapCommand
{
    public static Command Create() => ClientContext.Define(
        new Command("bootstrap", "Found a cluster from empty nodes that wait for it, once."), BootstrapAsync);

    private static async Task BootstrapAsync(ClientContext context)
    {
        bool founded = await Terminal.WithProgressAsync("Founding the cluster", context.Client.BootstrapAsync());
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
