using Google.Protobuf;
using Grpc.Core;
using Replication.Groups.Resources;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Tests.Stores;

public sealed class RangeStreamTests : SingleNodeTest
{
    private static readonly RangeQuery OneByOne = new(KeyRange.All) { Limit = 1 };

    private IKeyValueStore Local => StoreOf(isRemote: false);

    [Fact]
    public async Task Encoded_pages_equal_single_gets_at_current_and_past_revisions()
    {
        Random random = new(1);
        int[] sizes = [0, 1, 127, 128, 4000, 70_000];
        Dictionary<long, List<ScanItem>> states = [];
        for (int round = 0; round < 3; round++)
        {
            KeyValueBatch batch = new();
            for (byte key = 0; key < 200; key += (byte)random.Next(1, 4))
            {
                byte[] name = [key], value = new byte[sizes[random.Next(sizes.Length)]];
                random.NextBytes(value);
                batch = random.Next(3) == 0 ? batch.Delete(name) : batch.Put(name, value);
            }

            states[(await Local.WriteAsync(batch)).Revision] = await GetAllAsync();
        }

        foreach ((long revision, List<ScanItem> expected) in states)
        {
            foreach (bool reverse in new[] { false, true })
            {
                RangeQuery query = new(KeyRange.All) { Limit = random.Next(1, 90), Reverse = reverse };
                ScanResponse[] pages =
                    await StreamAsync(ReadRequests.Range("kv", query, ReadConsistency.Snapshot(revision)));
                Assert.Equal(reverse ? Enumerable.Reverse(expected) : expected, pages.SelectMany(page => page.Items));
            }
        }
    }

    [Fact]
    public async Task A_stream_ends_at_its_limits_and_pins_the_revision_of_its_first_page()
    {
        await FillAsync(keys: 9, valueBytes: 1000);
        RangeRequest request = ReadRequests.Range("kv", OneByOne, ReadConsistency.Linearizable);

        ScanResponse[] pages = await StreamAsync(new(request) { MaxPages = 2 });

        Assert.Equal("Linearizable Snapshot", string.Join(' ', pages.Select(page => page.Header.Level)));
        Assert.Equal(3, (await StreamAsync(new(request) { MaxBytes = 3000 })).Length);
        Assert.Equal(9, (await StreamAsync(request)).Length);
        request.Query.CountOnly = true;
        Assert.Equal(9, (await StreamAsync(request)).Single().Count);
    }

    [Fact]
    public async Task Pages_that_were_read_ahead_end_at_the_size_limit_wherever_they_start()
    {
        await FillAsync(keys: 9, valueBytes: 1 << 20);
        IKeyValueStore store = StoreOf(isRemote: true);
        var level = ReadConsistency.Snapshot((await Local.ReadRangeAsync(OneByOne)).Revision);
        await using ScanScope scope = new();
        level = level.Within(scope);

        for (byte from = 0; from < 9; from++)
        {
            KeyValuePage page = await store.ScanPageAsync(new[] { from }, default, 100, level);

            Assert.Equal(Enumerable.Range(from, 9 - from).Take(2), page.Items.Select(item => (int)item.Key.Span[0]));
            Assert.Equal(from < 7, page.HasMore);
        }
    }

    [Fact]
    public async Task A_path_in_another_letter_case_returns_the_items_too()
    {
        await FillAsync(keys: 3, valueBytes: 1);
        RemoteMethod<RangeRequest, ScanResponse> method = new("KeyValue/range", default, default);

        Assert.Equal(3, (await Channel.UnaryAsync(method, new() { Group = "kv" }, default)).Items.Count);
    }

    [Fact]
    public async Task A_stalled_reader_holds_nothing_on_the_node_and_learns_of_a_compaction()
    {
        await FillAsync(keys: 7, valueBytes: 1 << 20);
        PagedScan scan = new(StoreOf(isRemote: true), precedesWatch: false) { IsHeldByCaller = true };
        int read = 0;

        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(async () =>
        {
            await foreach (KeyValuePage page in scan.ReadAsync(OneByOne, default, default))
            {
                Assert.Equal(read++, page.Items.Single().Key.Span[0]);
                if (read == 2)
                {
                    await UntilAsync(() => Host.RequestMemory is { UsedBytes: 0 });
                    await Local.CompactAsync((await Local.PutAsync("later", "")).Revision);
                }
            }
        });

        Assert.Equal(StoreError.Compacted, error.Error);
        Assert.InRange(read, 2, 5);
    }

    [Fact]
    public async Task A_scan_waits_for_memory_instead_of_reading_ahead()
    {
        await FillAsync(keys: 3, valueBytes: 1 << 20);
        await using var items = StoreOf(isRemote: true).EnumerateAsync(OneByOne).GetAsyncEnumerator();
        await items.MoveNextAsync();
        using MemoryReservation full = new(Host.RequestMemory);
        full.Force(Host.RequestMemory.LimitBytes);

        Task<bool> second = items.MoveNextAsync().AsTask();
        await UntilAsync(() => Host.RequestMemory.Waiting == 1);
        full.Dispose();

        Assert.True(await second);
        Assert.Equal(1, items.Current.Key.Span[0]);
    }

    private async Task FillAsync(int keys, int valueBytes)
    {
        for (byte key = 0; key < keys; key++)
        {
            (await Local.PutAsync(new[] { key }, new byte[valueBytes])).EnsureCommitted();
        }
    }

    private async Task<List<ScanItem>> GetAllAsync()
    {
        List<ScanItem> items = [];
        for (byte key = 0; key < 200; key++)
        {
            if (await Local.GetAsync(new[] { key }) is { Found: true } read)
            {
                items.Add(new()
                {
                    Key = ByteString.CopyFrom(key),
                    Value = ApiConversions.Wrap(read.Value),
                    Version = read.Version.Value,
                    CreateRevision = read.CreateRevision,
                    ModRevision = read.ModRevision,
                    ChangeCount = read.ChangeCount,
                });
            }
        }

        return items;
    }

    private async Task<ScanResponse[]> StreamAsync(RangeRequest request)
    {
        using var call = Channel.KeyValue.RangeStream(request);
        return await call.ResponseStream.ReadAllAsync().ToArrayAsync();
    }
}
