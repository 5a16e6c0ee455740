using System.CommandLine;
using System.Globalization;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication.Load;
using Replication.Load.Page;
using Replication.Load.Scenarios;
using Replication.Load.Standby;
using Replication.Tooling;

RootCommand command = LoadOptions.Define();
command.SetAction(line => RunAsync(LoadOptions.From(line)));
command.Add(CatchUpBenchmark.Define());
command.Add(StandbyBenchmark.Define());
command.Add(PageCommand.Define());
command.Add(PartProcess.Define());
return CommandRunner.Run(command, args);

async Task<int> RunAsync(LoadOptions options)
{
    try
    {
        LoadReport report = new()
        {
            Date = DateTime.UtcNow.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture),
            Commit = await Machine.CommitAsync(),
            Machine = Machine.Describe(),
            Command = $"dotnet run -c Release --project benchmarks/Replication.Load -- {string.Join(' ', args)}"
                .TrimEnd(' ', '-'),
            LoadAverageBefore = Machine.LoadAverage(),
            FlushMilliseconds = Machine.FlushMilliseconds(),
            Systems = new(StringComparer.Ordinal),
        };
        StealTime before = StealTime.Read();
        await new LoadRun(options, report).RunAsync();
        report = report with { StealShare = StealTime.Read().ShareSince(before) };
        Console.WriteLine();
        Console.WriteLine(report.ToMarkdown());
        if (options.Output is { } output)
        {
            Directory.CreateDirectory(output);
            string path = Path.Combine(output, $"load-{report.Date}");
            await File.WriteAllTextAsync(path + ".json", report.ToJson() + "\n");
            await File.WriteAllTextAsync(path + ".md", report.ToMarkdown());
        }

        return 0;
    }
    catch (Exception e) when (e is NodeStartException or InvalidOperationException or TimeoutException
        or System.ComponentModel.Win32Exception)
    {
        await Console.Error.WriteLineAsync($"A system could not be run: {e.Message}");
        return 3;
    }
}
