using System.Globalization;
using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Systems;
using Replication.TestSupport;

namespace Replication.Load;

/// <summary>One run: all systems side by side, loaded in turn, then their leaders killed.</summary>
internal sealed class LoadRun(LoadOptions options, LoadReport report)
{
    private readonly List<(ILoadedSystem System, SystemReport Report)> _systems = [];

    /// <summary>Measures into the report.</summary>
    public async Task RunAsync()
    {
        using TemporaryDirectory directory = new("replication-load");
        try
        {
            foreach (string name in options.Systems)
            {
                await StartAsync(name, Path.Combine(directory.Path, $"{_systems.Count}"));
            }

            long?[] terms = await TermsAsync();
            for (int pass = 0; pass < options.Passes; pass++)
            {
                await MeasureThroughputAsync(pass);
            }

            foreach (((ILoadedSystem system, SystemReport measured), long? before, long? after) in
                _systems.Zip(terms, await TermsAsync()))
            {
                measured.NewTerms = after - before;
                if ((system as IElectedSystem)?.Logs() is { } logs)
                {
                    measured.ElectionLog = [.. logs.ElectionsAndTrouble()];
                    int[] stalls = [.. logs.StallMilliseconds()];
                    (measured.Stalls, measured.StallMillisecondsMax) = (stalls.Length, stalls.DefaultIfEmpty().Max());
                }
            }

            foreach ((ILoadedSystem system, SystemReport measured) in _systems)
            {
                await MeasureFailoverAsync(system, measured);
            }
        }
        finally
        {
            foreach ((ILoadedSystem system, _) in _systems)
            {
                await system.DisposeAsync();
            }
        }
    }

    private Task<long?[]> TermsAsync() => Task.WhenAll(
        _systems.Select(async s => s.System is IElectedSystem elected ? await elected.TermAsync() : (long?)null));

    private async Task StartAsync(string name, string directory)
    {
        IElectedSystem system = Scenario.Create(name, options);
        SystemReport measured = new();
        _systems.Add((system, measured));
        report.Systems.Add(system.Name, measured);
        await system.StartAsync(directory);
        measured.Description = system.Description;
        Workload[] loads = [.. LoadsOf(system)];
        foreach (Workload load in loads.Where(l => !l.IsWrite).DistinctBy(l => l.ValueBytes))
        {
            await new LoadKeys(load, options).StoreAsync(system);
        }

        foreach (Workload load in loads)
        {
            await new ThroughputMeasurement(system, load, options).WarmUpAsync(options.SystemWarmUp / loads.Length);
        }
    }

    private IEnumerable<Workload> LoadsOf(ILoadedSystem system) =>
        from bytes in options.ValueBytes
        from operation in options.Operations
        where system.Operations.Contains(operation)
        from clients in options.Clients
        where clients.BatchSize == 1 || operation == StoreCall.Put
        select new Workload(operation, clients, bytes);

    private async Task MeasureThroughputAsync(int pass)
    {
        // Loads are compared with each other too, so their order alternates like that of the systems.
        IEnumerable<Workload> loads = _systems.SelectMany(s => LoadsOf(s.System)).Distinct();
        foreach (Workload load in pass % 2 == 0 ? loads : loads.Reverse())
        {
            foreach ((ILoadedSystem system, SystemReport measured) in
                pass % 2 == 0 ? _systems : _systems.AsEnumerable().Reverse())
            {
                if (!LoadsOf(system).Contains(load))
                {
                    continue;
                }

                await system.PrepareAsync();
                ThroughputResult result = await new ThroughputMeasurement(system, load, options).RunAsync(pass);
                measured.Throughput.Add(result);
                Console.WriteLine(string.Create(
                    CultureInfo.InvariantCulture,
                    $"pass {pass + 1}, {system.Name,-12} {load.Operation} {load.Clients,5} {load.ValueBytes,4} B: "
                        + $"{result.PerSecond,8:N0}/s, p50 {result.P50Milliseconds:f2} ms, "
                        + $"p99 {result.P99Milliseconds:f2} ms, CPU per call {result.ServerMicroseconds:f1} µs in the "
                        + $"servers, {result.LeaderMicroseconds:f1} in the leader, "
                        + $"{result.ClientMicroseconds:f1} in clients"));
            }
        }
    }

    private async Task MeasureFailoverAsync(ILoadedSystem system, SystemReport measured)
    {
        for (int i = 0; system is IElectedSystem elected && i < options.Failovers; i++)
        {
            FailoverResult result = await new FailoverMeasurement(elected, options.FailoverClients).RunAsync();
            measured.Failovers.Add(result);
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{system.Name,-12} writes stopped for {result.OutageMilliseconds:N0} ms, the longest put took "
                    + $"{result.LongestPutMilliseconds:N0} ms"));
        }
    }
}
