using System.Globalization;
using Replication.Hosting;
using Replication.Testing.Conformance;
using Replication.Testing.Conformance.Stores;
using Replication.Testing.Simulation.Randomness;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Revisions;

/// <summary>Compares every replica with a model. HISTORY_SEEDS sets the number of seeds.</summary>
[Trait("Size", "Large")]
public sealed class HistoryPropertyTests
{
    private const int Keys = 3000;
    private readonly StoreModel _model = new();
    private Random _random = null!;
    private SizeDraw _sizes = null!;
    private string[] _hotKeys = null!;
    private long _lease;
    private long _compacted = 1;
    private bool _hasLargeValues;
    private bool _isTrimmed;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(
        0, int.Parse(Environment.GetEnvironmentVariable("HISTORY_SEEDS") ?? "2", CultureInfo.InvariantCulture))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task The_state_at_a_revision_plus_the_later_changes_equals_the_current_state(int seed)
    {
        (_random, _hasLargeValues, _isTrimmed) = (new Random(seed), seed % 2 == 0, seed % 3 == 1);
        _sizes = new(_random.Next);
        _hotKeys = [.. Enumerable.Range(0, 20).Select(key => $"{key}{_sizes.Text(1024)}")];
        int chunkBytes = _hasLargeValues ? 16 << 10 : _random.Next(64, 600);
        await using TestCluster cluster = await StoreClusters.StartAsync(3, options =>
        {
            (options.CheckpointLogBytes, options.LogBytesMax) = (64 << 10, (_hasLargeValues ? 8 : 1) << 20);
            options.StoreDefaults.ChunkBytes = chunkBytes;
            options.StoreDefaults.MaxHistoryBytes = _isTrimmed ? 400_000 : 256 << 20;
        });
        KeyValueStore store = await cluster.KvAsync();
        _lease = (await store.GrantLeaseAsync(Hour)).Id;
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(1000))
        {
            await CommitAsync(store, [.. keys.Select(key => Put($"{key}", $"{key}"))]);
        }

