using System.CommandLine;
using KvProcesses.Processes;
using Replication.Load;
using Replication.Load.Page;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Services.Comparison;

/// <summary>The command <c>services</c>: the recommended API beside PostgreSQL, in alternating passes.</summary>
internal sealed class ComparisonCommand
{
    private const string Name = "services";
    private const string None = "none";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(300);

    private readonly Report _report = new();
    private readonly string _tool;
    private readonly string? _postgreSql;
    private readonly Line[] _lines;
    private readonly TimeSpan _pass, _warmUp;
    private readonly int _passes;
    private readonly bool _writesPage;

    private ComparisonCommand(ParseResult options)
    {
        _tool = ServerProcess.Find(options.GetValue<string>("--tool") ?? KvNodeProgram.Assembly);
        _postgreSql = options.GetValue<string>("--postgres") is { } folder
            ? folder == None ? None : Path.GetFullPath(folder)
            : null;
        _lines = options.GetValue<string>("--lines") is not { } names ? Line.All
            : [.. names.Split(',').Distinct().Select(name => Line.Named(Symbols.ToChoice("--lines", name, Names)))];
        _pass = TimeSpan.FromSeconds(options.GetValue<int>("--seconds"));
        _passes = options.GetValue<int>("--passes");
        _warmUp = TimeSpan.FromSeconds(options.GetValue<int?>("--warm-up") ?? (IsNative ? 3 : 4));
        _writesPage = options.GetValue<bool>("--page");
        if (_postgreSql is not (null or None) && !File.Exists(Path.Combine(_postgreSql, "initdb")))
        {
            throw new FormatException($"--postgres is '{_postgreSql}', which has no initdb. Give the folder 'bin'.");
        }

        if (_writesPage && !(IsNative && _postgreSql != None && _lines == Line.All && File.Exists(PageBlocks.Path)))
        {
            throw new FormatException(
                "--page needs a native --tool, PostgreSQL and all lines, and runs in the root of the repository.");
        }
    }

    private static string[] Names => [.. Line.All.Select(line => line.Name)];

    private bool IsNative => !_tool.EndsWith(".dll", StringComparison.Ordinal);

    public static Command Define()
    {
        Command command = new(Name, "Compares the recommended API with PostgreSQL. Exits with 1 on a failure.")
        {
            Symbols.Text("--tool", "path", "The server or its folder. By default this commit's portable tool."),
            Symbols.Text("--postgres", "path", $"The folder of initdb, or {None}. By default the PATH or Debian's."),
            Symbols.Text("--lines", "names", $"Comma-separated. By default all: {string.Join(", ", Names)}."),
            Symbols.Number("--seconds", "The length of a pass.", 1, 60, 3),
            Symbols.Number("--passes", "The passes of each line and system.", 1, 99, 3),
            Symbols.OptionalNumber("--warm-up", "Seconds per client process: 3, or 4 for a portable tool.", 1, 600),
            Symbols.Flag("--page", "Writes the figures to the performance page."),
        };
        command.SetAction(options => Run.ExecuteAsync(new ComparisonCommand(options).RunAsync));
        return command;
    }

    private async Task RunAsync(Run run)
    {
        Version? version = null;
        foreach (IGrouping<bool, Line> lines in _lines.GroupBy(line => line.IsFar))
        {
            Servers servers = new(run, isFar: lines.Key);
            string? primary = null;
            if (_postgreSql != None && !lines.All(line => line.IsConsumer))
            {
                (primary, version) = await servers.StartPostgreSqlAsync(_postgreSql);
            }

            string leader = await servers.StartReplicationAsync(
                _tool, [.. lines.Where(line => line.HasEvents).Select(line => line.Name)]);
            foreach (Line line in lines)
            {
                string row = line.IsConsumer ? await ConsumeAsync(line, leader)
                    : await CompareAsync(line, primary is null ? [leader] : [leader, primary]);
                await Console.Error.WriteLineAsync(row);
            }

            await run.DisposeAsync();
        }

        Console.WriteLine($"\nTimes are medians, with the p99 in parentheses.\n\n{_report.Tables}\n");
        Console.WriteLine(_report.Targets);
        if (_writesPage)
        {
            string text = $"{_report.Tables}\n\nMeasured at commit {await Machine.CommitAsync()}; "
                + $"{Machine.Describe()}; PostgreSQL {version}. A flush took {Machine.FlushMilliseconds():N2} ms.";
            string page = await File.ReadAllTextAsync(PageBlocks.Path);
            await File.WriteAllTextAsync(PageBlocks.Path, PageBlocks.Fill(page, name => name == Name ? text : null));
            Console.WriteLine($"\nWrote {PageBlocks.Path}.");
        }
    }

    private async Task<string> CompareAsync(Line line, string[] addresses)
    {
        await using Run owner = new();
        List<(Shop Shop, ICallers Callers, List<Pass> Passes)> sides = [];
        foreach (string address in addresses)
        {
            Shop shop = owner.Own(Shop.Open(line, address));
            await shop.CreateAsync();
            ICallers callers = line.Processes == 1 ? shop : owner.Own(new CallerProcesses(line, address));

            // New processes must compile their clients, on shared cores. Otherwise PostgreSQL only needs connections.
            TimeSpan warmUp = line.Processes > 1 ? _warmUp * line.Processes
                : shop is PostgreSqlShop ? TimeSpan.FromSeconds(2)
                : _warmUp;
            sides.Add((shop, callers, [await callers.RunAsync(warmUp)]));
        }

        for (int pass = 0; pass < _passes; pass++)
        {
            foreach (var side in pass % 2 == 0 ? sides : sides.AsEnumerable().Reverse())
            {
                await Task.Delay(addresses.Length > 1 ? Pause : TimeSpan.Zero);
                side.Passes.Add(await side.Callers.RunAsync(_pass));
            }
        }

        foreach (var side in sides)
        {
            await side.Shop.CheckAsync(Pass.Merge(side.Passes));

            // Rates that still rise call for a longer warm-up.
            await Console.Error.WriteLineAsync($"{line.Name}, {side.Shop.GetType().Name}, from the warm-up on: "
                + string.Join("  ", side.Passes.Select(pass => $"{pass.Rate:N0}/s")));
        }

        return _report.Add(line, sides[0].Passes[1..], sides is [_, var other] ? other.Passes[1..] : []);
    }

    private async Task<string> ConsumeAsync(Line line, string leader)
    {
        await using ReplicationShop shop = new(line, new(leader));
        await shop.CreateAsync();
        TotalsConsumer consumer = new(line, shop);
        List<ConsumerPass> passes = [await consumer.RunAsync(_warmUp)];
        while (passes.Count <= _passes)
        {
            passes.Add(await consumer.RunAsync(_pass));
        }

        await shop.CheckAsync(Pass.Merge([.. passes.Select(pass => pass.Writers)]));
        await consumer.CheckAsync();
        return _report.Add(line, passes[1..]);
    }
}
