using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using Replication.Tooling;

namespace Replication.Embedded.Machines;

/// <summary>One process of the embedded comparison. It answers lines on its standard input, and ends with it.</summary>
/// <remarks><c>leader</c> and <c>sum</c> report its state. A number runs a load for that many milliseconds, and reports
/// the rate and the sum of the acknowledged commands.</remarks>
internal static class NodeCommand
{
    public const int InFlight = 256;
    public const int CommandBytes = 256;

    public static Command Create()
    {
        Command command = new("node", "Runs one node for the part 'embedded' of the performance page.")
        {
            Symbols.Choice("--library", "The library.", ["replication", "dotnext"], "replication"),
            Symbols.Required(Symbols.Text("--directory", "path", "An empty folder for the data.")),
            Symbols.Required(Symbols.Text("--ports", "numbers", "The loopback ports of all nodes, comma-separated.")),
            Symbols.Number("--index", "Which port is this node's.", 0, 2, 0),
        };
        command.SetAction(line => RunAsync(
            line.GetRequiredValue<string>("--library"), line.GetRequiredValue<string>("--directory"),
            [.. line.GetRequiredValue<string>("--ports").Split(',').Select(int.Parse)], line.GetValue<int>("--index")));
        return command;
    }

    private static async Task RunAsync(string library, string folder, int[] ports, int index)
    {
        Total total = new();
        IRaftNode node = library == "replication"
            ? await ReplicationNode.StartAsync(folder, ports, index, total)
            : await DotNextNode.StartAsync(folder, ports, index, total);

        // Reading blocks, and must not take one of the node's pool threads.
        while (await Task.Factory.StartNew(Console.ReadLine, TaskCreationOptions.LongRunning) is { } request)
        {
            Console.WriteLine(request switch
            {
                "leader" => $"{node.IsLeader}",
                "sum" => $"{total.Sum}",
                _ => await LoadAsync(node, double.Parse(request, CultureInfo.InvariantCulture)),
            });
        }

        Environment.Exit(0);
    }

    private static async Task<string> LoadAsync(IRaftNode node, double milliseconds)
    {
        Stopwatch clock = Stopwatch.StartNew();
        var callers = await Task.WhenAll(Enumerable.Range(0, InFlight).Select(_ => Task.Run(async () =>
        {
            byte[] command = new byte[CommandBytes];
            (long count, long sum) = (0, 0);
            do
            {
                Random.Shared.NextBytes(command);
                await node.ProposeAsync(command);
                sum += BitConverter.ToInt32(command);
                count++;
            }
            while (clock.ElapsedMilliseconds < milliseconds);
            return (count, sum);
        })));
        return $"{callers.Sum(c => c.count) / clock.Elapsed.TotalSeconds} {callers.Sum(c => c.sum)}";
    }
}