        Func<TestCluster, Task>[] events = [CompactAsync, InstallSnapshotAsync, StoreClusters.RestartAllAsync];
        _random.Shuffle(events);
        foreach (Func<TestCluster, Task> next in events)
        {
            await WriteAsync(await cluster.KvAsync(), 40);
            await next(cluster);
            await WriteAsync(await cluster.KvAsync(), 5);

            // History is trimmed before an entry. Without this one, a background entry could trim during the checks.
            await (await cluster.KvAsync()).CompareAndSetAsync(Bytes("none"), Bytes("other"), default);
            long oldest = _isTrimmed ? await (await cluster.KvAsync()).OldestAsync() : _compacted;
            foreach (KeyValueStore replica in cluster.Hosts.Select(StoreClusters.Kv))
            {
                Assert.Equal(oldest, await replica.OldestAsync());
                await CheckReplayAsync(replica, oldest);
                await CheckReplayAsync(replica, _random.NextInt64(oldest, _model.Revision + 1));
                for (int i = 0; i < 6; i++)
                {
                    await CheckReadsAsync(replica, _random.NextInt64(oldest, _model.Revision + 1));
                }
            }
        }
    }

    private async Task CompactAsync(TestCluster cluster)
    {
        KeyValueStore store = await cluster.KvAsync();
        await CommitAsync(store, Put(NextKey(), ""));
        _compacted = _random.NextInt64(await store.OldestAsync(), _model.Revision) + 1;
        await store.CompactAsync(_compacted);
    }

    private async Task InstallSnapshotAsync(TestCluster cluster)
    {
        ReplicaHost follower = await cluster.FollowerAsync();
        await cluster.StopNodeAsync(follower);
        ReplicaHost leader = await cluster.LeaderAsync();
        await WriteAsync(leader.Kv(), 20);
        LogIndex missed = leader.Status(Store).AppliedId.Index;
        await UntilAsync(async () =>
        {
            // A failed condition fills the log, and leaves the history alone.
            await leader.Kv().CompareAndSetAsync(Bytes("none"), new byte[_hasLargeValues ? 500_000 : 60_000], default);
            return cluster.Hosts.All(host => host.Status(Store).Raft.CompactedIndex > missed);
        });
        follower = await cluster.StartNodeAsync(follower.NodeId.Value);
        await WriteAsync(leader.Kv(), 5);
        await follower.ReadBarrierAsync(Store);
    }

    private async Task WriteAsync(KeyValueStore store, int requests)
    {
        for (int i = 0; i < requests; i++)
        {
            string[] keys = [.. Enumerable.Range(0, _sizes.Count(128)).Select(_ => NextKey()).Distinct()];
            switch (_random.Next(12))
            {
                case 0:
                    await CommitAsync(store, DeleteRange(NextRange(), _sizes.Count(1024)));
                    break;
                case 1:
                    Assert.True(await store.RevokeLeaseAsync(_lease));
                    _model.Apply(_model.At(_model.Revision).Values
                        .Where(item => item.Lease == _lease).Select(item => Delete(item.Key)));
                    _lease = (await store.GrantLeaseAsync(Hour)).Id;
                    break;
                case 2:
                    Assert.Equal(_model.Apply(Delete(keys[0])), (await store.DeleteAsync(Bytes(keys[0]))).Revision);
                    break;
                case 3 when _hasLargeValues:
                    await CommitAsync(store, Put(keys[0], NextValue((1 << 20) >> _random.Next(4))));
                    break;
                case < 7:
                    TxnOperation[] puts = [.. keys.Select(key => Put(key, NextValue()))];
                    KeyValueWriteResult[] results =
                        await Task.WhenAll(puts.Select(p => store.SetAsync(p.Key, p.Value)));
                    Assert.All(
                        puts.Zip(results).OrderBy(put => put.Second.Revision),
                        put => Assert.Equal(_model.Apply(put.First), put.Second.Revision));
                    break;
                default:
                    await CommitAsync(store, [.. keys.Select(key => _random.Next(4) == 0
                        ? Delete(key)
                        : Put(key, NextValue(), leaseId: _random.Next(2) * _lease))]);
                    break;
            }
        }
    }

    private async Task CommitAsync(KeyValueStore store, params TxnOperation[] operations) =>
        Assert.Equal(_model.Apply(operations), (await store.RunAsync(operations)).Revision);

    private async Task CheckReplayAsync(KeyValueStore store, long from)
    {
        List<ModelItem> past = await ScanAsync(store, AllKeys, ReadConsistency.Snapshot(from));
        Expect.Sequence(_model.At(from).Values, past);
        Dictionary<string, ModelItem> state = past.ToDictionary(item => item.Key);
        ChangeQuery query = AllChanges with { IncludePrevious = true, MaxBytes = 1 << _random.Next(21) };
        for (long at = from; at < _model.Revision;)
        {
            ChangeBatch batch = await store.ReadChangesAsync(query with { FromRevision = at + 1 });
            Assert.NotEmpty(batch.Changes);
            foreach (KeyValueChange change in batch.Changes)
            {
                Assert.InRange(change.Revision, at, at + 1);
                (at, ModelItem item) = (change.Revision, ModelItem.Of(change.Item));
                state.Remove(item.Key, out ModelItem? before);
                Assert.Equal(before, change.Previous is { } previous ? ModelItem.Of(previous) : null);
                Assert.Equal(_model.At(at).GetValueOrDefault(item.Key), change.IsDelete ? null : item);
                if (!change.IsDelete)
                {
                    state.Add(item.Key, item);
                }
            }

            Assert.Equal((at, at < _model.Revision), (batch.Revision, batch.HasMore));
        }

        List<ModelItem> current = await ScanAsync(store, AllKeys, ReadConsistency.ConsistentPrefix);
        Expect.Sequence(_model.At(_model.Revision).Values, current);
        Expect.Sequence(current, state.Values.OrderBy(item => item.Key, StringComparer.Ordinal));
    }

    private async Task CheckReadsAsync(KeyValueStore store, long revision)
    {
        ReadConsistency level = ReadConsistency.Snapshot(revision);
        RangeQuery query = new(NextRange()) { Reverse = _random.Next(2) == 0, KeysOnly = _random.Next(3) == 0 };
        ModelItem[] expected =
            [.. _model.Range(revision, query.Range).Select(item => query.KeysOnly ? item.WithoutValue() : item)];
        query = query with { Limit = Math.Max(1, expected.Length / _random.Next(1, 8)) };
        Expect.Sequence(
            query.Reverse ? Enumerable.Reverse(expected) : expected, await ScanAsync(store, query, level));
        Assert.Equal(expected.Length, (await store.ReadRangeAsync(query with { CountOnly = true }, level)).Count);
        string key = NextKey();
        Assert.Equal(
            _model.At(revision).GetValueOrDefault(key)?.Mod ?? 0, (await store.ReadAsync(key, level)).ModRevision);
    }

    private static async Task<List<ModelItem>> ScanAsync(KeyValueStore store, RangeQuery query, ReadConsistency level)
    {
        KeyValuePage page = await store.ReadRangeAsync(query, level);
        List<ModelItem> items = [.. page.Items.Select(ModelItem.Of)];
        while (page.HasMore)
        {
            page = await store.ReadRangeAsync(query.ContinueAfter(page.Items[^1].Key), level);
            Assert.InRange(page.Items.Count, 1, query.Limit);
            items.AddRange(page.Items.Select(ModelItem.Of));
        }

        return items;
    }

    private string NextKey() =>
        _random.Next(2) == 0 ? _hotKeys[_random.Next(_hotKeys.Length)] : $"{_random.Next(2 * Keys)}";

    private KeyRange NextRange() => _random.Next(4) switch
    {
        0 => new KeyRange("", NextKey()),
        1 => new KeyRange(NextKey(), ""),
        _ => KeyRange.Prefix($"{_random.Next(40)}"),
    };

    private byte[] NextValue(int? length = null)
    {
        byte[] value = new byte[length ?? _sizes.Length(_hasLargeValues ? 128 << 10 : 4096)];
        _random.NextBytes(value);
        return value;
    }
}
