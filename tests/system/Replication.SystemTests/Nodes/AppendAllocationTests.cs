using System.Globalization;
using KvProcesses.Processes;

namespace Replication.SystemTests.Nodes;

/// <summary>The allocation budget of the whole append path, as each node's runtime counts it.</summary>
public sealed class AppendAllocationTests
{
    private const double MaxBytesPerByte = 0.05;
    private const int RecordBytes = 4 << 10;
    private const int BatchRecords = 240;

    [Fact]
    public async Task A_node_allocates_less_than_a_twentieth_of_what_is_appended()
    {
        IReadOnlyList<int> ports = FreePorts.Take(3);
        await using NodeCluster cluster = await NodeCluster.StartAsync(new NodeClusterOptions
        {
            Options = ["--logs", "events"],
            OptionsOf = node => ["--http", $"127.0.0.1:{ports[node - 1]}"],
        });
        ReplicationClientOptions options = new() { CallTimeout = Wait.Patience };
        cluster.Addresses.Values.ToList().ForEach(options.Endpoints.Add);
        using ReplicationClient client = new(options);
        RemoteReplicatedLog log = client.ReplicatedLog("events");

        // The pool grows until the first checkpoints return their buffers.
        await AppendAsync(log, batches: 100);
        double[] before = await Task.WhenAll(ports.Select(AllocatedBytesAsync));
        long bytes = await AppendAsync(log, batches: 500);
        double[] after = await Task.WhenAll(ports.Select(AllocatedBytesAsync));

        double[] perByte = [.. after.Zip(before, (last, first) => (last - first) / bytes)];
        TestContext.Current.TestOutputHelper!.WriteLine(string.Join(' ', perByte));
        Assert.All(perByte, allocated => Assert.InRange(allocated, 0.001, MaxBytesPerByte));
    }

    // One batch at a time, for which the costs of a call and a flush count most.
    private static async Task<long> AppendAsync(RemoteReplicatedLog log, int batches)
    {
        byte[] values = new byte[BatchRecords * RecordBytes];
        new Random(1).NextBytes(values);
        LogMessage[] batch = [.. values.Chunk(RecordBytes).Select(value => new LogMessage(value))];
        for (int i = 0; i < batches; i++)
        {
            await log.AppendBatchAsync(batch);
        }

        return (long)batches * values.Length;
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
