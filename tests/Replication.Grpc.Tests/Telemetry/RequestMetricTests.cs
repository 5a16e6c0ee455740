using Replication.Federation;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Telemetry;

public sealed class RequestMetricTests : IAsyncLifetime
{
    private readonly TestCluster _cluster;
    private readonly ReplicationClient _client;

    public RequestMetricTests()
    {
        ClusterMember[] members = TestCluster.OnLoopback(1);
        _cluster = new(members) { Id = Guid.NewGuid(), Define = node => node.ReplicatedLogs.Add("log") };
        _client = new(new()
        {
            Endpoints = { members[0].Address },
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
        });
    }

    private static byte[] Key => "k"u8.ToArray();

    private KeyValueStore Local => _cluster[1].KeyValueStore("kv");

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartNodesAsync(1);
        await Local.FillAsync("k");
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_request_is_counted_once_by_operation_level_and_outcome(bool isRemote)
    {
        IKeyValueStore store = isRemote ? _client.KeyValueStore("kv") : Local;
        IReplicatedLog log = isRemote ? _client.ReplicatedLog("log") : _cluster[1].ReplicatedLog("log");
        KeyValueTransaction put = new KeyValueTransaction().Then(TxnOperation.Put("k", "v"));
        using Measurements metrics = new(_cluster.Id);

        KeyValueWriteResult written = await store.PutAsync(Key, new byte[1]);
        await store.TryPutAsync(Key, new byte[200_000]);
        await store.TryCompareAndSetAsync(Key, new byte[3], new byte[1]);
        await store.TryCommitAsync(put);
        TransactionResult rejected = await store.TryCommitAsync(put, new() { Durability = new(new CopyRule(2)) });
        await store.GrantLeaseAsync(TimeSpan.FromMinutes(1));
        await log.TryAppendAsync(Key);
        await store.GetAsync(Key);
        await store.GetAsync(Key, ReadConsistency.Session(written.SessionToken));
        await store.GetAsync(Key, ReadConsistency.BoundedStaleness(TimeSpan.FromMinutes(1)));
        await store.GetAsync(Key, ReadConsistency.Snapshot(written.Revision));
        await store.GetAsync(Key, ReadConsistency.ConsistentPrefix);
        await store.GetAsync(Key, ReadConsistency.Eventual);
        await store.ReadRangeAsync(new(KeyRange.All));
        await store.CompactAsync(written.Revision + 1);
        await Assert.ThrowsAnyAsync<ReplicationException>(
            () => store.GetAsync(Key, ReadConsistency.Snapshot(written.Revision)).AsTask());

        Assert.Equal(WriteOutcome.Rejected, rejected.Outcome);
        Assert.Equal(
            [
                "kv compact quorum ok: 1", "kv get bounded ok: 1", "kv get eventual ok: 1", "kv get linearizable ok: 1",
                "kv get prefix ok: 1", "kv get session ok: 1", "kv get snapshot ok: 1", "kv get snapshot refused: 1",
                "kv lease quorum ok: 1", "kv scan linearizable ok: 1", "kv txn copies rejected: 1",
                "kv txn quorum ok: 1", "kv write quorum condition_failed: 1", "kv write quorum ok: 2",
                "log append quorum ok: 1",
            ],
            metrics.Counts(MetricNames.RequestDuration));
        Assert.Equal(1, Assert.Single(Assert.Single(metrics.Recorded(MetricNames.RejectedProposals))));
    }

    [Fact]
    public async Task Pipelined_calls_that_share_a_read_or_an_entry_are_each_counted()
    {
        RemoteKeyValueStore store = _client.KeyValueStore("kv");
        await Local.FillAsync("large", 300_000);
        using Measurements metrics = new(_cluster.Id);

        // The large values make the server defer the rest of a shared read.
        await Task.WhenAll(Enumerable.Range(0, 200).Select(i => store.GetStringAsync(i % 10 == 0 ? "large" : "k")));
        await Task.WhenAll(Enumerable.Range(0, 200).Select(i => store.PutStringAsync($"{i}", "v")));

        Assert.Equal(
            ["kv get linearizable ok: 200", "kv write quorum ok: 200"], metrics.Counts(MetricNames.RequestDuration));
    }

    [Fact]
    public async Task A_failing_source_is_down_and_makes_reads_partial()
    {
        string name = $"{Guid.NewGuid():N}";
        using Measurements metrics = new(cluster: null);
        await using FederatedReader reader = new(options =>
        {
            options.Store = name;
            options.AddSource(name, StoreSource.Primary(Local)).Timeout = Wait.Patience;
            options.Mount("a/", name).Required = false;
        });

        await reader.GetAsync("a/k");
        Assert.Equal(1, metrics.Gauge(MetricNames.SourceUp, node: 0)[name]);
        await _cluster[1].DisposeAsync();
        await reader.GetAsync("a/k", new(default, PartialResults.AllowOptional));

        Assert.Equal(0, metrics.Gauge(MetricNames.SourceUp, node: 0)[name]);
        Assert.Equal(
            ["federated_get default ok: 1", "federated_get default partial: 1"],
            CountsOf(MetricNames.FederationRequestDuration));
        Assert.Equal(["linearizable error: 1", "linearizable ok: 1"], CountsOf(MetricNames.SourceDuration));

        // Federations of other tests use the same meter name.
        IEnumerable<string> CountsOf(string instrument) => metrics.Counts(instrument)
            .Where(line => line.StartsWith(name, StringComparison.Ordinal)).Select(line => line[(name.Length + 1)..]);
    }
}
