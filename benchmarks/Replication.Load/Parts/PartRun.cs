using System.Diagnostics;
using Replication.Load.Etcd;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.Load.Valkey;
using Replication.Tooling;

namespace Replication.Load.Parts;

/// <summary>A load on a system, and the name of its rate.</summary>
internal sealed record Subject(string Figure, ILoadedSystem System, Workload Load);

/// <summary>The servers and samples of one part of the performance page.</summary>
internal sealed class PartRun(string tool, string baseline, string folder, bool isSmoke)
{
    private readonly List<(IServers System, string Folder)> _systems = [];

    public string Tool => tool;

    /// <summary>Gets the server of the last release.</summary>
    public string Baseline => baseline.Length > 0 ? baseline
        : throw new InvalidOperationException("This part compares with the last release. Add --baseline.");

    public string Folder => folder;

    public bool IsSmoke => isSmoke;

    /// <summary>Gets the only case to measure in a part that has several; empty for all.</summary>
    public string Only { get; init; } = "";

    public LoadOptions Options { get; set; } = OptionsFor(isSmoke ? 1000 : 100_000);

    public Dictionary<string, List<double>> Samples { get; } = [];

    public List<string> Versions { get; } = [];

    /// <summary>Gets options with which puts and gets draw from the same keys.</summary>
    public static LoadOptions OptionsFor(int keys) =>
        LoadOptions.Parse(["--put-keys", $"{keys}", "--stored-keys", "0"]);

    public static void Require(bool condition, string failure)
    {
        if (!condition)
        {
            throw new InvalidOperationException(failure);
        }
    }

    /// <summary>Selects the cases to measure.</summary>
    public T[] Cases<T>(T[] all, Func<T, string> nameOf)
    {
        string? only = Only is "" ? null : Symbols.ToChoice("--only", Only, [.. all.Select(nameOf)]);
        return [.. all.Where(each => only is null || nameOf(each) == only)];
    }

    /// <summary>Scales an amount of work down for a smoke run.</summary>
    public int Count(int full) => isSmoke ? Math.Max(1, full / 100) : full;

    public TimeSpan Seconds(double full) => TimeSpan.FromSeconds(isSmoke ? Math.Min(full, 1) : full);

    /// <summary>Repeats items in alternating order, so that drift in the machine's speed favors none.</summary>
    public IEnumerable<T> InTurn<T>(int passes, params IEnumerable<T> items) =>
        Enumerable.Range(0, Count(passes)).SelectMany(pass => pass % 2 == 0 ? items : items.Reverse());

    public void Record(string figure, double value)
    {
        Samples.TryAdd(figure, []);
        Samples[figure].Add(Math.Round(value, 2));
        Console.WriteLine($"{figure}: {value:N2}");
    }

    public void Record(string figure, ThroughputResult result)
    {
        Record(figure, result.PerSecond);
        Record(figure + "/p50", result.P50Milliseconds);
        Record(figure + "/p99", result.P99Milliseconds);
        Record(figure + "/cpu", result.ServerMicroseconds);
        Record(figure + "/client-cpu", result.ClientMicroseconds);
        if (result.Failed > 0)
        {
            Record("failed", result.Failed);
        }
    }

    public Task<ReplicationSystem> StartReplicationAsync(params string[] nodeOptions) =>
        StartAsync(new ReplicationSystem(Options, tool) { NodeOptions = nodeOptions });

    /// <summary>Starts a cluster of this commit and one of the last release.</summary>
    public async Task<(string Name, ReplicationSystem System)[]> StartWithBaselineAsync(params string[] nodeOptions) =>
    [
        ("replication", await StartReplicationAsync(nodeOptions)),
        ("baseline", await StartAsync(new ReplicationSystem(Options, Baseline) { NodeOptions = nodeOptions })),
    ];

    public async Task<EtcdSystem> StartEtcdAsync()
    {
        EtcdSystem etcd = await StartAsync(new EtcdSystem(Options));
        Versions.Add($"etcd {etcd.Version}");
        return etcd;
    }

    public async Task<ValkeySystem> StartValkeyAsync()
    {
        ValkeySystem valkey = await StartAsync(new ValkeySystem());
        Versions.Add($"Valkey {valkey.Version}");
        return valkey;
    }

    public async Task<T> StartAsync<T>(T system)
        where T : IServers
    {
        _systems.Add((system, Directory.CreateDirectory(Path.Combine(folder, $"{_systems.Count}")).FullName));
        await system.StartAsync(_systems[^1].Folder);
        return system;
    }

    public async Task StopAllAsync()
    {
        foreach ((IServers system, string data) in _systems)
        {
            await system.DisposeAsync();
            Directory.Delete(data, recursive: true);
        }

        _systems.Clear();
    }

    public async Task WarmUpAsync(double seconds, params Subject[] subjects)
    {
        foreach (Subject subject in subjects)
        {
            await LoadAsync(subject, TimeSpan.Zero, Seconds(seconds));
        }
    }

    public async Task CompareAsync(int passes, double seconds, params Subject[] subjects)
    {
        foreach (Subject subject in InTurn(passes, subjects))
        {
            await subject.System.PrepareAsync();
            await SettleAsync();
            Record(subject.Figure, await LoadAsync(subject, Seconds(0.25), Seconds(seconds)));
        }

        Array.ForEach(subjects, subject => Require(
            SystemReport.Median(Samples[subject.Figure]) > 0, $"{subject.Figure}: most passes completed no call."));
    }

    /// <summary>Records the rate of an amount of work, and the microseconds of CPU time for each unit of it.</summary>
    /// <remarks>The servers' time is that of the busiest cluster, and includes what it finishes afterward.</remarks>
    public async Task MeasureAsync(string figure, double amount, Func<Task> work)
    {
        await SettleAsync();
        TimeSpan[] servers = [.. _systems.Select(each => each.System.Times().All)];
        TimeSpan before = Environment.CpuUsage.TotalTime;
        Stopwatch clock = Stopwatch.StartNew();
        await work();
        Record(figure, amount / clock.Elapsed.TotalSeconds);
        Record(figure + "/client-cpu", (Environment.CpuUsage.TotalTime - before).TotalMicroseconds / amount);
        await SettleAsync();
        TimeSpan busiest = _systems.Zip(servers, (each, first) => each.System.Times().All - first).Max();
        Record(figure + "/cpu", busiest.TotalMicroseconds / amount);
    }

    public Task<ThroughputResult> LoadAsync(Subject subject, TimeSpan warmUp, TimeSpan duration) =>
        new ThroughputMeasurement(subject.System, subject.Load, Options)
            .RunAsync(Random.Shared.Next(), warmUp, duration);

    /// <summary>Waits up to 2 s for the servers' background work, which would slow the next system.</summary>
    public async Task SettleAsync()
    {
        double busy = double.MaxValue;
        for (int step = 0; step < Count(20) && busy > 40; step++)
        {
            double before = Used();
            await Task.Delay(100);
            busy = Used() - before;
        }

        double Used() => _systems.Sum(each => each.System.Times().All.TotalMilliseconds);
    }
}
