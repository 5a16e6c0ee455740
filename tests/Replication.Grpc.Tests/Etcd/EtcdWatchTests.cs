using Replication.Etcd.Protocol;
using static Replication.Etcd.Protocol.WatchCreateRequest.Types;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;

namespace Replication.Grpc.Tests.Etcd;

[Trait("Size", "Large")]
public sealed class EtcdWatchTests
{
    [Fact]
    public async Task Watches_are_numbered_refused_canceled_and_released()
    {
        await using EtcdCluster cluster = await StartAsync(define: node => node.Options.StoreDefaults.MaxWatchers = 3);
        using (WatchProbe stream = new(cluster.Watches()))
        {
            Assert.Equal(1, (await stream.CreateAsync("a", new() { WatchId = 1 })).WatchId);
            Assert.Equal(0, (await stream.CreateAsync("b")).WatchId);
            Refused("duplicate watch ID", await stream.CreateAsync("c", new() { WatchId = 1 }));
            Refused("range is empty", await stream.CreateAsync("c", new() { RangeEnd = Bytes("a") }));
            Assert.Equal(2, (await stream.CreateAsync("c")).WatchId);
            Refused("MaxWatchers", await stream.CreateAsync("d"));

            await stream.SendAsync(new() { CancelRequest = new() { WatchId = 1 } });
            Assert.True(await stream.NextAsync() is { WatchId: 1, Canceled: true, Created: false });
            await stream.CloseAsync();
            await cluster.PutAsync("a");
            await cluster.PutAsync("c");
            Assert.True(await stream.NextAsync() is { WatchId: 2, Events.Count: 1 });
        }

        await Wait.UntilAsync(() => cluster.Store().WatchCount == 0);

        static void Refused(string reason, WatchResponse response)
        {
            Assert.True(response is { WatchId: -1, Canceled: true });
            Assert.Contains(reason, response.CancelReason, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_watch_starts_at_the_compacted_revision_but_not_before_it()
    {
        await using EtcdCluster cluster = await StartAsync();
        await cluster.PutAsync("k", "old");
        long deleted = (await cluster.Kv().DeleteRangeAsync(new() { Key = Bytes("k") })).Header.Revision;
        await cluster.PutAsync("k", "new");
        await cluster.Kv().CompactAsync(new() { Revision = deleted });
        using WatchProbe stream = new(cluster.Watches());

        Assert.False((await stream.CreateAsync("k", new() { StartRevision = deleted - 1 })).Canceled);
        WatchResponse ended = await stream.NextAsync();
        await stream.CreateAsync("k", new() { StartRevision = deleted, PrevKv = true, Filters = { FilterType.Noput } });
        Event change = Assert.Single((await stream.NextAsync()).Events);

        Assert.Equal((true, deleted), (ended.Canceled, ended.CompactRevision));
        Assert.Equal(new KeyValue { Key = Bytes("k"), ModRevision = deleted }, change.Kv);
        Assert.Equal((Event.Types.EventType.Delete, "old"), (change.Type, change.PrevKv.Value.ToStringUtf8()));
    }

    [Fact]
    public async Task A_future_start_gets_neither_earlier_events_nor_earlier_progress()
    {
        await using EtcdCluster cluster = await StartAsync();
        using WatchProbe stream = new(cluster.Watches());
        long start = await cluster.PutAsync("k") + 3;
        await stream.CreateAsync("k", new() { StartRevision = start });

        await stream.RequestProgressAsync();
        await stream.CreateAsync("other");
        for (int i = 0; i < 3; i++)
        {
            await cluster.PutAsync("k");
        }

        Assert.Equal(start, Assert.Single((await stream.NextAsync()).Events).Kv.ModRevision);
    }

    [Fact]
    public async Task A_quiet_watch_reports_the_revision_of_the_store()
    {
        await using EtcdCluster cluster = await StartAsync(time: new FastTimers());
        using WatchProbe stream = new(cluster.Watches());
        long revision = await cluster.PutAsync("other");
        await stream.CreateAsync("k", new() { StartRevision = 1 });

        await stream.RequestProgressAsync();
        WatchResponse requested = await stream.NextAsync();
        await stream.CreateAsync("k", new() { ProgressNotify = true });
        WatchResponse periodic = await stream.NextAsync();

        Assert.Equal((-1, revision), (requested.WatchId, requested.Header.Revision));
        Assert.Equal((1, revision), (periodic.WatchId, periodic.Header.Revision));
    }

    [Fact]
    public async Task Progress_names_exactly_the_last_revision_that_every_watch_has_sent()
    {
        const int Backlog = 40, Writers = 4, Writes = 250;
        await using EtcdCluster cluster = await StartAsync();
        using WatchProbe stream = new(cluster.Watches());
        long first = await cluster.PutAsync("k");
        await WriteAsync(Backlog, 50_000);
        long[] seen = [first, first, first];
        foreach (long after in seen)
        {
            await stream.SendAsync(new() { CreateRequest = new() { Key = Bytes("k"), StartRevision = after + 1 } });
        }

        await stream.RequestProgressAsync();
        Task? writing = null;
        for (long progress = 0; progress < first + Backlog + (Writers * Writes);)
        {
            WatchResponse response = await stream.NextAsync();
            Assert.All(response.Events, change => Assert.Equal(++seen[response.WatchId], change.Kv.ModRevision));
            if (response.Events.Count > 0)
            {
                Assert.Equal(seen[response.WatchId], response.Header.Revision);
            }
            else if (!response.Created)
            {
                progress = response.Header.Revision;
                Assert.Equal([progress, progress, progress], seen);
                writing ??=
                    Task.WhenAll(Enumerable.Range(0, Writers).Select(_ => Task.Run(() => WriteAsync(Writes, 1))));
                Assert.Null(writing.Exception);
                await stream.RequestProgressAsync();
            }
        }

        await writing!;

        async Task WriteAsync(int count, int bytes)
        {
            for (int i = 0; i < count; i++)
            {
                await cluster.PutAsync("k", new('v', bytes));
            }
        }
    }

    [Fact]
    public async Task Each_watch_of_a_stalled_stream_gets_all_its_events_or_learns_of_the_compaction()
    {
        const int Watches = 40, Writes = 20;
        await using EtcdCluster cluster = await StartAsync();
        using WatchProbe stream = new(cluster.Watches());
        long first = await cluster.PutAsync("k"), last = first + Writes;
        Dictionary<long, long> open = [];
        for (int i = 0; i < Watches; i++)
        {
            open[(await stream.CreateAsync("k", new() { PrevKv = true })).WatchId] = first;
        }

        // The events exceed the largest HTTP/2 window, and nobody reads them yet.
        for (int i = 0; i < Writes; i++)
        {
            await cluster.PutAsync("k", new('v', 20_000));
        }

        await cluster.Kv().CompactAsync(new() { Revision = last });

        while (open.Count > 0)
        {
            WatchResponse response = await stream.NextAsync();
            Assert.All(response.Events, change => Assert.Equal(++open[response.WatchId], change.Kv.ModRevision));
            Assert.Equal(response.Canceled ? last : 0, response.CompactRevision);
            if (response.Canceled || open[response.WatchId] == last)
            {
                open.Remove(response.WatchId);
            }
        }
    }

    [Fact]
    public async Task A_revision_is_split_only_on_request()
    {
        await using EtcdCluster cluster = await StartAsync();
        await Task.WhenAll("abc".Select(key => cluster.PutAsync($"{key}", new('v', 700_000))));
        DeleteRangeResponse deleted = await cluster.Kv().DeleteRangeAsync(
            new() { Key = Bytes("a"), RangeEnd = Bytes("z") });
        WatchCreateRequest all =
            new() { RangeEnd = Bytes("\0"), PrevKv = true, StartRevision = deleted.Header.Revision };
        using WatchProbe stream = new(cluster.Watches());

        await stream.CreateAsync("", all);
        Assert.True(await stream.NextAsync() is { Fragment: false, Events.Count: 3 });
        await stream.CreateAsync("", new(all) { Fragment = true });
        Assert.True(await stream.NextAsync() is { Fragment: true, Events.Count: 1 });
        Assert.True(await stream.NextAsync() is { Fragment: true, Events.Count: 1 });
        Assert.True(await stream.NextAsync() is { Fragment: false, Events.Count: 1 });
    }

    [Fact]
    public async Task One_connection_carries_more_streams_than_on_the_native_port()
    {
        await using EtcdCluster cluster = await StartAsync(configure: options => options.MaxClientConnections = 1);
        await cluster.PutAsync("k");
        WatchProbe[] streams = [.. Enumerable.Range(0, 300).Select(_ => new WatchProbe(cluster.Watches()))];
        await Task.WhenAll(streams.Select(stream => stream.CreateAsync("k")));

        await cluster.PutAsync("k");

        Assert.All(await Task.WhenAll(streams.Select(stream => stream.NextAsync())), got => Assert.Single(got.Events));
        using HttpResponseMessage second = await cluster.Http.PostAsync(new Uri(cluster.Address(), "v3/kv/put"), null);
        Assert.Equal(429, (int)second.StatusCode);
    }
}
