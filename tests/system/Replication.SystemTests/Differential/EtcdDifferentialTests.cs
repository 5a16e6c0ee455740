using System.Globalization;
using Replication.SystemTests.Nodes;

namespace Replication.SystemTests.Differential;

/// <summary>Sends the same random requests to three nodes and to etcd. See docs/start/alternatives.md.</summary>
public sealed class EtcdDifferentialTests(ITestOutputHelper output) : IDisposable
{
    private const int RequestsPerRound = 100;
    private readonly EtcdOracle _etcd = new();
    private readonly Random _random = new(Setting("DIFFERENTIAL_SEED", 1));
    private readonly SortedDictionary<string, int> _counts = [];
    private RandomRequests _requests = null!;
    private Replication.RemoteKeyValueStore _store = null!;
    private long _revision = 1;
    private long _compacted = 1;

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public async Task Results_events_and_revisions_equal_those_of_etcd()
    {
        // Writes are not retried, so a busy machine must not cause an election.
        await using LoadedCluster cluster = await LoadedCluster.InitializeAsync(
            "--election-timeout-min", "2s", "--election-timeout-max", "4s",
            "--checkpoint-log-bytes", "256KiB", "--max-history-age", "24h", "--max-history-bytes", "1024GiB");
        await cluster.Nodes.StartAllAsync();
        await cluster.LeaderAsync();
        (_store, _requests) = (cluster.Client.Store, new(_random));
        await Wait.UntilAsync("both stores are at revision 1", async () =>
            await Record.ExceptionAsync(() => _etcd.ReadAsync(new(KeyRange.All), 1)) is null
            && (await _store.GetAsync(new byte[1])).Revision == 1);

        for (int round = Setting("DIFFERENTIAL_ROUNDS", 12); round > 0; round--)
        {
            await RunRoundAsync();
            await CompactAsync();
        }

        output.WriteLine($"Revision {_revision}: {string.Join(", ", _counts)}");
        Assert.Empty(((string[])["events", "compact", "range Compacted", "range FutureRevision"]).Except(_counts.Keys));
    }

    private async Task RunRoundAsync()
    {
        using CancellationTokenSource limit = new(2 * Wait.Patience);
        List<(byte[] Marker, Task<List<string>> Expected, Task<List<string>> Actual)> watches = [];
        for (int i = 0; i < RequestsPerRound; i++)
        {
            if (i % 25 == 0)
            {
                ChangeQuery query = new(i == 0 ? KeyRange.All : _requests.Range())
                {
                    FromRevision = _random.NextInt64(_compacted, _revision + 1) + 1,
                    IncludePrevious = _random.Next(2) == 0,
                };
                watches.Add((
                    query.Range.From.IsEmpty ? [0] : query.Range.From.ToArray(),
                    CollectAsync(_etcd.WatchAsync(query, limit.Token), _revision),
                    CollectAsync(_store.WatchAsync(query, limit.Token), _revision)));
            }

            await (_random.Next(50) switch
            {
                0 => ReplaceLeaseAsync(),
                < 10 => WriteAsync(TxnOperation.Put(_requests.Key(), _requests.Value())),
                < 14 => WriteAsync(TxnOperation.Delete(_requests.Key())),
                < 30 => ReadAsync(_requests.Query(), _random.Next(3) == 0 ? 0 : NextRevision()),
                _ => CommitAsync(_requests.Transaction(_revision)),
            });
        }

        foreach ((byte[] marker, Task<List<string>> expected, Task<List<string>> actual) in watches)
        {
            await WriteAsync(TxnOperation.Put(marker, "end"));
            Assert.Equal(await expected, await actual);
            Count("events", (await actual).Count);
        }
    }

    private Task WriteAsync(TxnOperation write) => CompareAsync(
        write.Kind == TxnOperationKind.Put ? "put" : "delete",
        async () => _revision = (await _etcd.CommitAsync(new KeyValueTransaction().Then(write))).Revision,
        async () => (write.Kind == TxnOperationKind.Put
            ? await _store.TryPutAsync(write.Key, write.Value)
            : await _store.TryDeleteAsync(write.Key)).EnsureCommitted().Revision);

    private Task CommitAsync(KeyValueTransaction transaction)
    {
        return CompareAsync(
            "transaction",
            async () => Describe(await _etcd.CommitAsync(transaction)),
            async () => Describe((await _store.CommitAsync(transaction)).EnsureCommitted()));

        string Describe(TransactionResult result)
        {
            _revision = result.Revision;
            return $"{result.Revision} {result.Succeeded} {string.Join(" | ", result.Results.Select(Show))}";
        }
    }

