using System.Collections.Concurrent;
using System.Diagnostics;
using Replication.Federation;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Telemetry;

/// <summary>An activity listener affects the whole process, so these tests run alone.</summary>
[CollectionDefinition(nameof(TraceTests), DisableParallelization = true)]
[Collection(nameof(TraceTests))]
public sealed class TraceTests : IAsyncLifetime
{
    private const string Secret = "secret-key";

    private readonly ClusterMember[] _members = TestCluster.OnLoopback(2);
    private readonly ConcurrentQueue<Activity> _spans = new();
    private readonly ActivityListener _listener;
    private readonly TestCluster _cluster;
    private readonly ReplicationClient _follower;

    public TraceTests()
    {
        _listener = new()
        {
            ShouldListenTo = source => source.Name == MetricNames.ActivitySource,
            Sample = (ref ActivityCreationOptions<ActivityContext> span) =>
                span.Parent.TraceFlags == ActivityTraceFlags.Recorded
                    ? ActivitySamplingResult.AllDataAndRecorded
                    : ActivitySamplingResult.PropagationData,
            ActivityStopped = _spans.Enqueue,
        };
        ActivitySource.AddActivityListener(_listener);
        _cluster = new(_members) { Define = TestCluster.PreferFirstNode };
        _follower = Connect(_members[1].Address);
    }

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartNodesAsync(1, 2);
        await _cluster[2].KeyValueStore("kv").FillAsync(Secret);
        await _follower.KeyValueStore("kv").FillAsync(Secret);
    }

    public async ValueTask DisposeAsync()
    {
        _listener.Dispose();
        _follower.Dispose();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task A_write_is_traced_through_a_follower_to_the_commit_on_the_leader()
    {
        RemoteKeyValueStore store = _follower.KeyValueStore("kv");
        string[] expected = ["Client Put", "Server replication.v1.KeyValue/Put", "write kv on 2", "commit kv on 1"];

        // Concurrent small writes share a stream, and each keeps its own trace. A large write is a unary call.
        await Task.WhenAll(Enumerable.Repeat(1, 8).Append(200_000).Select(
            bytes => AssertChainAsync(() => store.FillAsync(Secret, bytes), expected)));
    }

    [Fact]
    public async Task A_read_is_traced_through_a_gateway_to_the_node()
    {
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("eu", StoreSource.Primary(_follower.KeyValueStore("kv"))).Timeout =
                Wait.Patience;
            options.Mount("", "eu");
        });
        await using GatewayServer gateway = new(new() { StopGrace = default }, "kv");
        await gateway.StartAsync(new Reader(reader));
        using ReplicationClient client = Connect(gateway.Address!);
        string[] call = ["Client Get", "Server replication.v1.KeyValue/Get"];

        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => AssertChainAsync(
            () => client.KeyValueStore("kv").GetStringAsync(Secret),
            [.. call, "federated_get kv", "source eu", .. call, "get kv on 2"])));
    }

    private static ReplicationClient Connect(Uri address) => new(new()
    {
        Endpoints = { address },
        DiscoverMembers = false,
        CallTimeout = Wait.Patience,
        AttemptTimeout = Wait.Patience,
        ConnectTimeout = Wait.Patience,
    });

    private static string Describe(Activity span) =>
        span.Kind != ActivityKind.Internal ? $"{span.Kind} {span.DisplayName}"
        : span.GetTagItem(MetricNames.NodeId) is { } node ? $"{span.DisplayName} on {node}"
        : span.DisplayName;

    /// <summary>Checks that the trace of a call has exactly these spans, each a child of the one before.</summary>
    private async Task AssertChainAsync(Func<Task> call, params string[] expected)
    {
        using Activity root = new Activity("test").SetIdFormat(ActivityIdFormat.W3C).Start();
        root.ActivityTraceFlags = ActivityTraceFlags.Recorded;
        await call();
        Assert.Same(root, Activity.Current);

        // A call may also probe its nodes. A server's span may end after its response has arrived.
        IEnumerable<Activity> trace = _spans.Where(span => span.TraceId == root.TraceId
            && span.DisplayName is not ("grpc.health.v1.Health/Check" or "replication.v1.KeyValue/Status"));
        Stopwatch waited = Stopwatch.StartNew();
        await Wait.UntilAsync(() =>
            trace.Count() >= expected.Length || waited.Elapsed > Wait.Patience / 4);

        List<Activity> chain = [root];
        while (trace.FirstOrDefault(span => span.ParentSpanId == chain[^1].SpanId) is { } child)
        {
            chain.Add(child);
        }

        Assert.Equal(expected, chain.Skip(1).Select(Describe));
        Assert.Equal(expected.Length, trace.Count());
        Assert.DoesNotContain(
            trace.SelectMany(span => span.TagObjects),
            tag => $"{tag.Value}".Contains(Secret, StringComparison.Ordinal));
    }

    private sealed class Reader(FederatedReader reader) : IGatewayReader
    {
        public async ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
            new((await reader.GetAsync(key, new(read.Consistency), cancellationToken)).Result, []);

        public ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
            RangeQuery query, GatewayRead read, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public ValueTask<string> ExplainAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
