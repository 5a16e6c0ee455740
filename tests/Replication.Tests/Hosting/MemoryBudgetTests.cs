using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Runtime;
using Replication.StateMachines;
using Replication.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class MemoryBudgetTests
{
    [Theory]
    [InlineData(1024, 0, 256)]
    [InlineData(16384, 0, 4096)]
    [InlineData(16384, 256, 256)]
    [InlineData(256, 256, 64)]
    [InlineData(384, 0, 48)]
    [InlineData(768, 0, 128)]
    public void The_cache_follows_the_limit_unless_it_is_set_lower(long limit, long configured, long expected)
    {
        MemoryBudget budget =
            new(new() { MemoryLimitBytes = limit << 20, Engine = { ValueCacheBytesMax = configured << 20 } });

        Assert.Equal(expected << 20, budget.CreateEngineOptions(new LsmEngineFactory()).SharedCache!.CapacityBytes);
    }

    [Fact]
    public void Only_a_custom_engine_gets_the_version_window()
    {
        TimeSpan window = TimeSpan.FromMinutes(1);
        MemoryBudget budget = new(new() { Engine = { VersionWindow = window } });

        Assert.Equal(TimeSpan.Zero, budget.CreateEngineOptions(new LsmEngineFactory()).VersionWindow);
        KeyValueEngineOptions custom = budget.CreateEngineOptions(new CustomEngines());
        Assert.Equal((window, 256L << 20), (custom.VersionWindow, custom.ValueCacheBytesMax));
    }

    [Theory]
    [InlineData(null, 512)]
    [InlineData(1024, 128)]
    [InlineData(1 << 20, 4096)]
    public void Tables_leave_descriptors_for_connections(int? limit, int tables) =>
        Assert.Equal(tables, MemoryBudget.OpenTablesFor(limit));

    [Fact]
    public void Groups_that_fill_one_after_another_stay_near_their_shared_limit()
    {
        SharedMemory memory = new(100_000);
        for (int group = 0; group < 1000; group++)
        {
            long counted = 0;
            memory.Update(ref counted, 10_000 - group);
            memory.Update(ref counted, memory.IsExceededBy(counted) ? 0 : counted);
        }

        Assert.InRange(memory.Bytes, 90_000, 120_000);
        Assert.False(memory.IsExceededBy(100));
    }

    [Fact]
    public void Stores_share_the_memory_for_past_reads()
    {
        ChangeIndex index = new([default(PastKey) with { Key = new byte[100] }], endOffset: 1);
        HistoryCacheBudget budget = new(2 * index.MemoryBytes);
        HistoryCache[] stores = [.. Enumerable.Range(0, 4).Select(_ => new HistoryCache(1 << 20) { Budget = budget })];

        Array.ForEach(stores, store => store.AddIndex(0, index));

        Assert.Equal([null, null, index, index], stores.Select(store => store.FindIndex(0)));
    }

    [Fact]
    public async Task Entries_kept_for_an_absent_member_are_limited_by_memory()
    {
        // The limit has room for the positions of 32,768 entries, which are far below LogBytesMax.
        await using TestCluster cluster = await StartAsync(options => options.MemoryLimitBytes = 16 << 20);
        ReplicaHost leader = await cluster.LeaderAsync("audit");
        ReplicaHost absent = cluster.Hosts.First(host => host != leader);
        await cluster.StopNodeAsync(absent);
        await UntilAsync(() => !leader.Status("audit").Peers.Any(peer => peer.Peer == absent.NodeId && peer.IsActive));
        ReplicatedLog log = leader.ReplicatedLog("audit");

        // A busy machine may reject appends, so count the committed entries.
        for (int target = 1000; target <= 40_000; target += 1000)
        {
            await UntilAsync(async () =>
            {
                await Task.WhenAll(Enumerable.Range(0, 1000).Select(_ => log.TryAppendAsync(new byte[20]).AsTask()));
                return leader.Status("audit").Raft.CommitIndex.Value >= target;
            });
        }

        await UntilAsync(async () =>
        {
            await log.TryAppendAsync(new byte[20]);
            return cluster.Hosts.All(host => host.Status("audit").LogBytes < 30_000 * (20 + StampHeader.SingleBytes));
        });
        long committed = leader.Status("audit").Raft.CommitIndex.Value;
        absent = await cluster.StartNodeAsync(absent.NodeId.Value);
        await UntilAsync(() => absent.Status("audit").AppliedId.Index.Value >= committed);
    }

    private sealed class CustomEngines : IKeyValueEngineFactory
    {
        public IKeyValueEngine Open(
            IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) =>
            throw new NotSupportedException();
    }
}
