using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Raft;
using Replication.Tests.Placement;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class ManyStoresMemoryTests
{
    [Fact]
    public void Stores_share_the_history_cache_and_never_see_each_others_chunks()
    {
        ChunkCache chunks = new(slots: 128);
        HistoryCache[] stores = [.. Enumerable.Range(0, 200).Select(_ => new HistoryCache(0, chunks))];
        byte[][] all = [.. Enumerable.Range(0, 200 * 64).Select(at => new[] { (byte)(at / 64), (byte)(at % 64) })];
        Array.ForEach(all, chunk => stores[chunk[0]].AddChunk(chunk[1], chunk));

        byte[][] cached = Array.FindAll(all, chunk => stores[chunk[0]].FindChunk(chunk[1]) is not null);

        Assert.InRange(cached.Length, 64, 128);
        Assert.All(cached, chunk => Assert.Equal(chunk, stores[chunk[0]].FindChunk(chunk[1])!.Value.ToArray()));
    }

    [Fact]
    public async Task A_follower_that_acknowledges_nothing_is_sent_one_window_for_all_stores()
    {
        string[] names = [.. Enumerable.Range(0, 40).Select(number => $"store{number}")];
        ConcurrentDictionary<GroupId, bool> sent = [];
        bool isStalled = false;
        bool Drops(PeerMessage message)
        {
            if (message is RaftPeerMessage { Message.To.Value: 3, SizeBytes: > 1_000_000 })
            {
                sent[message.Group] = true;
            }

            return isStalled && message is RaftPeerMessage { Message: AppendEntriesReply { From.Value: 3 } };
        }

        await using TestCluster cluster = await StartAsync(
            options => (options.MemoryLimitBytes, options.ElectionTimeoutMax) = (256 << 20, TimeSpan.FromSeconds(4)),
            node => Array.ForEach(names, node.KeyValueStores.Add),
            founders: [Member(1) with { Priority = 9 }, Member(2), Member(3)],
            wrap: inner => new FilteredPeers(inner) { Drops = (_, message) => Drops(message) });
        ReplicaHost leader = (await Task.WhenAll(names.Select(name => cluster.LeaderAsync(name, node: 1))))[0];
        bool IsCaughtUp(string name) => leader.Status(name) is var status
            && status.Peers.All(peer => peer.MatchIndex == status.Raft.LastLogId.Index);
        await UntilAsync(() => names.All(IsCaughtUp));

        isStalled = true;
        foreach (string name in names)
        {
            var put = await leader.KeyValueStore(name).TryPutAsync(Bytes("key"), new byte[1_000_000]);
            Assert.Equal(WriteOutcome.Committed, put.Outcome);
        }

        // The window has 8 MiB, and the last message may exceed it.
        Assert.Equal(9, sent.Count);
        isStalled = false;
        await UntilAsync(() => names.All(IsCaughtUp));
    }

    [Fact]
    public async Task A_huge_revision_is_read_change_by_change()
    {
        await using TestCluster cluster = await StartAsync(founders: [Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        KeyValueBatch overwrite = new();
        for (char key = 'a'; key <= 'f'; key++)
        {
            await store.PutAsync(Bytes($"{key}"), Bytes(new string(key, 1_000_000)));
            overwrite.Put(Bytes($"{key}"), Bytes($"new {key}"));
        }

        long revision = (await store.WriteAsync(overwrite)).Revision;
        ChangeQuery query = new(KeyRange.Key(Bytes("e"))) { FromRevision = revision };

        KeyValueChange change = Assert.Single((await store.ReadChangesAsync(query)).Changes);
        Assert.Equal(("new e", 2L), (Text(change.Item.Value), change.Item.ChangeCount));
        change = Assert.Single((await store.ReadChangesAsync(query with { IncludePrevious = true })).Changes);
        Assert.Equal(new string('e', 1_000_000), Text(change.Previous!.Value.Value));
    }

    [Fact]
    public async Task Sessions_beyond_their_budget_are_refused_and_writes_go_on()
    {
        await using TestCluster cluster =
            await StartAsync(options => options.MemoryLimitBytes = 16 << 20, founders: [Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);

        SessionRefusedException refusal = await Assert.ThrowsAsync<SessionRefusedException>(async () =>
        {
            for (int opened = 0; opened < 4000; opened += 100)
            {
                await Task.WhenAll(Enumerable.Range(0, 100).Select(async _ => await store.OpenSessionAsync()));
            }
        });

        Assert.Equal(RejectReason.Overloaded, refusal.Reason);
        Assert.Equal(WriteOutcome.Committed, (await store.PutAsync(Bytes("key"), Bytes("value"))).Outcome);
    }

    [Fact]
    public async Task Results_beyond_twice_their_budget_must_be_acknowledged_first()
    {
        await using TestCluster cluster =
            await StartAsync(options => options.MemoryLimitBytes = 16 << 20, founders: [Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        long[] sessions = await Task.WhenAll(new int[40].Select(async _ => (await store.OpenSessionAsync()).Id));
        async Task<WriteOutcome> PutAsync(long session, long acknowledged) =>
            (await store.TryPutAsync(Bytes("k"), Bytes("v"), new RequestId(session, 1000, acknowledged))).Outcome;

        // Each write makes room for 1,024 results.
        List<long> refused = [];
        foreach (long session in sessions)
        {
            refused.AddRange(await PutAsync(session, acknowledged: 1) == WriteOutcome.Rejected ? [session] : []);
        }

        Assert.InRange(refused.Count, 2, 20);
        Assert.All(
            await Task.WhenAll(refused.Select(session => PutAsync(session, acknowledged: 1000))),
            outcome => Assert.Equal(WriteOutcome.Committed, outcome));
    }

    [Fact]
    public async Task Too_many_stores_still_open_but_no_further_one_is_created()
    {
        await using TestCluster cluster = await StartAsync(
            options => options.MemoryLimitBytes = 64 << 20,
            node => Enumerable.Range(0, 300).ToList().ForEach(number => node.KeyValueStores.Add($"store{number}")),
            founders: [Member(1)]);
        ReplicaHost host = await cluster.LeaderAsync("store299");
        Func<Task>[] creations =
        [
            () => host.CreateGroupAsync(new("more", GroupKind.ReplicatedLog)),
            () => host.CreateStoreAsync("more"),
            () => host.CreateStoreAsync("more", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 }),
        ];

        foreach (Func<Task> create in creations)
        {
            CatalogException refusal = await Assert.ThrowsAsync<CatalogException>(create);
            Assert.Equal(CatalogError.LimitReached, refusal.Error);
            Assert.Matches("room for 256.*at least 76 MiB", refusal.Message);
        }
    }
}
