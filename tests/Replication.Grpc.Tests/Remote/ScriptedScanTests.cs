using System.Collections.Concurrent;
using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Federation;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

public sealed class ScriptedScanTests
{
    // Small pages would take the shared stream, which the scripted node lacks.
    private const int PageKeys = 300, Pages = 22, Revision = 7;

    private static readonly RangeQuery Query = new(KeyRange.All) { Limit = PageKeys };
    private static readonly string[] Keys = [.. Enumerable.Range(0, Pages * PageKeys).Select(i => $"{i:d4}")];

    private readonly ScriptedStore _node = new();
    private readonly SkippingClock _clock = new();

    [Theory]
    [InlineData(1, "")]
    [InlineData(2, "4")]
    [InlineData(5, "4")]
    [InlineData(Pages, "4 16 64")]
    public Task Streams_grow_with_what_is_read_also_through_a_decorator(int pages, string streams) =>
        RunAsync(async store =>
        {
            CountingStore decorated = new(store);

            Assert.Equal(Keys[..(pages * PageKeys)], await KeysOf(decorated).Take(pages * PageKeys).ToArrayAsync());

            Assert.Equal((1, streams, pages), (_node.Reads, string.Join(' ', _node.Streams), decorated.Calls));
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_broken_stream_resumes_without_gaps_or_duplicates(bool reverse) => RunAsync(async store =>
    {
        int sent = 0;
        _node.Fault = () => ++sent is 3 or 9 ? new RpcException(new(StatusCode.Unavailable, "Stopping.")) : null;

        Assert.Equal(reverse ? Keys.Reverse() : Keys, await KeysOf(store, reverse).ToArrayAsync());

        Assert.Equal((1, "4 2 16 13 64"), (_node.Reads, string.Join(' ', _node.Streams)));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_stream_that_fails_after_its_last_page_is_not_repeated(bool reverse) => RunAsync(async store =>
    {
        _node.FailsAtEnd = true;

        Assert.Equal(reverse ? Keys.Reverse() : Keys, await KeysOf(store, reverse).ToArrayAsync());

        Assert.Equal((1, "4 16 64"), (_node.Reads, string.Join(' ', _node.Streams)));
    });

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, Pages - 1)]
    public Task An_older_or_busy_node_is_read_page_by_page(bool isOlder, int streams) => RunAsync(async store =>
    {
        _node.Fault = () => isOlder ? new(new Status(StatusCode.Unimplemented, "")) : MemoryRefusals.Overloaded("");

        Assert.Equal(Keys, await KeysOf(store).ToArrayAsync());

        Assert.Equal((Pages, streams), (_node.Reads, _node.Streams.Count));
    });

    [Fact]
    public Task A_call_that_the_node_lacks_names_the_likely_cause() => RunAsync(async store =>
    {
        var error = await Assert.ThrowsAsync<ReplicationException>(() => store.GetBytesAsync("key"));

        Assert.Contains("The server may run an older release.", error.Message, StringComparison.Ordinal);
    }, new ServiceTable());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Pages_may_overlap_skip_go_back_and_change_their_size(bool reverse) => RunAsync(async store =>
    {
        await using ScanScope scope = new();
        ReadConsistency level = ReadConsistency.Snapshot(Revision).Within(scope);
        string[] ordered = reverse ? [.. Keys.Reverse()] : Keys;
        Random random = new(1);
        for (int at = 0; at < Keys.Length; at = Math.Max(0, at + random.Next(-100, 500)))
        {
            RangeQuery query = Query with { Reverse = reverse, Limit = random.Next(PageKeys, 2 * PageKeys) };

            KeyValuePage page = await store.ReadRangeAsync(
                query.ContinueAfter(ByteString.CopyFromUtf8(ordered[at]).Memory), level);

            Assert.Equal(ordered.Skip(at + 1).Take(query.Limit), page.Items.Select(item => item.KeyAsString()));
            Assert.Equal(at + 1 + page.Count < Keys.Length, page.HasMore);
        }

        Assert.NotEmpty(_node.Streams);
    });

    [Fact]
    public Task A_decorator_may_drop_the_last_items_of_a_page() => RunAsync(async store =>
    {
        CountingStore decorated = new(store) { Shows = key => int.Parse(key, provider: null) % 7 == 0 };

        Assert.Equal(Keys.Where(decorated.Shows), await KeysOf(decorated).ToArrayAsync());

        Assert.Equal(1, _node.Reads);
    });

    [Fact]
    public Task The_wait_for_a_broken_stream_counts_against_the_call_timeout() => RunAsync(async store =>
    {
        await using ScanScope scope = new();
        TaskCompletionSource broken = new();
        Task<KeyValuePage> waiting = await StallAsync(store, scope, broken.Task);

        _clock.Skip(Wait.Patience);
        broken.SetException(new RpcException(new(StatusCode.Unavailable, "Stopping.")));

        await Assert.ThrowsAsync<QuorumUnavailableException>(() => waiting);
        Assert.Single(_node.Streams);
    });

    [Fact]
    public Task A_read_that_outlives_its_enumeration_still_gets_its_page() => RunAsync(async store =>
    {
        ScanScope scope = new();
        Task<KeyValuePage> waiting = await StallAsync(store, scope, new TaskCompletionSource().Task);

        await scope.DisposeAsync();

        Assert.Equal(Keys[PageKeys..(2 * PageKeys)], (await waiting).Items.Select(item => item.KeyAsString()));
    });

    [Fact]
    public Task A_federated_scan_and_count_stream_their_source() => RunAsync(async store =>
    {
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("far", StoreSource.Primary(store)).Timeout = Wait.Patience;
            options.Mount("", "far");
        });

        Assert.Equal(Keys, await reader.ScanAsync(KeyRange.All).Select(item => item.KeyAsString()).ToArrayAsync());
        Assert.Equal(Keys.Length, (await reader.ScanPageAsync(Query with { CountOnly = true })).Count);

        Assert.Equal((2, "4 16 4 16"), (_node.Reads, string.Join(' ', _node.Streams)));
    });

