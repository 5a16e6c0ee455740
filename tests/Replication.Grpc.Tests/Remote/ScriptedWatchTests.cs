using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Stores;

namespace Replication.Grpc.Tests.Remote;

public sealed class ScriptedWatchTests
{
    [Theory]
    [InlineData(false, new long[] { 2, 8 })]
    [InlineData(true, new long[] { 2, 9, 10 })]
    public Task A_watch_resumes_after_its_last_mark_or_response(bool endsWithChange, long[] expected) => RunAsync(
        command => command switch
        {
            { Start.FromRevision: 0, AcceptsMarks: true } =>
            [
                To(command, Batch(1)), To(command, Batch(2, hasChange: true)),
                new() { Ids = { command.Id }, Mark = Batch(7) },
                endsWithChange ? To(command, Batch(9, hasChange: true)) : new(),
                new() { Id = command.Id, Failure = new() { Code = (int)StatusCode.Unavailable } },
            ],
            { Start.FromRevision: long from } =>
                [To(command, Batch(from - 1)), To(command, Batch(from, hasChange: true))],
            _ => [],
        },
        async store => Assert.Equal(expected, await RevisionsAsync(store, expected.Length)));

    [Fact]
    public Task A_late_reader_gets_its_buffered_responses_as_one_batch() => RunAsync(
        command => command.Start is null ? [] : [.. Enumerable.Range(1, 4).Select(i => To(command, Batch(i, i > 1)))],
        async store =>
        {
            await using var late = await Watches.StartAsync(store);

            // The stream delivers in order, so the first watch has everything once a second has started.
            await using var second = await Watches.StartAsync(store);

            ChangeBatch batch = await late.NextAsync();
            Assert.Equal([2L, 3, 4], batch.Changes.Select(change => change.Revision));
            Assert.Equal(4, batch.Revision);
        });

    [Fact]
    public Task A_reader_that_blocks_does_not_delay_another_of_the_same_event() => RunAsync(
        command => command.Start is null ? []
            : [To(command, Batch(1)), command.Id == 3 ? new() { Ids = { 1, 2 }, Response = Batch(2, true) } : new()],
        async store =>
        {
            using Barrier both = new(2);
            await using var first = await Watches.StartAsync(store);
            await using var second = await Watches.StartAsync(store);
            Task<bool>[] readers = [MeetAsync(first), MeetAsync(second)];

            await using var trigger = await Watches.StartAsync(store);

            Assert.All(await Task.WhenAll(readers), Assert.True);

            async Task<bool> MeetAsync(IAsyncEnumerator<ChangeBatch> watch) =>
                await watch.MoveNextAsync().ConfigureAwait(false) && both.SignalAndWait(Wait.Patience);
        });

    [Fact]
    public void Windows_follow_their_readers_within_one_bound_and_never_withhold_all_credit()
    {
        const int Initial = 16 << 10, Limit = WatchWindow.Pool.LimitBytes;
        (FakeTimeProvider time, WatchWindow.Pool pool, Random random) = (new(), new(), new(1));
        WatchWindow[] windows = [.. Enumerable.Range(0, 40).Select(_ => new WatchWindow(256 << 10, pool, time))];
        long[] credits = [.. windows.Select(window => (long)window.Bytes)];

        Read(1, TimeSpan.Zero);
        Assert.Equal(2 << 20, windows[0].Bytes);
        Read(1, TimeSpan.FromSeconds(2));
        Assert.Equal(Initial, windows[0].Bytes);
        Read(windows.Length, TimeSpan.Zero);
        Assert.Equal(Limit, windows.Sum(window => window.Bytes - Initial));
        Array.ForEach(windows, window => window.Dispose());
        Assert.Equal(Limit, pool.Borrow(int.MaxValue));

        void Read(int readers, TimeSpan pause)
        {
            for (int n = 0; n < 5000; n++)
            {
                (int i, int bytes) = (random.Next(readers), random.Next(1, 2 << random.Next(20)));
                time.Advance(pause);
                credits[i] += windows[i].Consume(bytes) - bytes;
                Assert.InRange(credits[i], 1, windows[i].Bytes);
            }
        }
    }

    private static ValueTask<List<long>> RevisionsAsync(IKeyValueStore store, int count) => store
        .WatchAsync(new(KeyRange.All)).SelectMany(batch => batch.Changes).Select(change => change.Revision).Take(count)
        .ToListAsync();

    private static WatchEvent To(WatchCommand watch, ByteString response) =>
        new() { Ids = { watch.Id }, Response = response };

    private static ByteString Batch(long revision, bool hasChange = false) => ChangeConversions.Split(new()
    {
        Changes = hasChange ? [new() { Item = new() { Key = new byte[1], ModRevision = revision } }] : [],
        Position = new(1, 1, revision, default),
    }).Single().ToByteString();

    private static async Task RunAsync(Func<WatchCommand, WatchEvent[]> script, Func<IKeyValueStore, Task> test)
    {
        ServiceTable services = new ServiceTable().Add(new ScriptedHistory(script));
        await using GrpcListener server =
            new(new(IPAddress.Loopback, 0), services, null, NullLoggerFactory.Instance, default);
        await server.StartAsync(default);
        using ReplicationClient client = new(new()
        {
            Endpoints = { new($"http://127.0.0.1:{server.Address.Port}") },
            DiscoverMembers = false,
            ConnectionsPerNode = 1,
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
        });
        await test(client.KeyValueStore("kv")).WaitAsync(Wait.Patience);
    }

    private sealed class ScriptedHistory(Func<WatchCommand, WatchEvent[]> script) : History.HistoryBase
    {
        public override async Task WatchMany(
            IAsyncStreamReader<WatchCommands> requestStream, IServerStreamWriter<WatchEvents> responseStream,
            ServerCallContext context)
        {
            await responseStream.WriteAsync(new());
            await foreach (WatchCommands message in requestStream.ReadAllAsync())
            {
                await responseStream.WriteAsync(new() { Events = { message.Commands.SelectMany(script) } });
            }
        }
    }
}
