using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvProcesses.Processes;
using Replication.Grpc.Api.V1;
using LogClient = Replication.Grpc.Api.V1.Log.LogClient;

namespace Replication.SystemTests.Nodes;

/// <summary>The allocation budget of the whole append path, as each node's runtime counts it.</summary>
public sealed class AppendAllocationTests : IDisposable
{
    private const double MaxBytesPerByte = 0.05;
    private const int RecordBytes = 4 << 10;
    private const int BatchRecords = 240;
    private const int RoundBatches = 128;
    private const int RoundBytes = RoundBatches * BatchRecords * RecordBytes;

    private readonly List<GrpcChannel> _channels = [];
    private volatile int _leader;

    [Fact]
    public async Task A_node_allocates_less_than_a_twentieth_of_what_is_appended()
    {
        IReadOnlyList<int> ports = FreePorts.Take(3);
        await using NodeCluster cluster = await NodeCluster.StartAsync(new NodeClusterOptions
        {
            Options = ["--logs", "events"],
            OptionsOf = node => ["--http", $"127.0.0.1:{ports[node - 1]}"],
        });

        // On a slow machine, the library's client would add a call to confirm each part of an upload.
        LogClient[] log = [.. cluster.Addresses.Values.Select(address => new LogClient(Connect(address)))];
        await AppendAsync(log);

        // Reading the metrics allocates. So do timers, at a fixed rate that would count for more on a slower machine.
        (double[] scrape, _) = await MeasureAsync(ports, () => Task.Delay(TimeSpan.FromSeconds(0.5)));
        (double[] idle, double idleSeconds) = await MeasureAsync(ports, () => Task.Delay(TimeSpan.FromSeconds(4)));

        // The pool and FASTER's pages grow once, and not in every round.
        double[] perByte = [1, 1, 1];
        for (int round = 0; round < 6 && perByte.Max() > MaxBytesPerByte; round++)
        {
            (double[] bytes, double seconds) = await MeasureAsync(ports, () => AppendAsync(log));
            for (int node = 0; node < perByte.Length; node++)
            {
                double background = scrape[node] + (Math.Max(0, idle[node] - scrape[node]) * seconds / idleSeconds);
                perByte[node] = Math.Min(perByte[node], (bytes[node] - background) / RoundBytes);
            }
        }

        TestContext.Current.TestOutputHelper!.WriteLine(string.Join(' ', perByte));
        Assert.All(perByte, allocated => Assert.InRange(allocated, 0.001, MaxBytesPerByte));
    }

    public void Dispose() => _channels.ForEach(channel => channel.Dispose());

    private GrpcChannel Connect(Uri address)
    {
        SocketsHttpHandler handler = new() { UseProxy = false };
        _channels.Add(GrpcChannel.ForAddress(address, new() { HttpHandler = handler, DisposeHttpClient = true }));
        return _channels[^1];
    }

    // As in the benchmark, four batches are in flight.
    private Task AppendAsync(LogClient[] nodes)
    {
        byte[] values = new byte[BatchRecords * RecordBytes];
        new Random(1).NextBytes(values);
        LogAppendBatchRequest batch = new() { Group = "events" };
        batch.Records.Add(values.Chunk(RecordBytes)
            .Select(value => new LogBatchItem { Value = ByteString.CopyFrom(value) }));
        ParallelOptions callers = new() { MaxDegreeOfParallelism = 4 };
        return Parallel.ForAsync(0, RoundBatches, callers, (_, _) => new(Wait.UntilAsync(async () =>
        {
            try
            {
                // The leader copies a write that a follower forwards.
                LogWriteResponse response = await nodes[_leader].AppendBatchAsync(batch);
                _leader = response.Header.Leader?.NodeId - 1 ?? _leader;
                return true;
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.Unavailable)
            {
                return false;
            }
        })));
    }

    private static async Task<(double[] Bytes, double Seconds)> MeasureAsync(IReadOnlyList<int> ports, Func<Task> work)
    {
        double[] before = await Task.WhenAll(ports.Select(AllocatedBytesAsync));
        long began = Stopwatch.GetTimestamp();
        await work();
        double seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
        double[] after = await Task.WhenAll(ports.Select(AllocatedBytesAsync));
        return ([.. after.Zip(before, (last, first) => last - first)], seconds);
    }

    private static async Task<double> AllocatedBytesAsync(int port)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        string metrics = await http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/metrics"));
        string line = metrics.Split('\n')
            .Single(each => each.StartsWith("dotnet_gc_heap_total_allocated", StringComparison.Ordinal));
        return double.Parse(line[(line.LastIndexOf('}') + 1)..].Trim().Split(' ')[0], CultureInfo.InvariantCulture);
    }
}