    private Task ReadAsync(RangeQuery query, long revision) =>
        CompareAsync("range", async () => Show(await _etcd.ReadAsync(query, revision)), async () =>
        {
            // A lagging replica may still serve a compacted revision, so the store catches up first.
            await _store.GetAsync(new byte[1]);
            KeyValuePage page =
                await _store.ReadRangeAsync(query, revision == 0 ? default : ReadConsistency.Snapshot(revision));
            return Show(new TxnOperationResult { Items = page.Items, Count = page.Count, HasMore = page.HasMore });
        });

    private async Task ReplaceLeaseAsync()
    {
        if (_requests.Leases is [_, .., long old])
        {
            await _etcd.RevokeAsync(old);
            Assert.True(await _store.RevokeLeaseAsync(old));
            Count("revoke", 1);
        }

        LeaseInfo lease = await _store.GrantLeaseAsync(TimeSpan.FromDays(1));
        await _etcd.GrantAsync(lease);
        _requests.Leases.Add(lease.Id);
    }

    private async Task CompactAsync()
    {
        // Only etcd refuses to repeat the last compaction.
        long revision = NextRevision();
        revision += revision == _compacted ? 1 : 0;
        await CompareAsync(
            "compact", () => DoneAsync(_etcd.CompactAsync(revision)),
            () => DoneAsync(_store.CompactAsync(revision).AsTask()));
        await ReadAsync(new(KeyRange.All), _compacted);
        if (_compacted > 2)
        {
            using CancellationTokenSource limit = new(Wait.Patience);
            ChangeQuery query = new(KeyRange.All) { FromRevision = _compacted - 1 };
            Assert.Equal(
                await RefusalAsync(_etcd.WatchAsync(query, limit.Token)),
                await RefusalAsync(_store.WatchAsync(query, limit.Token)));
        }

        async Task<long> DoneAsync(Task compaction)
        {
            await compaction;
            return _compacted = revision;
        }

        static async Task<(StoreError, long)> RefusalAsync(IAsyncEnumerable<ChangeBatch> watch)
        {
            var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => CollectAsync(watch, 0));
            return (error.Error, error.AvailableRevision);
        }
    }

    // Half of the revisions are at or next to an end of the history.
    private long NextRevision() => Math.Max(1, _random.Next(4) switch
    {
        0 => _compacted + _random.Next(-1, 2),
        1 => _revision + _random.Next(-1, 2),
        _ => _random.NextInt64(_compacted, _revision + 1),
    });

    private async Task CompareAsync<T>(string kind, Func<Task<T>> etcd, Func<Task<T>> store)
    {
        (T? Result, StoreError? Error)[] outcomes = await Task.WhenAll(RunAsync(etcd), RunAsync(store));
        Assert.True(
            outcomes[0].Equals(outcomes[1]),
            $"A {kind} at revision {_revision} differs.\netcd:  {outcomes[0]}\nstore: {outcomes[1]}");
        Count($"{kind} {outcomes[0].Error}".Trim(), 1);

        static async Task<(T?, StoreError?)> RunAsync(Func<Task<T>> call)
        {
            try
            {
                return (await call(), null);
            }
            catch (Exception exception) when (EtcdOracle.ErrorOf(exception) is { } error)
            {
                return (default, error);
            }
        }
    }

    private void Count(string kind, int count) => _counts[kind] = _counts.GetValueOrDefault(kind) + count;

    /// <summary>Collects events up to the first end marker after a revision.</summary>
    private static async Task<List<string>> CollectAsync(IAsyncEnumerable<ChangeBatch> watch, long revision) =>
        await watch.SelectMany(batch => batch.Changes)
            .TakeWhile(change => change.Revision <= revision || !change.Item.Value.Span.SequenceEqual("end"u8))
            .Select(change => $"{change.IsDelete} {Show(change.Item)} {Show(change.Previous ?? default)}")
            .ToListAsync();

    private static string Show(TxnOperationResult result) =>
        $"{result.Count} {result.HasMore} {string.Join(' ', result.Items.Select(Show))}";

    private static string Show(KeyValueItem item) =>
        $"{Convert.ToHexString(item.Key.Span)}{(item.CreateRevision, item.ModRevision, item.ChangeCount, item.LeaseId)}"
        + Convert.ToHexString(item.Value.Span);

    private static int Setting(string name, int fallback) =>
        Environment.GetEnvironmentVariable(name) is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : fallback;
}
