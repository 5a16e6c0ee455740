using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Patterns.Collections;
using Replication.Patterns.Undo;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class UndoTests : BackupTestBase
{
    [Fact]
    public async Task A_range_delete_comes_back_except_where_keys_have_changed_since()
    {
        await WriteAsync("a=1 b=2 c=3 d=4");
        long mistake = await DeleteAllAsync();
        await WriteAsync("b=20 c=30");
        await WriteAsync("c=");
        string[] expected = ["d Undone", "c Changed", "b Changed", "a Undone"];

        Assert.Equivalent(expected, await UndoAsync(Of(mistake) with { DryRun = true }), strict: true);
        Assert.Equal("b=20", await StateAsync());
        Assert.Equivalent(expected, await UndoAsync(Of(mistake)), strict: true);
        Assert.Equal("a=1 b=20 d=4", await StateAsync());

        await WriteAsync("a=");
        Assert.Contains("a AlreadyUndone", await UndoAsync(Of(mistake)));
        Assert.Equal("b=20 d=4", await StateAsync());
    }

    [Fact]
    public async Task A_transaction_is_undone_whole_or_not_at_all()
    {
        await WriteAsync("a=5 b=5 c=5 d=5");
        long first = await WriteAsync("a=4 b=6 transfer=1");
        await WriteAsync("new=1");
        long last = await WriteAsync("c=4 d=6");
        await WriteAsync("d=7");

        string[] rows = await UndoAsync(Of(first, last) with { Keys = new("b", "d") });

        Assert.Equal(["d Changed", "c InSkippedTransaction", "a Undone", "b Undone", "transfer Undone"], rows);
        Assert.Equal("a=5 b=5 c=4 d=7 new=1", await StateAsync());
        await UndoAsync(Of(last) with { Split = true });
        Assert.Equal("a=5 b=5 c=5 d=7 new=1", await StateAsync());
    }

    [Fact]
    public async Task A_later_write_of_an_old_value_is_not_taken_for_an_undo()
    {
        await WriteAsync("k=1 gone=1");
        long first = await WriteAsync("k=2");
        await WriteAsync("gone=");
        long last = await WriteAsync("k=3");

        Assert.Equal(["gone Undone"], await UndoAsync(Of(first, last) with { DeletesOnly = true }));
        await WriteAsync("k=2");
        await UndoAsync(Of(first, last));

        Assert.Equal("gone=1 k=2", await StateAsync());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Transfers_keep_their_sum_beside_a_writer_and_through_interruptions(int seed)
    {
        Random random = new(seed);
        long first = await WriteAsync(string.Join(' ', Enumerable.Range(10, 40).Select(i => $"{i}=100"))) + 1;
        long last = 0;
        for (int i = 0; i < 40; i++)
        {
            last = await TransferAsync();
        }

        Dictionary<string, string?> written = [];
        int commits = 0;
        Intercepted store = new(Store, async () =>
        {
            if (++commits % 3 == 0)
            {
                throw new OperationCanceledException();
            }

            if (commits <= 4)
            {
                long revision = await TransferAsync();
                foreach (KeyValueChange change in
                    (await Store.ReadChangesAsync(new(KeyRange.All) { FromRevision = revision })).Changes)
                {
                    written[change.Item.KeyAsString()] = change.Item.ValueAsString();
                }
            }
        });
        string[]? rows = null;
        while (rows is null)
        {
            try
            {
                rows = await UndoAsync(Of(first, last), store);
            }
            catch (OperationCanceledException) when (commits < 200)
            {
                Assert.Equal(4000, await SumAsync());
            }
        }

        Assert.Equal((4000, 80), (await SumAsync(), rows.Length));
        Assert.Contains(rows, row => row.EndsWith("AlreadyUndone", StringComparison.Ordinal));
        foreach ((string key, string? value) in written)
        {
            Assert.Equal(value, await Store.GetStringAsync(key));
        }

        async Task<long> TransferAsync()
        {
            int from = random.Next(40);
            int to = (from + random.Next(1, 40)) % 40;
            return (await Store.CommitAsync(new KeyValueTransaction()
                .Then(TxnOperation.Increment($"{10 + from}", -10), TxnOperation.Increment($"{10 + to}", 10)))).Revision;
        }

        async Task<int> SumAsync() => (await Store.ReadRangeAsync(new(new KeyRange("0", ":")))).Items
            .Sum(item => int.Parse(item.Value.Span, provider: null));
    }

    [Fact]
    public async Task Expiries_are_kept_and_ended_ones_stay_ended()
    {
        var deadline = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 7200);
        long live = (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        long ended = (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        long first = (await Store.PutAsync("expired", "", TimeSpan.FromSeconds(1))).Revision;
        await Store.PutUntilAsync("deadline", "", deadline);
        await Store.PutAsync("ttl", "", TimeSpan.FromHours(1));
        await Store.PutAsync("live", "", leaseId: live);
        await Store.PutAsync("ended", "", leaseId: ended);
        await Wait.UntilAsync(async () => await Store.GetStringAsync("expired") is null);
        long last = await DeleteAllAsync();
        await Store.RevokeLeaseAsync(ended);

        string[] rows = await UndoAsync(Of(first, last));

        Assert.Equal(["ended Expired", "expired Expired", "ttl Undone", "live Undone", "deadline Undone"], rows);
        Assert.Equal(deadline, (await Store.GetExpiryAsync("deadline")).Lease!.Value.ExpiresAt);
        Assert.Equal(live, (await Store.GetExpiryAsync("live")).Lease!.Value.Id);
        Assert.InRange((await Store.GetExpiryAsync("ttl")).Lease!.Value.Ttl.TotalSeconds, 3000, 3599.5);
    }

    [Fact]
    public async Task Unsent_events_and_inbox_records_come_back_but_no_lock_or_sent_event()
    {
        JsonCollection<int> items = new(Store, "items/") { Outbox = Source.ReplicatedLog("log") };
        using OutboxRelay relay = new(Source.ReplicatedLog("log"), null);
        Inbox inbox = new(Store, "mail");
        await items.AddAsync("sent", 1, [OutboxEvent.Create("added", 1)]);
        await relay.MoveBatchAsync(Store, default);
        await HandleAsync();
        await items.AddAsync("waiting", 1, [OutboxEvent.Create("added", 2)]);
        await Store.PutAsync("_locks/job/1", "", leaseId: (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id);

        await UndoAsync(Of(1, await DeleteAllAsync()));

        Assert.Null(await Store.GetStringAsync("_locks/job/1"));
        Assert.Equal(JsonWriteStatus.AlreadyHandled, await HandleAsync());
        await relay.MoveBatchAsync(Store, default);
        Assert.Equal(
            ["items/sent", "items/waiting"],
            await Source.ReplicatedLog("log").ReadAsync(1).Select(each => each.Headers["event-key"]).ToArrayAsync());

        async Task<JsonWriteStatus> HandleAsync() => (await inbox.TransactAsync(
            await Source.ReplicatedLog("log").ReadAsync(1).FirstAsync(),
            tx =>
            {
                tx.Upsert(items, "effect", 1);
                return Task.FromResult(tx.Commit());
            })).Status;
    }

    [Fact]
    public async Task Deleted_messages_come_back_but_no_handled_one()
    {
        JsonQueue<string> queue = new(Store, "work");
        await queue.EnqueueAsync("handled", "a");
        await queue.EnqueueAsync("waiting", "b", TimeSpan.FromHours(1));
        string[] keys = await Store.EnumerateAsync("_queues/").Select(item => TestCluster.Text(item.Key))
            .Where(key => key.EndsWith("{b}", StringComparison.Ordinal)).ToArrayAsync();
        long first = await WriteAsync("k=1") + 1;
        using CancellationTokenSource stop = new();
        await queue.ConsumeAsync((_, _) => new(stop.CancelAsync()), cancellationToken: stop.Token);

        await UndoAsync(Of(first, await DeleteAllAsync()));

        Assert.Equal(
            keys, await Store.EnumerateAsync("_queues/").Select(item => TestCluster.Text(item.Key)).ToArrayAsync());
    }

    [Fact]
    public async Task A_revision_larger_than_a_transaction_is_undone_in_steps()
    {
        await WriteAsync(string.Join(' ', Enumerable.Range(0, 1000).Select(i => $"k{i}=old")));
        string expected = await StateAsync();
        long first = await WriteAsync(string.Join(' ', Enumerable.Range(0, 1000).Select(i => $"k{i}=new")));

        Assert.Equal(2000, (await UndoAsync(Of(first, await DeleteAllAsync()))).Length);

        Assert.Equal(expected, await StateAsync());
    }

    [Fact]
    public async Task A_value_that_an_index_refuses_does_not_stop_the_others()
    {
        await Store.CreateIndexAsync(new("u/", "mail", [new("mail", IndexMemberType.Number)], isUnique: true));
        await WriteAsync("""u/a={"mail":1} u/b={"mail":2}""");
        long mistake = await DeleteAllAsync();
        await WriteAsync("""u/c={"mail":1}""");

        Assert.Equal(["u/b Undone", "u/a Refused"], await UndoAsync(Of(mistake)));
    }

    [Fact]
    public async Task Times_cover_all_partitions()
    {
        await Source.CreateStoreAsync("p", GroupKind.KeyValueStore, new StoreLayout { Replicas = 1, Partitions = 3 });
        PartitionedStore store = await Source.OpenPartitionedStoreAsync("p");
        List<long> times = [];
        foreach (string key in Enumerable.Range(0, 12).Select(i => $"k{i}"))
        {
            await store.PartitionFor(key).PutAsync(key, "v");
            times.Add((await store.PartitionFor(key).CommitAsync(
                new KeyValueTransaction().Then(TxnOperation.Delete(key)))).Position.Timestamp.Value);
        }

        await UndoAsync(new(new(times.Min(), times.Max(), IsTime: true)), [.. store.Partitions]);

        foreach (string key in Enumerable.Range(0, 12).Select(i => $"k{i}"))
        {
            Assert.Equal("v", await store.PartitionFor(key).GetStringAsync(key));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Backups_supply_the_history_that_the_store_has_discarded(bool isTime)
    {
        Source = await StartNewAsync(store => store.MaxHistoryBytes = 1 << 20);
        await WriteAsync("a=0 b=2 c=3");
        await BackUpAsync();
        await WriteAsync("a=1");
        long mistake = await DeleteAllAsync();
        HybridTimestamp time =
            (await Store.ReadChangesAsync(new(KeyRange.All) { FromRevision = mistake })).Changes[0].Timestamp;
        await WriteAsync($"large={new string('x', 900_000)}");
        await WriteAsync("large=");
        await BackUpAsync(incremental: true);
        await WriteAsync("b=20");
        long last = await WriteAsync("b=");
        await BackUpAsync();
        await Store.CompactAsync(last);
        UndoOptions options = isTime ? new(new(time.Value, time.Value, IsTime: true)) : Of(mistake);

        await FailsAsCompactedAsync("Add --backups", options);
        await UndoAsync(options with { Backups = await BackupLocation.OpenAsync(Location, default) });

        Assert.Equal("a=1 c=3", await StateAsync());
    }

    [Fact]
    public async Task A_gap_in_the_history_is_bridged_only_on_request()
    {
        await WriteAsync("a=1 b=2 z=3");
        await BackUpAsync();
        long mistake = await DeleteAllAsync();
        await Store.CompactAsync(await WriteAsync("b=20"));
        UndoOptions options = Of(mistake) with { Backups = await BackupLocation.OpenAsync(Location, default) };

        await FailsAsCompactedAsync("--allow-unproven", options);
        await UndoAsync(options with { AllowUnproven = true });

        Assert.Equal("a=1 b=20 z=3", await StateAsync());
    }

    [Fact]
    public async Task A_range_that_has_not_ended_is_refused()
    {
        long future = HybridTimestamp.FromUnixMilliseconds(DateTimeOffset.UtcNow.AddDays(1).ToUnixTimeMilliseconds())
            .Value;

        await Assert.ThrowsAsync<ArgumentException>(() => UndoAsync(Of(2)));
        await Assert.ThrowsAsync<KeyValueStoreException>(() => UndoAsync(new(new(1, future, IsTime: true))));
    }

    [Fact]
    public void The_ledger_works_beyond_its_memory()
    {
        using UndoLedger ledger = new(itemsInMemory: 10);
        KeyValueChange[] changes =
        [
            .. Enumerable.Range(0, 2000).Select(i => new KeyValueChange
            {
                Item = new() { Key = BitConverter.GetBytes(i % 1000), ModRevision = i + 2 },
            }),
        ];
        long[] numbers = Array.ConvertAll(changes, ledger.Add);

        Assert.Equal(
            changes.Select((change, i) => i < 1000 ? null : (long?)change.Revision),
            changes.Select((change, i) => ledger.ConditionOf(numbers[i], change.Item.Key.Span)));
    }

    private static UndoOptions Of(long first, long? last = null) => new(new(first, last ?? first, IsTime: false));

    private async Task<string[]> UndoAsync(UndoOptions options, params IKeyValueStore[] partitions)
    {
        using StoreUndo undo = new(partitions is [] ? [Store] : partitions);
        UndoReport report = await undo.RunAsync(options, default);
        return [.. report.Rows.Select(row => $"{TestCluster.Text(row.Key)} {row.Outcome}")];
    }

    private async Task FailsAsCompactedAsync(string text, UndoOptions options)
    {
        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(() => UndoAsync(options));
        Assert.Equal(StoreError.Compacted, error.Error);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }

    // Commits "KEY=VALUE ...", where an empty value deletes.
    private async Task<long> WriteAsync(string changes) => (await Store.CommitAsync(new KeyValueTransaction().Then(
    [
        .. changes.Split(' ').Select(change => change.Split('='))
            .Select(pair => pair[1] is "" ? TxnOperation.Delete(pair[0]) : TxnOperation.Put(pair[0], pair[1])),
    ]))).Revision;

    private async Task<long> DeleteAllAsync() =>
        (await Store.CommitAsync(new KeyValueTransaction().Then(TxnOperation.DeleteRange(KeyRange.All)))).Revision;

    private async Task<string> StateAsync() => string.Join(' ', await Store.EnumerateAsync("")
        .Select(item => $"{item.KeyAsString()}={item.ValueAsString()}").ToListAsync());

    private sealed class Intercepted(IKeyValueStore store, Func<Task> beforeCommit) : DelegatingKeyValueStore(store)
    {
        public override async ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options = default,
            CancellationToken cancellationToken = default)
        {
            await beforeCommit();
            return await base.TryCommitAsync(transaction, options, cancellationToken);
        }
    }
}
