using System.Collections.Concurrent;
using System.Diagnostics;
using KvProcesses.Workloads;
using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>What clients got out of a system.</summary>
internal sealed record ThroughputResult
{
    public required string Operation { get; init; }

    public required string Clients { get; init; }

    public int ValueBytes { get; init; }

    public required double PerSecond { get; init; }

    public double P50Milliseconds { get; init; }

    public double P99Milliseconds { get; init; }

    public double MaxMilliseconds { get; init; }

    /// <summary>Gets the processor time of all nodes for each call.</summary>
    public double ServerMicroseconds { get; init; }

    /// <summary>Gets that of the leader alone.</summary>
    public double LeaderMicroseconds { get; init; }

    public double ClientMicroseconds { get; init; }

    public long Failed { get; init; }
}

/// <summary>Calls of many clients: a warm-up that doesn't count, then the measurement.</summary>
internal sealed class ThroughputMeasurement(ILoadedSystem system, Workload load, LoadOptions options)
{
    private static readonly TimeSpan Rehearsal = TimeSpan.FromMilliseconds(300);
    private readonly LoadKeys _keys = new(load, options);
    private volatile LatencyHistogram? _histogram;
    private long _failed;
    private ulong _seed;

    /// <summary>Loads the system by short measurements that don't count.</summary>
    /// <remarks>What connects and measures is compiled too when it has run often enough, and would take a tenth of
    /// the machine for that during the first passes.</remarks>
    public async Task WarmUpAsync(TimeSpan duration)
    {
        long began = Stopwatch.GetTimestamp();
        for (int pass = -1; Stopwatch.GetElapsedTime(began) < duration; pass--)
        {
            await RunAsync(pass, TimeSpan.Zero, Rehearsal);
        }
    }

    /// <summary>Measures; each pass draws other keys, the same for all systems.</summary>
    public Task<ThroughputResult> RunAsync(int pass) => RunAsync(pass, options.WarmUp, options.Duration);

    public async Task<ThroughputResult> RunAsync(int pass, TimeSpan warmUp, TimeSpan duration)
    {
        _seed = SplitMix64.Mix(options.Seed + (ulong)pass);
        using IClients clients = await system.ConnectAsync(load);
        using CancellationTokenSource stop = new();
        Task[] running = Start(clients, stop.Token);
        await Task.Delay(warmUp);
        LatencyHistogram histogram = new();
        ServerTimes serversBefore = system.Times();
        TimeSpan clientBefore = Environment.CpuUsage.TotalTime;
        long began = Stopwatch.GetTimestamp();
        _histogram = histogram;
        await Task.Delay(duration);
        _histogram = null;
        TimeSpan elapsed = Stopwatch.GetElapsedTime(began);
        ServerTimes servers = system.Times();
        TimeSpan client = Environment.CpuUsage.TotalTime - clientBefore;
        await stop.CancelAsync();
        await Task.WhenAll(running);
        long answered = histogram.Count * load.Clients.BatchSize;
        double calls = Math.Max(1, answered);
        return new ThroughputResult
        {
            Operation = $"{load.Operation}",
            Clients = $"{load.Clients}",
            ValueBytes = load.ValueBytes,
            PerSecond = answered / elapsed.TotalSeconds,
            P50Milliseconds = histogram.Quantile(0.5).TotalMilliseconds,
            P99Milliseconds = histogram.Quantile(0.99).TotalMilliseconds,
            MaxMilliseconds = histogram.Maximum.TotalMilliseconds,
            ServerMicroseconds = (servers.All - serversBefore.All).TotalMicroseconds / calls,
            LeaderMicroseconds = (servers.Leader - serversBefore.Leader).TotalMicroseconds / calls,
            ClientMicroseconds = client.TotalMicroseconds / calls,
            Failed = Interlocked.Read(ref _failed),
        };
    }

    private Task[] Start(IClients clients, CancellationToken stop) => load.Clients.Rate > 0
        ?
        [
            Task.Factory.StartNew(() => Arrive(clients, stop), CancellationToken.None,
                TaskCreationOptions.LongRunning, TaskScheduler.Default),
        ]
        :
        [
            .. Enumerable.Range(0, load.Clients.Clients)
                .Select(i => Task.Run(() => LoopAsync(clients, i, stop), CancellationToken.None)),
        ];

    private async Task LoopAsync(IClients clients, int client, CancellationToken stop)
    {
        SplitMix64 random = new(_seed + SplitMix64.Mix((ulong)client));
        KeyValuePair<byte[], byte[]>[] puts = NewPuts();
        while (!stop.IsCancellationRequested)
        {
            Fill(client, puts, random);
            await CallAsync(clients, client, puts, Stopwatch.GetTimestamp());
        }
    }

    private void Arrive(IClients clients, CancellationToken stop)
    {
        SplitMix64 random = new(_seed);
        RandomArrivals arrivals = new(load.Clients.Rate, random);
        Task[] calls = new Task[load.Clients.Clients];
        Array.Fill(calls, Task.CompletedTask);
        using BlockingCollection<int> free = new(new ConcurrentQueue<int>(Enumerable.Range(0, calls.Length)));
        while (!stop.IsCancellationRequested)
        {
            long came = arrivals.Next();
            int client = free.Take(CancellationToken.None);
            calls[client].GetAwaiter().GetResult();
            KeyValuePair<byte[], byte[]>[] puts = NewPuts();
            Fill(client, puts, random);
            calls[client] = Task.Run(() => ServeAsync(client, puts, came), CancellationToken.None);
        }

        Task.WhenAll(calls).GetAwaiter().GetResult();

        async Task ServeAsync(int client, KeyValuePair<byte[], byte[]>[] puts, long came)
        {
            try
            {
                await CallAsync(clients, client, puts, came);
            }
            finally
            {
                free.Add(client, CancellationToken.None);
            }
        }
    }

    private async Task CallAsync(IClients clients, int client, KeyValuePair<byte[], byte[]>[] puts, long began)
    {
        (byte[] key, byte[] value) = puts[0];
        bool done = !load.IsWrite ? await clients.GetAsync(client, key)
            : puts.Length == 1 ? await clients.PutAsync(client, key, value)
            : await clients.PutAsync(client, puts);
        if (_histogram is not { } histogram)
        {
            return;
        }

        if (done)
        {
            histogram.Add(Stopwatch.GetElapsedTime(began));
        }
        else
        {
            Interlocked.Add(ref _failed, puts.Length);
        }
    }

    private KeyValuePair<byte[], byte[]>[] NewPuts() => [.. Enumerable.Range(0, load.Clients.BatchSize).Select(_ =>
        KeyValuePair.Create(_keys.NewKey(), new byte[load.ValueBytes]))];

    // Each put of a batch has its own range of keys: etcd refuses a batch that sets one twice.
    private void Fill(int client, KeyValuePair<byte[], byte[]>[] puts, SplitMix64 random)
    {
        long keys = _keys.DrawnCount;
        for (int i = 0; i < puts.Length; i++)
        {
            int number = random.Next((int)(keys * i / puts.Length), (int)(keys * (i + 1) / puts.Length));
            _keys.Number(puts[i].Key, client, number);
            if (load.IsWrite)
            {
                // Values that compress would favor the system that compresses them.
                Random.Shared.NextBytes(puts[i].Value);
            }
        }
    }
}
