using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Grpc.Core;
using KvProcesses.Processes;
using Replication.SystemTests.Etcd;

namespace Replication.SystemTests.Overload;

/// <summary>Three nodes with a hard heap of 384 MiB get ten times the load that they can serve.</summary>
/// <remarks>OVERLOAD_SEED chooses other mixes.</remarks>
[Collection(nameof(EtcdCluster))]
public sealed class OverloadTests(ITestOutputHelper output) : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly TemporaryDirectory _directory = new("replication-overload");
    private readonly ConcurrentDictionary<(string Store, int Number), WriteOutcome> _writes = [];
    private readonly List<RequestSender> _senders = [];
    private int _lastWrite;

    [Fact]
    public Task Nodes_outlive_a_short_flood() => RunAsync(storeCount: 50, mixes: 1, TimeSpan.FromSeconds(5));

    [Fact]
    [Trait("Size", "Full")]
    public Task Nodes_with_a_thousand_stores_outlive_several_mixes() =>
        RunAsync(storeCount: 1000, mixes: 3, TimeSpan.FromSeconds(20));

    public void Dispose()
    {
        _senders.ForEach(sender => sender.Dispose());
        _directory.Dispose();
    }

    private static byte[] KeyOf(int number) => Encoding.ASCII.GetBytes($"0/{number}");

    private static byte[] ValueOf(int number)
    {
        byte[] value = new byte[number % 16 == 0 ? 1 << 20 : 100];
        new Random(number).NextBytes(value);
        return value;
    }

    private static void AssertAlive(NodeCluster nodes)
    {
        foreach (int id in nodes.NodeIds)
        {
            string[] log = File.ReadAllLines(nodes.LogFile(id));
            int at = Array.FindIndex(log, line => line.Contains("OutOfMemory", StringComparison.Ordinal));
            Assert.True(
                nodes.IsRunning(id) && at < 0,
                $"Node {id}:\n{string.Join('\n', at < 0 ? log.TakeLast(30) : log.Skip(at).Take(30))}");
        }
    }

    // The logs grow to megabytes, so reading them before each of thousands of calls would starve the client.
    private static Task<string?> UntilAsync(NodeCluster nodes, Func<Task<string?>> findProblem) => ForAsync(
        async () =>
        {
            string? problem = await findProblem();
            if (problem is not null)
            {
                AssertAlive(nodes);
            }

            return problem;
        },
        problem => problem is null);

    private async Task RunAsync(int storeCount, int mixes, TimeSpan duration)
    {
        string seed = Environment.GetEnvironmentVariable("OVERLOAD_SEED") ?? "1";
        Random random = new(int.Parse(seed, CultureInfo.InvariantCulture));
        string[] stores = [LargestRequests.Store, .. Enumerable.Range(2, storeCount - 2).Select(i => $"s{i}")];
        await using NodeCluster nodes = await StartAsync(stores);
        ReplicationClientOptions options = new();
        nodes.Addresses.Values.ToList().ForEach(options.Endpoints.Add);
        using ReplicationClient client = new(options);
        LargestRequests requests = new(random);
        RequestShape[] shapes = requests.List();
        await WriteEachAsync(nodes, client, stores);
        await ServeEachAsync(nodes, requests.Preload());

        for (int mix = 0; mix < mixes; mix++)
        {
            Flood flood = new(random.Next(), [.. _senders], shapes, stores);
            double rate = await flood.MeasureAsync(duration / 3);
            Task running = flood.RunAsync(10 * rate, duration);
            await Task.WhenAll(
                [running, .. Enumerable.Range(0, 8).Select(_ => WriteDuringAsync(running, client, stores))]);
            output.WriteLine(
                $"Mostly {string.Join<RequestShape>(", ", flood.Favorites)}; capacity {rate:0}/s; sent "
                + $"{flood.Results.Count / duration.TotalSeconds:0}/s: "
                + string.Join(", ", flood.Results.CountBy(result => result.Status.StatusCode)));
            AssertAlive(nodes);
            Assert.All(flood.Results.Distinct(), each => Assert.NotEqual(StatusCode.Internal, each.Status.StatusCode));
            var time = Stopwatch.StartNew();
            await WriteEachAsync(nodes, client, stores);
            output.WriteLine($"Every store took a write within {time.Elapsed.TotalSeconds:0.0} s.");
        }

        await ServeEachAsync(nodes, shapes.Where(shape => shape.IsLegal));
        AssertAlive(nodes);
        await nodes.KillAllAsync();
        await nodes.StartAllAsync();
        await WriteEachAsync(nodes, client, stores);
        await VerifyAsync(client);
        AssertAlive(nodes);
    }

    private async Task<NodeCluster> StartAsync(string[] stores)
    {
        IReadOnlyList<int> ports = FreePorts.Take(3);
        NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = _directory.Path,
            Assembly = ToolProgram.Location,
            Wrapper = ["env", $"DOTNET_GCHeapHardLimit={384 << 20:x}"],
            Options =
                ["--stores", $"kv,{string.Join(',', stores)}", "--logs", LargestRequests.Log, "--etcd-store", "kv"],
            OptionsOf = node => ["--etcd", $"127.0.0.1:{ports[node - 1]}"],
        });
        await nodes.StartAllAsync();
        _senders.AddRange(Enumerable.Range(0, 60).Select(
            i => new RequestSender(nodes.Addresses[(i % 3) + 1], new($"http://127.0.0.1:{ports[i % 3]}"))));
        return nodes;
    }

    // The history that a request asks for may be compacted by now.
    private async Task ServeEachAsync(NodeCluster nodes, IEnumerable<RequestShape> shapes)
    {
        foreach ((int at, RequestShape shape) in shapes.Index())
        {
            await UntilAsync(nodes, async () =>
            {
                Status status = await _senders[at % 3].SendAsync(shape, LargestRequests.Store, Pace.Fast, Patience / 2);
                return status.StatusCode is StatusCode.OK or StatusCode.OutOfRange ? null : $"{shape}: {status}";
            });
        }
    }

    private Task WriteEachAsync(NodeCluster nodes, ReplicationClient client, string[] stores) => Parallel.ForEachAsync(
        stores, new ParallelOptions { MaxDegreeOfParallelism = 16 }, async (store, _) => await UntilAsync(
            nodes, async () => await WriteAsync(client, store) ? null : $"'{store}' takes no writes."));

    private async Task WriteDuringAsync(Task flood, ReplicationClient client, string[] stores)
    {
        while (!flood.IsCompleted)
        {
            await WriteAsync(client, stores[_lastWrite % 4 == 0 ? 0 : _lastWrite % stores.Length]);
            await Task.Delay(50);
        }
    }

    private async Task<bool> WriteAsync(ReplicationClient client, string store)
    {
        int number = Interlocked.Increment(ref _lastWrite);
        try
        {
            _writes[(store, number)] =
                (await client.KeyValueStore(store).TryPutAsync(KeyOf(number), ValueOf(number))).Outcome;
            return _writes[(store, number)] == WriteOutcome.Committed;
        }
        catch (ReplicationException error) when (error.IsSafeToRetry)
        {
            return false;
        }
    }

    private Task VerifyAsync(ReplicationClient client)
    {
        output.WriteLine($"Checked writes: {string.Join(", ", _writes.Values.CountBy(outcome => outcome))}");
        ParallelOptions readers = new() { MaxDegreeOfParallelism = 8 };
        return Parallel.ForEachAsync(_writes, readers, async (write, token) =>
        {
            ((string store, int number), WriteOutcome outcome) = write;
            var read = await client.KeyValueStore(store).GetAsync(KeyOf(number), cancellationToken: token);
            Assert.True(
                read.Found
                    ? outcome != WriteOutcome.Rejected && read.Value.Span.SequenceEqual(ValueOf(number))
                    : outcome != WriteOutcome.Committed,
                $"Write {number} to '{store}' was {outcome}, and {read.Value.Length} bytes are stored.");
        });
    }
}
