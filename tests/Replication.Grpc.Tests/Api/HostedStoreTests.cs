using Replication.Hosting;

namespace Replication.Grpc.Tests.Api;

/// <summary>One real host, used embedded and through the client.</summary>
public sealed class HostedStoreTests : IAsyncLifetime
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly byte[] Key = [1];
    private Action _onRead = () => { };
    private ReplicaHost _host = null!;
    private ReplicationClient _client = null!;

    private KeyValueStore Embedded => _host.KeyValueStore("kv");

    private RemoteKeyValueStore Remote => _client.KeyValueStore("kv");

    public async ValueTask InitializeAsync()
    {
        ClusterMember self = TestCluster.OnLoopback(1)[0];
        _host = await new TestCluster([self])
        {
            Configure = options => options.AllowSynchronousContinuations = true,
            Define = node => node.ReplicatedLogs.Add("log"),
            Engines = new ObservedEngines(() => _onRead()),
        }.StartNodeAsync(1);
        _client = new(new() { Endpoints = { self.Address }, CallTimeout = Patience, AttemptTimeout = Patience });
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        _client.Dispose();
    }

    [Theory]
    [InlineData(500_000, 1000, new[] { 6, 6, 6, 2 })]
    [InlineData(1, 10, new[] { 10, 10 })]
    public async Task Pages_cover_the_range_and_load_one_extra_value_each(int valueBytes, int limit, int[] sizes)
    {
        // Each key is the immediate successor of the one before.
        for (int length = 1; length <= 20; length++)
        {
            await Embedded.PutAsync(new byte[length], new byte[valueBytes]);
        }

        foreach (var scan in new[] { Embedded.ScanPageAsync, Remote.ScanPageAsync })
        {
            int loaded = 0;
            _onRead = () => loaded++;
            List<KeyValuePage> pages = [await scan(default, default, limit)];
            while (pages[^1].HasMore && pages.Count < 20)
            {
                pages.Add(await scan(pages[^1].NextFrom, default, limit));
            }

            Assert.Equal(sizes, pages.Select(page => page.Items.Count));
            Assert.Equal(Enumerable.Range(1, 20), pages.SelectMany(page => page.Items).Select(i => i.Key.Length));
            Assert.Equal(20 + sizes.Length - 1, loaded);
        }

        Assert.Equal(Math.Min(limit, 20), (await Embedded.ScanAsync(default, default, limit)).Count);
        Assert.Equal(Math.Min(limit, 20), (await Remote.ScanAsync(default, default, limit)).Count);
    }

    [Fact]
    public async Task Large_gets_are_read_in_pages_and_each_receives_its_own_value()
    {
        ReadOnlyMemory<byte>[] keys = [.. Enumerable.Range(0, 40).Select(i => new[] { (byte)i })];
        foreach (ReadOnlyMemory<byte> key in keys)
        {
            await Embedded.PutAsync(key, new byte[400_000 + key.Span[0]]);
        }

        await Remote.GetAsync(Key);
        KeyValueReadResult[] reads = await Task.WhenAll(keys.Select(key => Remote.GetAsync(key).AsTask()));

        Assert.Equal(3, (await Embedded.ReadKeysAsync(new(keys) { MaxBytes = 1 << 20 })).Count);
        Assert.Equal(Enumerable.Range(400_000, 40), reads.Select(read => read.Value.Length));
        Assert.All(reads, read => Assert.Equal(ReadLevel.Linearizable, read.Level));
    }

    [Fact]
    public async Task A_log_reader_loads_one_page_ahead()
    {
        for (int i = 0; i < 10; i++)
        {
            await _host.ReplicatedLog("log").AppendAsync(new byte[600_000]);
        }

        int loaded = 0;
        _onRead = () => loaded++;
        await _host.ReplicatedLog("log").SubscribeAsync(1).FirstAsync();

        // The bounds of the log and two records.
        Assert.Equal(3, loaded);
    }

    [Fact]
    public async Task A_null_array_means_absent_and_an_empty_array_means_empty()
    {
        Func<byte[]?, ValueTask<KeyValueWriteResult>>[] apis =
        [
            expected => Embedded.TryCompareAndSetAsync(Key, expected, default),
            expected => Remote.TryCompareAndSetAsync(Key, expected, default),
            expected => Remote.TryWriteAsync(new KeyValueBatch().RequireValue(Key, expected).Put(Key, default)),
        ];
        foreach (var setEmptyIf in apis)
        {
            await Embedded.DeleteAsync(Key);
            Assert.Equal(WriteOutcome.ConditionFailed, (await setEmptyIf([])).Outcome);
            Assert.Equal(WriteOutcome.Committed, (await setEmptyIf(null)).Outcome);
            Assert.Equal(WriteOutcome.ConditionFailed, (await setEmptyIf(null)).Outcome);
            Assert.Equal(WriteOutcome.Committed, (await setEmptyIf([])).Outcome);
        }

        KeyValueBatch absent = new KeyValueBatch()
            .RequireValue(Key, null).RequireValue(Key, default).RequireValue(Key, (Memory<byte>?)null)
            .RequireValue(Key, ReadOnlyMemory<byte>.Empty);
        KeyValueBatch empty = new KeyValueBatch()
            .RequireValue(Key, ArraySegment<byte>.Empty).RequireValue(Key, new(Key, 0, 0));
        Assert.All(absent.Operations, o => Assert.Equal(KeyValueOperationKind.RequireAbsent, o.Kind));
        Assert.All(empty.Operations, o => Assert.Equal(KeyValueOperationKind.RequireValue, o.Kind));
    }

    [Fact]
    public async Task A_read_that_waits_for_the_disk_does_not_stall_writes_of_the_same_client()
    {
        await Remote.PutAsync(Key, Key);
        using SemaphoreSlim entered = new(0), disk = new(0);
        _onRead = () =>
        {
            entered.Release();
            disk.Wait(Patience * 2);
        };
        foreach (ReadConsistency level in (ReadConsistency[])
            [ReadConsistency.ConsistentPrefix, ReadConsistency.LeaseLinearizable, ReadConsistency.Linearizable])
        {
            await WriteDuringAsync(Remote.GetAsync(Key, level).AsTask());
            await WriteDuringAsync(Remote.ScanPageAsync(default, default, 1, level).AsTask());
        }

        async Task WriteDuringAsync(Task read)
        {
            Assert.True(await entered.WaitAsync(Patience));
            KeyValueWriteResult put = await Remote.TryPutAsync(Key, Key);
            disk.Release();
            Assert.Equal(WriteOutcome.Committed, put.Outcome);
            await read;
        }
    }

    [Fact]
    public async Task Only_the_callers_mistakes_are_argument_exceptions()
    {
        await Embedded.TryPutAsync(Key, Key);
        _onRead = () => throw new ArgumentException("A bug in the engine.");

        await Assert.ThrowsAsync<ReplicationException>(() => Embedded.GetAsync(Key).AsTask());
        await Assert.ThrowsAsync<ReplicationException>(() => Embedded.MultiGetAsync([Key]).AsTask());
        await Assert.ThrowsAsync<ReplicationException>(() => Embedded.ScanAsync(default, default, 1).AsTask());
        await Assert.ThrowsAsync<ReplicationException>(
            () => _host.ReplicatedLog("log").SubscribeAsync(1).FirstAsync().AsTask());
        await Assert.ThrowsAsync<ArgumentException>(() => Remote.GetAsync(default).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(
            () => Remote.TryPutAsync(Key, Key, new RequestId(1, 1, 5)).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(() => Remote.OpenSessionAsync(TimeSpan.FromDays(999)).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(
            () => _client.ChangeMembershipAsync("kv", new() { Removed = [_host.NodeId] }));
        await Assert.ThrowsAsync<ArgumentException>(
            () => _client.ChangeMembershipAsync("kv", new() { Learners = TestCluster.OnLoopback(1) }));
    }
}
