using System.Collections.Concurrent;
using System.Text;
using Replication.Hosting;

namespace Replication.SystemTests.Upgrades;

/// <summary>Inserts into a placed store, a partitioned store and etcd's API, and runs a producer and a consumer on a
/// partitioned log.</summary>
internal sealed class PlacedLoad(ReplicationClient client, IReadOnlyList<int> etcdPorts) : IAsyncDisposable
{
    public const string Placed = "placed";
    public const string Shop = "shop";
    public const string Events = "events";
    private const string Etcd = "kv";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly CancellationTokenSource _stopWriters = new();
    private readonly CancellationTokenSource _stopConsumer = new();
    private readonly Dictionary<string, ConcurrentQueue<string>> _acknowledged = [];
    private readonly ConcurrentQueue<string> _consumed = [];
    private Task[] _writers = [];
    private Task _consumer = Task.CompletedTask;
    private int _etcdCalls;

    public static async Task CreateGroupsAsync(ReplicationClient cluster, int replicas)
    {
        StoreLayout partitioned = new() { Replicas = replicas, Partitions = 2 };
        await cluster.CreateStoreAsync(Placed, GroupKind.KeyValueStore, new StoreLayout { Replicas = replicas });
        await cluster.CreateStoreAsync(Shop, GroupKind.KeyValueStore, partitioned);
        await cluster.CreateStoreAsync(Events, GroupKind.ReplicatedLog, partitioned);
    }

    public async Task StartAsync()
    {
        RemoteKeyValueStore placed = client.KeyValueStore(Placed);
        PartitionedStore shop = await client.OpenPartitionedStoreAsync(Shop);
        PartitionedLog events = await client.OpenPartitionedLogAsync(Events);
        _writers =
        [
            RepeatAsync(Placed, async key => (await placed.TryPutAsync(key, key)).Outcome == WriteOutcome.Committed),
            RepeatAsync(Shop, async key => (await shop.TryPutAsync(key, key)).Outcome == WriteOutcome.Committed),
            RepeatAsync(Etcd, PutThroughEtcdAsync),
            ProduceAsync(events),
        ];
        _consumer = events.CreateConsumer("mailer").RunAsync(HandleAsync, _stopConsumer.Token);
    }

    /// <summary>Waits until each writer and the consumer have made progress.</summary>
    public async Task ProgressAsync()
    {
        var targets = _acknowledged.Append(new("the consumer", _consumed))
            .Select(each => (each.Key, each.Value, each.Value.Count + 10)).ToList();
        foreach ((string name, ConcurrentQueue<string> done, int target) in targets)
        {
            await Wait.UntilAsync($"{name} makes progress", async () =>
            {
                await Task.WhenAll(_writers.Append(_consumer).Where(task => task.IsFaulted));
                return done.Count >= target;
            });
        }
    }

    /// <summary>Stops the writers, and checks that the consumer gets and commits every record in order.</summary>
    public async Task StopAsync()
    {
        await _stopWriters.CancelAsync();
        await Task.WhenAll(_writers);
        PartitionedLog events = await client.OpenPartitionedLogAsync(Events);
        await Wait.UntilAsync("the consumer commits the last records", async () =>
            (await events.GetInfoAsync()).All(info => info.Consumers is [{ Lag: 0 }]));
        await _stopConsumer.CancelAsync();
        await _consumer.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Assert.Null(_consumer.Exception);

        // Delivery is at least once.
        Assert.Equal(
            _acknowledged[Events].OrderBy(events.PartitionOf), _consumed.Distinct().OrderBy(events.PartitionOf));
    }

    /// <summary>Checks that a cluster has all acknowledged keys, each record once, and the consumer.</summary>
    public async Task AssertNothingLostAsync(ReplicationClient cluster)
    {
        PartitionedStore shop = await cluster.OpenPartitionedStoreAsync(Shop);
        foreach (string name in (string[])[Placed, Shop, Etcd])
        {
            var items = name == Shop ? shop.EnumerateAsync() : cluster.KeyValueStore(name).EnumerateAsync($"{name}/");
            Assert.Empty(_acknowledged[name].Except(await items
                .Where(item => item.Key.Span.SequenceEqual(item.Value.Span))
                .Select(item => item.KeyAsString()).ToListAsync()));
        }

        PartitionedLog events = await cluster.OpenPartitionedLogAsync(Events);
        List<string> records = await events.ReadAsync().OrderBy(each => each.Partition)
            .Select(each => each.Record.ReadString()).ToListAsync();
        Assert.Equal(_acknowledged[Events].OrderBy(events.PartitionOf), records);
        Assert.All(await events.GetInfoAsync(), info => Assert.Equal(0, Assert.Single(info.Consumers).Lag));
    }

    public override string ToString() =>
        string.Join(", ", _acknowledged.Select(each => $"{each.Value.Count} writes to {each.Key}"));

    public async ValueTask DisposeAsync()
    {
        await _stopWriters.CancelAsync();
        await _stopConsumer.CancelAsync();
        await Task.WhenAll(_writers.Append(_consumer)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopWriters.Dispose();
        _stopConsumer.Dispose();
        _http.Dispose();
    }

    private async Task RepeatAsync(string group, Func<byte[], Task<bool>> write)
    {
        ConcurrentQueue<string> acknowledged = _acknowledged[group] = [];
        for (int i = 0; !_stopWriters.IsCancellationRequested; i++)
        {
            if (await write(Encoding.UTF8.GetBytes($"{group}/{i}")))
            {
                acknowledged.Enqueue($"{group}/{i}");
            }

            await Task.Delay(20);
        }
    }

    // A producer retries through leader changes, so every record must commit.
    private async Task ProduceAsync(PartitionedLog events)
    {
        await using PartitionedProducer producer = events.CreateProducer();
        await RepeatAsync(Events, async value =>
        {
            (await producer.AppendAsync(Encoding.UTF8.GetString(value), value)).EnsureCommitted();
            return true;
        });
    }

    private ValueTask HandleAsync(int partition, LogRecord record, CancellationToken cancellationToken)
    {
        _consumed.Enqueue(record.ReadString());
        return ValueTask.CompletedTask;
    }

    // A transaction is a command of etcd mode, which a plain put is not.
    private async Task<bool> PutThroughEtcdAsync(byte[] key)
    {
        Uri address = new($"http://127.0.0.1:{etcdPorts[_etcdCalls++ % etcdPorts.Count]}/v3/kv/txn");
        try
        {
            using HttpResponseMessage response = await _http.PostAsJsonAsync(address, new
            {
                compare = new[] { new { key, target = "VERSION", result = "EQUAL", version = 0 } },
                success = new[] { new { request_put = new { key, value = key } } },
            });
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            // This node is stopped.
            return false;
        }
    }
}
