using System.Collections.Concurrent;
using System.Text;
using Replication.Load;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Benchmarks.Tests;

/// <summary>What the clients of a measurement ask for, and what counts.</summary>
public class ThroughputMeasurementTests
{
    [Fact]
    public async Task Calls_at_random_moments_have_a_client_each()
    {
        ConcurrentDictionary<int, int> underWay = new();
        int calls = 0;
        bool isShared = false;
        AnsweringSystem system = new(async (client, _) =>
        {
            Interlocked.Increment(ref calls);
            isShared |= underWay.AddOrUpdate(client, 1, (_, count) => count + 1) > 1;
            await Task.Yield();
            underWay.AddOrUpdate(client, 0, (_, count) => count - 1);
            return true;
        });

        await Measurement(system, "20000/s").WarmUpAsync(TimeSpan.FromMilliseconds(300));

        // More than there are clients: they take turns.
        Assert.InRange(calls, 257, int.MaxValue);
        Assert.False(isShared);
    }

    [Theory]
    [InlineData("2000/s")]
    [InlineData("4")]
    public async Task An_error_that_no_client_expects_ends_the_measurement(string shape)
    {
        AnsweringSystem system = new((_, _) => throw new InvalidOperationException("unexpected"));

        await Assert.ThrowsAsync<InvalidOperationException>(
            () => Measurement(system, shape).WarmUpAsync(TimeSpan.FromMilliseconds(50)));
    }

    [Fact]
    public async Task Each_put_of_a_batch_counts_and_has_a_key_of_its_own()
    {
        bool areDistinct = true;
        AnsweringSystem system = new(async (_, keys) =>
        {
            areDistinct &= keys.Distinct().Count() == 10;
            await Task.Yield();
            return false;
        });

        ThroughputResult result = await Measurement(system, "1x1x10").RunAsync(pass: 0);

        Assert.True(areDistinct);
        Assert.InRange(result.Failed, 10, long.MaxValue);
        Assert.Equal(0, result.Failed % 10);
    }

    // Else the store would never hold more keys than one of them writes.
    [Fact]
    public async Task The_warm_up_and_each_pass_draw_other_keys()
    {
        ConcurrentQueue<string> batches = new();
        AnsweringSystem system = new(async (_, keys) =>
        {
            batches.Enqueue(string.Concat(keys));
            await Task.Yield();
            return true;
        });

        await Measurement(system, "1x1x10").WarmUpAsync(TimeSpan.FromSeconds(1));
        await Measurement(system, "1x1x10").RunAsync(pass: 0);
        await Measurement(system, "1x1x10").RunAsync(pass: 1);

        Assert.NotEmpty(batches);
        Assert.Equal(batches.Count, batches.Distinct().Count());
    }

    [Fact]
    public async Task Before_gets_each_store_has_each_key_written_once_with_the_length_of_the_load()
    {
        ConcurrentQueue<string> written = new();
        AnsweringSystem system = new((client, keys) =>
        {
            written.Enqueue($"{client % 3} {keys[0]}");
            return Task.FromResult(true);
        });
        StoredKeys stored = new(system, LoadOptions.Parse(["--groups", "3", "--stored-keys", "1000"]));
        Workload gets = new(StoreCall.Get, new ClientShape(1, 0), 256);

        await stored.PrepareAsync(gets with { Operation = StoreCall.Put });
        Assert.Empty(written);
        await stored.PrepareAsync(gets);
        await stored.PrepareAsync(gets with { Operation = StoreCall.Put });
        await stored.PrepareAsync(gets);
        Assert.Equal(Enumerable.Range(0, 3000).Select(i => $"{i / 1000} key{i % 1000:d8}"), written.Order());

        await stored.PrepareAsync(gets with { Operation = StoreCall.Put, ValueBytes = 16 });
        await stored.PrepareAsync(gets);
        Assert.Equal(6000, written.Count);
    }

    [Fact]
    public Task Gets_are_not_measured_if_a_key_could_not_be_written() => Assert.ThrowsAsync<InvalidOperationException>(
        () => new StoredKeys(new AnsweringSystem((_, _) => Task.FromResult(false)), LoadOptions.Parse([]))
            .PrepareAsync(new Workload(StoreCall.Get, new ClientShape(1, 0), 256)));

    private static ThroughputMeasurement Measurement(AnsweringSystem system, string shape)
    {
        LoadOptions options = LoadOptions.Parse(["--clients", shape, "--seconds", "1"]);
        return new(system, new Workload(StoreCall.Put, options.Clients[0], 256), options);
    }

    /// <summary>Clients whose puts a test answers, knowing the client and the keys.</summary>
    private sealed class AnsweringSystem(Func<int, string[], Task<bool>> put) : ILoadedSystem, IClients
    {
        public string Name => "answering";

        public string Description => "";

        public IReadOnlyList<StoreCall> Operations => [StoreCall.Put];

        public Task StartAsync(string directory) => Task.CompletedTask;

        public Task<IClients> ConnectAsync(Workload load) => Task.FromResult<IClients>(this);

        public ServerTimes Times() => default;

        public Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
            put(client, [Encoding.ASCII.GetString(key.Span)]);

        public Task<bool> PutAsync(int client, IReadOnlyList<KeyValuePair<byte[], byte[]>> puts) =>
            put(client, [.. puts.Select(pair => Encoding.ASCII.GetString(pair.Key))]);

        public Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key) => Task.FromResult(true);

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;

        public void Dispose()
        {
        }
    }
}
