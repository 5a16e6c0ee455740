using System.Collections.Concurrent;
using System.Globalization;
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

        // More in one measurement than there are clients: they take turns.
        await WarmUpUntilAsync(Measurement(system, "20000/s"), () => Interlocked.Exchange(ref calls, 0) > 256);

        Assert.False(isShared);
    }

    [Theory]
    [InlineData("2000/s")]
    [InlineData("4")]
    public async Task An_error_that_no_client_expects_ends_the_measurement(string shape)
    {
        bool isCalled = false;
        AnsweringSystem system = new((_, _) =>
        {
            isCalled = true;
            throw new InvalidOperationException("unexpected");
        });

        await Assert.ThrowsAsync<InvalidOperationException>(
            () => WarmUpUntilAsync(Measurement(system, shape), () => isCalled));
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

        long failed = 0;

        await RepeatAsync(async () => failed = (await Measurement(system, "1x1x10").RunAsync(pass: 0)).Failed,
            () => failed > 0);

        Assert.True(areDistinct);
        Assert.Equal(0, failed % 10);
    }

    [Fact]
    public async Task The_puts_of_a_batch_share_the_keys_evenly_also_if_there_are_a_hundred_million()
    {
        LoadOptions options = LoadOptions.Parse(["--clients", "1x1x64", "--put-keys", "100000000"]);
        string[]? batch = null;
        AnsweringSystem system = new(async (_, keys) =>
        {
            batch = keys;
            await Task.Yield();
            return true;
        });

        await WarmUpUntilAsync(
            new ThroughputMeasurement(system, new Workload(StoreCall.Put, options.Clients[0], 16), options),
            () => batch is not null);

        Assert.Equal(
            Enumerable.Range(0, 64),
            batch!.Select(key => int.Parse(key[3..], CultureInfo.InvariantCulture) / (100_000_000 / 64)));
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

    [Theory]
    [InlineData(256, 1, 150)]
    [InlineData(16, 4, 148)]
    [InlineData(1_000_000, 1, 134)]
    public async Task Gets_ask_each_store_for_the_keys_that_were_written_into_it(int valueBytes, int groups, int keys)
    {
        LoadOptions options = LoadOptions.Parse(["--groups", $"{groups}", "--stored-keys", "150"]);
        Workload gets = new(StoreCall.Get, new ClientShape(groups, 0), valueBytes);
        ConcurrentQueue<string> written = new();
        ConcurrentDictionary<string, bool> asked = new();
        AnsweringSystem system = new((client, key) =>
        {
            written.Enqueue($"{client % groups} {key[0]}");
            return Task.FromResult(true);
        })
        {
            Asked = (client, key) => asked[$"{client % groups} {key}"] = true,
        };

        await new LoadKeys(gets, options).StoreAsync(system);
        await WarmUpUntilAsync(new ThroughputMeasurement(system, gets, options), () => asked.Count >= keys);

        Assert.Equal((keys, keys), (written.Count, written.Distinct().Count()));
        Assert.Empty(asked.Keys.Except(written));
    }

    [Fact]
    public async Task Groups_share_the_keys_of_puts_and_none_is_in_two()
    {
        LoadOptions options = LoadOptions.Parse(["--groups", "3", "--put-keys", "12"]);
        ConcurrentDictionary<(int Group, string Key), bool> written = new();
        AnsweringSystem system = new(async (client, keys) =>
        {
            await Task.Yield();
            return written[(client % 3, keys[0])] = true;
        });

        await WarmUpUntilAsync(
            new ThroughputMeasurement(system, new Workload(StoreCall.Put, new ClientShape(6, 0), 16), options),
            () => written.Count >= 12);

        Assert.Equal(
            Enumerable.Range(0, 12).Select(key => $"key{key:d8}"), written.Keys.Select(put => put.Key).Order());
    }

    [Fact]
    public Task Gets_are_not_measured_if_a_key_could_not_be_written() => Assert.ThrowsAsync<InvalidOperationException>(
        () => new LoadKeys(new Workload(StoreCall.Get, new ClientShape(1, 0), 256), LoadOptions.Parse([]))
            .StoreAsync(new AnsweringSystem((_, _) => Task.FromResult(false))));

    // A warm-up shorter than one of its measurements makes just one.
    private static Task WarmUpUntilAsync(ThroughputMeasurement measurement, Func<bool> isReached) =>
        RepeatAsync(() => measurement.WarmUpAsync(TimeSpan.FromMilliseconds(50)), isReached);

    // A measurement ends by the clock: on a busy machine also before a client has had a thread.
    private static async Task RepeatAsync(Func<Task> measure, Func<bool> isReached)
    {
        for (int round = 0; round < 100; round++)
        {
            await measure();
            if (isReached())
            {
                return;
            }
        }

        Assert.Fail("A hundred measurements did not make the calls that the test needs.");
    }

    private static ThroughputMeasurement Measurement(AnsweringSystem system, string shape)
    {
        LoadOptions options = LoadOptions.Parse(["--clients", shape, "--seconds", "1"]);
        return new(system, new Workload(StoreCall.Put, options.Clients[0], 256), options);
    }

    /// <summary>Clients whose puts a test answers, knowing the client and the keys.</summary>
    private sealed class AnsweringSystem(Func<int, string[], Task<bool>> put) : ILoadedSystem, IClients
    {
        public Action<int, string> Asked { get; init; } = (_, _) => { };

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

        public async Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key)
        {
            Asked(client, Encoding.ASCII.GetString(key.Span));
            await Task.Yield();
            return true;
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;

        public void Dispose()
        {
        }
    }
}