    private static IAsyncEnumerable<string> KeysOf(IKeyValueStore store, bool reverse = false) =>
        new PagedScan(store, precedesWatch: false) { IsHeldByCaller = true }
            .ReadAsync(Query with { Reverse = reverse }, default, default)
            .SelectMany(page => page.Items).Select(item => item.KeyAsString());

    // Reads the first page of a stream, and returns the read that waits for the second.
    private async Task<Task<KeyValuePage>> StallAsync(IKeyValueStore store, ScanScope scope, Task until)
    {
        _node.AfterPage = until;
        ReadConsistency level = ReadConsistency.Snapshot(Revision).Within(scope);
        KeyValuePage first = await store.ReadRangeAsync(Query, level);
        return store.ReadRangeAsync(Query.ContinueAfter(first.Items[^1].Key), level).AsTask();
    }

    private async Task RunAsync(Func<IKeyValueStore, Task> test, ServiceTable? services = null)
    {
        await using GrpcListener server = new(
            new(IPAddress.Loopback, 0), services ?? new ServiceTable().Add(_node), null, NullLoggerFactory.Instance,
            default);
        await server.StartAsync(default);
        ReplicationClientOptions options = new()
        {
            Endpoints = { new($"http://127.0.0.1:{server.Address.Port}") },
            DiscoverMembers = false,
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
        };
        using ReplicationClient client = new(options, time: _clock);
        await test(client.KeyValueStore("kv"));
    }

    private sealed class CountingStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public int Calls { get; private set; }

        public Func<string, bool> Shows { get; init; } = _ => true;

        public override async ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
            CancellationToken cancellationToken = default)
        {
            Calls++;
            KeyValuePage page = await base.ScanPageAsync(from, to, limit, consistency, cancellationToken);
            return page with { Items = [.. page.Items.Where(item => Shows(item.KeyAsString()))] };
        }
    }

    private sealed class ScriptedStore : KeyValue.KeyValueBase
    {
        private static readonly ScanItem[] Items =
            Array.ConvertAll(Keys, key => new ScanItem { Key = ByteString.CopyFromUtf8(key) });

        public Func<RpcException?> Fault { get; set; } = () => null;

        public bool FailsAtEnd { get; set; }

        public Task AfterPage { get; set; } = Task.CompletedTask;

        public int Reads { get; private set; }

        /// <summary>Gets how many pages each stream asked for.</summary>
        public ConcurrentQueue<uint> Streams { get; } = [];

        public override Task<ScanResponse> Scan(ScanRequest request, ServerCallContext context) =>
            Range(new() { Query = new() { Keys = new() { Start = request.From }, Limit = request.Limit } }, context);

        public override Task<ScanResponse> Range(RangeRequest request, ServerCallContext context)
        {
            Reads++;
            return Task.FromResult(PageOf(request.Query.ToStore()));
        }

        public override async Task RangeStream(
            RangeRequest request, IServerStreamWriter<ScanResponse> responseStream, ServerCallContext context)
        {
            Streams.Enqueue(request.Options.Revision == Revision ? request.MaxPages : 0);
            for (RangeRequest? rest = request; rest is not null;)
            {
                ScanResponse page = Fault() is { } fault ? throw fault : PageOf(rest.Query.ToStore());
                page.Header.Level = request.Level;
                await responseStream.WriteAsync(page);
                await AfterPage.WaitAsync(context.CancellationToken);
                rest = rest.After(page);
            }

            if (FailsAtEnd)
            {
                throw new RpcException(new(StatusCode.Unavailable, "Stopping."));
            }
        }

        private static ScanResponse PageOf(RangeQuery query)
        {
            ScanItem[] found = Array.FindAll(Items, item => query.Range.Contains(item.Key.Span));
            return new()
            {
                Header = new() { NodeId = 1, Revision = Revision, HistoryId = 1 },
                Items = { (query.Reverse ? found.Reverse() : found).Take(query.Limit) },
                HasMore = found.Length > query.Limit,
            };
        }
    }
}
