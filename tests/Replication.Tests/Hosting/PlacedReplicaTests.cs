using System.Collections.Concurrent;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>Real hosts found, free and take back a placed group, without a catalog. Node 1 is its only voter.</summary>
[Trait("Size", "Large")]
public sealed class PlacedReplicaTests : IAsyncLifetime
{
    private const string Name = "placed";
    private readonly ConcurrentQueue<InMemoryFileSystem> _crashes = [];
    private volatile bool _recordsCrashes;
    private TestCluster _cluster = null!;
    private ReplicaHost _leader = null!;
    private ReplicaHost _moved = null!;
    private GroupRecord _record = new(new GroupId(77), Name, GroupKind.KeyValueStore)
    {
        Founders = new Membership([Member(1).InGroup(), Member(2).InGroup(MemberRole.Learner)]),
        Generation = 1,
    };

    public async ValueTask InitializeAsync()
    {
        _cluster = await StartAsync(
            options =>
            {
                // A leader stops telling a node of its removal once that is silent for an election timeout.
                (options.CheckpointLogBytes, options.ElectionTimeoutMax) = (64 << 10, TimeSpan.FromSeconds(4));

                // The tests take the catalog's part, and place a group that no record lists.
                options.RefusesRecord = true;
            },
            definition =>
            {
                definition.KeyValueStores.Clear();
                definition.ReplicatedLogs.Clear();
            },
            founders: [Member(1), Member(2)]);
        _leader = _cluster.Hosts.First();
        await _cluster.StopNodeAsync(_cluster.Hosts.Last());
        InMemoryFileSystem disk = _cluster.DiskOf(2);
        _moved = await _cluster.StartNodeAsync(2, new InterceptingFileSystem(disk, _ =>
        {
            if (_recordsCrashes)
            {
                _crashes.Enqueue(disk.CrashClone());
            }
        }));
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public async Task A_store_serves_only_while_it_is_a_member_and_returns_with_the_current_data()
    {
        await FoundAsync();
        for (int round = 1; round <= 3; round++)
        {
            KeyValueStore store = _moved.KeyValueStore(Name);
            Task watch = store.WatchAsync(new ChangeQuery(KeyRange.Prefix(Bytes("idle")))).CountAsync().AsTask();
            await FillAsync($"before {round}");
            LogId removal = await RemoveAsync();
            await AssertMovedAsync(() => watch);
            await AssertRefusesAsync(store);

            Task<bool> freed = FreeAsync(2 * round, removal);
            Assert.True(await PlaceAsync((2 * round) + 1));
            Assert.True(await freed);
            await AssertRefusesAsync(store);
            await AssertRefusesAsync(_moved.KeyValueStore(Name));
            Assert.False(await FreeAsync(2 * round, removal));

            await PutAsync($"after {round}");
            await ChangeAsync(new() { Learners = [Member(2)] });
            await UntilAsync(() => _moved.FindGroup(Name)!.Client.IsServing);
            Assert.Equal($"after {round}", await ReadAsync(_moved.KeyValueStore(Name)));
        }
    }

    [Fact]
    public async Task A_subscription_ends_when_its_node_is_removed()
    {
        _record = _record with { Kind = GroupKind.ReplicatedLog };
        await FoundAsync();
        Task subscription = _moved.ReplicatedLog(Name).SubscribeAsync(1).CountAsync().AsTask();
        await RemoveAsync();
        await AssertMovedAsync(() => subscription);
    }

    [Fact]
    public async Task A_late_founder_neither_delays_the_format_nor_looks_empty()
    {
        await _leader.Changes.PlaceAsync(_record);
        await UntilAsync(() => _leader.FindGroup(Name)!.Gate!.Format == GroupFormat.Segmented);
        await PutAsync("v");
        LogId removal = await RemoveAsync();
        await _cluster.StopNodeAsync(_leader);

        await PlaceAsync(1);
        Task read = ReadAsync(_moved.KeyValueStore(Name));
        Assert.True(await FreeAsync(2, removal));
        await Assert.ThrowsAnyAsync<ReplicationException>(() => read);
    }

    [Fact]
    public async Task A_freed_group_ignores_older_placements_and_can_be_deleted_for_good()
    {
        await FoundAsync();
        Assert.True(await FreeAsync(2, await RemoveAsync()));
        Assert.False(await PlaceAsync(1));

        // Its successor may arrive before the deletion does.
        Assert.True(await _moved.Changes.PlaceAsync(_record with { Id = new GroupId(76) }));
        await RestartAsync();
        await _moved.Changes.RemoveAsync(Name, _record.Id);
        await RestartAsync();
        Assert.False(await PlaceAsync(3));
        Assert.Equal(new GroupId(76), _moved.FindGroup(Name)!.Id);
    }

    [Fact]
    public async Task A_crash_while_a_replica_is_freed_or_returns_leaves_all_of_it_or_only_its_term()
    {
        await FoundAsync();
        await FillAsync("v");
        LogId removal = await RemoveAsync();
        await UntilAsync(() => _moved.Status(Name).Raft.DurableIndex >= removal.Index);
        await _cluster.StopNodeAsync(_leader);
        _recordsCrashes = true;
        Assert.True(await FreeAsync(2, removal));
        Assert.True(await PlaceAsync(3));
        _recordsCrashes = false;

        HashSet<long> generations = [];
        foreach (InMemoryFileSystem crash in _crashes.ToArray())
        {
            GroupRecord found = Assert.Single(GroupCatalog.Read(crash));
            generations.Add(found.Generation);
            DataDirectoryInspection inspection = DataDirectoryInspection.Read(crash);
            Assert.False(inspection.IsDamaged);
            Assert.Equal(found.IsFreed ? [] : [removal.Term], inspection.Groups.Select(g => g.HardState.CurrentTerm));

            await RestartAsync(crash);
            Assert.Equal(found.IsFreed, crash.List(DirectoryLayout.Groups).Count == 0);
            Assert.True(await PlaceAsync(3));
            await RestartAsync(crash.CrashClone());
            GroupStatus status = _moved.Status(Name);
            Assert.Equal(removal.Term, status.Raft.CurrentTerm);
            Assert.Equal(found.Generation > 1, status.Raft.LastLogId == LogId.Zero);
            Assert.Equal(found.Generation > 1, status.CheckpointId == LogId.Zero);
        }

        Assert.Equal([1L, 2, 3], generations.Order());
    }

    private static async Task AssertMovedAsync(Func<Task> call) =>
        Assert.True((await Assert.ThrowsAsync<GroupRemovedException>(() => call().WaitAsync(Patience))).IsMoved);

    private static async Task AssertRefusesAsync(KeyValueStore store)
    {
        await AssertMovedAsync(() => ReadAsync(store));
        await AssertMovedAsync(() => store.GetStringAsync("k"));
        await AssertMovedAsync(() => store.TryPutAsync(Bytes("k"), Bytes("refused")).AsTask());
    }

    private static Task<string?> ReadAsync(KeyValueStore store) => store.GetStringAsync("k", ReadConsistency.Eventual);

    private Task<bool> PlaceAsync(long generation) =>
        _moved.Changes.PlaceAsync(_record with { Generation = generation });

    private Task<bool> FreeAsync(long generation, LogId removal) =>
        _moved.Changes.FreeAsync(Name, _record.Id, generation, removal);

    private async Task FoundAsync()
    {
        await PlaceAsync(1);
        await _leader.Changes.PlaceAsync(_record);
    }

    private async Task PutAsync(string value, string key = "k") => Assert.Equal(
        WriteOutcome.Committed, (await _leader.KeyValueStore(Name).PutAsync(Bytes(key), Bytes(value))).Outcome);

    // Leaves the value in the moved node's files and cache, and makes the leader compact its log.
    private async Task FillAsync(string value)
    {
        await PutAsync(value);
        LogIndex index = _leader.Status(Name).Raft.LastLogId.Index.Next();
        await UntilAsync(async () =>
        {
            await PutAsync(new string('x', 30_000), "large");
            return _moved.Status(Name).CheckpointId.Index >= index && _leader.Status(Name).Raft.CompactedIndex >= index;
        });
        Assert.Equal(value, await ReadAsync(_moved.KeyValueStore(Name)));
    }

    private Task<Membership> ChangeAsync(MembershipChange change) =>
        new DirectChange(_leader.FindGroup(Name)!.Client, _leader.NodeId, change, TimeProvider.System)
            .RunAsync(CancellationToken.None).WaitAsync(Patience);

    private async Task<LogId> RemoveAsync()
    {
        await ChangeAsync(new() { Removed = [new NodeId(2)] });
        GroupStatus status = _leader.Status(Name);
        return new LogId(status.Raft.CurrentTerm, status.Raft.MembershipIndex);
    }

    private async Task RestartAsync(IFileSystem? disk = null)
    {
        await _cluster.StopNodeAsync(_moved);
        _moved = await _cluster.StartNodeAsync(2, disk);
    }
}
