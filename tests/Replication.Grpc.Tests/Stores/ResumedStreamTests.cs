using Replication.Invoking;

namespace Replication.Grpc.Tests.Stores;

public sealed class ResumedStreamTests : SingleNodeTest
{
    [Fact]
    public async Task A_watch_with_rare_progress_resumes_after_a_compaction()
    {
        IKeyValueStore source = StoreOf(isRemote: false);
        long quiet = (await source.FillAsync("other")).Revision + 3;
        InvokedStore store = new("kv", new Reopening<IKeyValueStore>(source, async item =>
        {
            if (((ChangeBatch)item).Revision < quiet)
            {
                return false;
            }

            await source.CompactAsync(quiet);
            await source.FillAsync("key");
            return true;
        }));
        await using IAsyncEnumerator<ChangeBatch> watch =
            await Watches.StartAsync(store, new(KeyRange.Key("key")) { ProgressInterval = TimeSpan.FromHours(1) });

        await Task.WhenAll(source.FillAsync("a"), source.FillAsync("b"), source.FillAsync("c"));

        Assert.Equal(quiet + 1, Assert.Single((await watch.NextAsync()).Changes).Revision);
    }

    [Fact]
    public async Task Each_enumeration_of_a_log_resumes_after_its_own_last_record()
    {
        IReplicatedLog source = LogOf(isRemote: true);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => source.AppendStringAsync("a")));
        InvokedLog log = new("log", new Reopening<IReplicatedLog>(source, _ => Task.FromResult(true)));
        IAsyncEnumerable<LogRecord> read = log.ReadAsync(2, default, default);

        foreach (IAsyncEnumerable<LogRecord> records in new[] { read, read, log.SubscribeAsync(2, default).Take(3) })
        {
            Assert.Equal([2L, 3, 4], await records.Select(record => record.Position).ToListAsync());
        }
    }

    [Fact]
    public void Progress_reaches_the_caller_at_its_own_interval()
    {
        WatchPosition position = new(new(KeyRange.All) { ProgressInterval = TimeSpan.FromSeconds(4.5) });

        bool[] seen = [.. Enumerable.Repeat(new ChangeBatch(), 7).Select(position.Advance)];

        Assert.Equal(TimeSpan.FromSeconds(1.5), position.Query.ProgressInterval);
        Assert.Equal([true, false, false, true, false, false, true], seen);
    }

    /// <summary>Opens a stream a second time after some item, as a failover or a move does.</summary>
    private sealed class Reopening<THandle>(THandle handle, Func<object, Task<bool>> endsAfter)
        : DirectInvoker<THandle>(() => handle)
        where THandle : class
    {
        public override IAsyncEnumerable<T> StreamAsync<T>(
            Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits, CancellationToken token) =>
            CutAsync(base.StreamAsync(open, waits, token)).Concat(base.StreamAsync(open, waits, token));

        private async IAsyncEnumerable<T> CutAsync<T>(IAsyncEnumerable<T> items)
        {
            await foreach (T item in items)
            {
                yield return item;
                if (await endsAfter(item!))
                {
                    yield break;
                }
            }
        }
    }
}
