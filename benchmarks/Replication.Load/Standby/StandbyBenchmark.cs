using System.CommandLine;
using KvProcesses.Processes;
using Replication.Load.Scenarios;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Load.Standby;

/// <summary>The command <c>standby</c>: what a standby cluster costs, and how long it takes to take over.</summary>
internal sealed class StandbyBenchmark(string program, int nodes, int groups, string? only)
{
    private const int Switchovers = 3;

    private static readonly string[] Measurements = ["idle", "connections", "switchover", "failover", "arbiter"];

    public static Command Define()
    {
        Command command = new("standby", "Measures a standby cluster that is 60 ms away from its primary.")
        {
            Symbols.Text("--native", "folder", "The server. The default is this commit's portable tool."),
            Symbols.Number("--groups", "Stores in each cluster.", 1, 2000, 200),
            Symbols.Number("--nodes", "Nodes in each cluster.", 1, 7, 3),
            Symbols.Choice("--only", "Takes one measurement instead of all.", Measurements),
        };
        command.SetAction(line => Scenario.RunAsync(() => new StandbyBenchmark(
            line.GetValue<string>("--native") is { } folder ? ServerProcess.Find(folder) : KvNodeProgram.Assembly,
            line.GetValue<int>("--nodes"), line.GetValue<int>("--groups"), line.GetValue<string>("--only"))
            .RunAsync()));
        return command;
    }

    private static void Write(string figure, string value, string target) =>
        Console.WriteLine($"| {figure} | {value} | {target} |");

    private static void WriteCpu(string cluster, double alone, double paired) => Write(
        $"Idle CPU of the {cluster}: alone, paired, added", $"{alone:N1}%, {paired:N1}%, {paired - alone:N1}%",
        "under 10% of a core added");

    private static async Task SwitchOverAsync(RegionPair pair, string figure)
    {
        List<string> pauses = [];
        while (pauses.Count < Switchovers)
        {
            pauses.Add($"{(await pair.SwitchOverAsync()).TotalSeconds:N2} s");
        }

        Write(figure, string.Join(", ", pauses), "under 2 s");
    }

    private static async Task CountConnectionsAsync(RegionPair pair, int count, int idle) => Write(
        $"Connections with {count} groups: idle, writing", $"{idle}, {await pair.CountBusyConnectionsAsync()}",
        "no growth with the groups");

    private bool Takes(string measurement) => only is null || only == measurement;

    private async Task RunAsync()
    {
        Console.WriteLine($"{Machine.Describe()}, load average {Machine.LoadAverage()}");
        Console.WriteLine($"{groups} groups and {nodes} node(s) in each cluster, of {Path.GetFileName(program)}");
        Console.WriteLine();
        Write("Figure", "Measured", "Target");
        Write("---", "---:", "---");
        if (only != "arbiter")
        {
            await MeasureWithoutArbiterAsync();
        }

        if (Takes("arbiter"))
        {
            await using RegionPair pair = new(program, nodes, groups);
            await pair.StartAsync();
            await pair.PairAsync(hasArbiter: true);
            await SwitchOverAsync(pair, "Pause of writes in a switchover, with an arbiter");
            Write(
                "From killing the primary until all groups take writes",
                $"{(await pair.LosePrimaryAsync()).TotalSeconds:N2} s",
                $"the lease of {RegionPair.Lease.TotalSeconds} s, plus 3 s");
        }

        if (Takes("connections"))
        {
            int few = Math.Max(1, groups / 10);
            await using RegionPair pair = new(program, nodes, few);
            await pair.StartAsync();
            await pair.PairAsync(hasArbiter: false);
            await CountConnectionsAsync(pair, few, await pair.CountIdleConnectionsAsync());
        }
    }

    // These share one pair of clusters, so the one that kills the primary comes last.
    private async Task MeasureWithoutArbiterAsync()
    {
        await using RegionPair pair = new(program, nodes, groups);
        await pair.StartAsync();
        (double Primary, double Standby) alone = Takes("idle") ? await pair.MeasureIdleAsync() : default;
        await pair.PairAsync(hasArbiter: false);
        if (Takes("idle"))
        {
            (double primary, double standby) = await pair.MeasureIdleAsync();
            WriteCpu("primary", alone.Primary, primary);
            WriteCpu("standby", alone.Standby, standby);
        }

        if (Takes("connections"))
        {
            int idle = Takes("idle") ? pair.Connections : await pair.CountIdleConnectionsAsync();
            await CountConnectionsAsync(pair, groups, idle);
        }

        if (Takes("switchover"))
        {
            await SwitchOverAsync(pair, "Pause of writes in a switchover");
        }

        if (Takes("failover"))
        {
            Write(
                "From the failover command until all groups take writes",
                $"{(await pair.FailOverAsync()).TotalSeconds:N2} s", "under 2 s");
        }
    }
}
