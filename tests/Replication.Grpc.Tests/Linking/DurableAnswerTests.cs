using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo;
using Replication.Stores;

namespace Replication.Grpc.Tests.Linking;

/// <summary>Calls that change nothing, and so rest on earlier writes.</summary>
[Trait("Size", "Large")]
public sealed class DurableAnswerTests : TwoSiteTest
{
    private static readonly WriteDurability Geo = WriteDurability.GeoAcked("dr");
    private static readonly LogRecord Event = new() { Position = 1 };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_answer_waits_until_the_standby_has_the_writes_that_it_rests_on(bool remote)
    {
        IKeyValueStore store = remote ? East.Store : East.Nodes[1].OpenStore("kv");
        IReplicatedLog log = remote ? East.Client.ReplicatedLog("log") : East.Nodes[1].OpenLog("log");
        await PauseAndWriteAsync(store, log);
        JsonCollection<int> effects = new JsonCollection<int>(store, "e/").WithDurability(Geo);
        Inbox inbox = new(store, "billing");
        Task<JsonTransactionResult> first = inbox.TransactAsync(Event, tx => AddAsync(tx, effects));
        await Wait.UntilAsync(async () => await effects.GetAsync("a") is not null);
        await using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        using SingletonJobService seed = new(
            services, new HelperSource<PartitionedStore>("kv", new("kv", [store.WithDurability(Geo)])), "s",
            JobKind.Seed, (_, _, _) => Task.CompletedTask, NullLogger.Instance);

        Task<WriteDurability>[] answers =
        [
            .. Answers(store, log, Geo),
            LevelOfAsync(inbox.TransactAsync(Event, tx => AddAsync(tx, effects)), JsonWriteStatus.AlreadyHandled),
        ];
        Task duplicate = Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.WithDurability(Geo).PutStringAsync("u/c", """{"mail":"ann"}"""));
        LeaseInfo lease = await store.GrantLeaseAsync(TimeSpan.FromMinutes(5));
        await store.PutAsync("token", "secret", leaseId: lease.Id);
        Task revoke = store.WithDurability(Geo).RevokeLeaseAsync(lease.Id).AsTask();
        Task[] all = [.. answers, duplicate, revoke, seed.RunAsync(default)];
        await Task.Delay(500);
        Assert.All(all, answer => Assert.False(answer.IsCompleted));
        await Task.WhenAll(West.Links.ResumeAsync("dr"), West.Client.Links("log").ResumeAsync("dr"));

        await Task.WhenAll([first, .. all]);
        Assert.All(await Task.WhenAll(answers), level => Assert.Equal(Geo, level));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_answer_of_a_partitioned_handle_waits_for_the_standby_too(bool remote)
    {
        PartitionedLinks[] links = await Task.WhenAll(
            PartitionedLinkTests.LinkAsync(East, West),
            PartitionedLinkTests.LinkAsync(East, West, GroupKind.ReplicatedLog, "events"));
        PartitionedStore store = remote
            ? await East.Client.OpenPartitionedStoreAsync("items")
            : await East.Nodes[1].OpenPartitionedStoreAsync("items");
        PartitionedLog log = remote
            ? await East.Client.OpenPartitionedLogAsync("events")
            : await East.Nodes[1].OpenPartitionedLogAsync("events");
        await Task.WhenAll(links.Select(each => each.PauseAsync("dr")));
        await using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        await SeedAsync(store);
        await store.PutStringAsync("n/a", "1");
        await log.AppendAsync("k", Key);
        JsonCollection<int> effects = new JsonCollection<int>(store, "e/").WithDurability(Geo);
        Inbox inbox = new(store, "billing");
        Task<JsonTransactionResult> first = HandleAsync();
        await Wait.UntilAsync(async () => await effects.GetAsync("a") is not null);
        PartitionedStore durable = store.WithDurability(Geo);
        JsonCollection<int>[] numbers =
            [new JsonCollection<int>(store, "n/").WithDurability(Geo), new(durable.WithSession(), "n/")];

        Task<WriteDurability>[] answers =
        [
            .. numbers.SelectMany(ItemAnswers),
            .. numbers.SelectMany(each => TransactionAnswers(store, each)),
            .. TransactionAnswers(durable, new(store, "n/")),
            RawAsync(() => durable.CompareAndSetAsync("n/a"u8.ToArray(), null, Key), WriteOutcome.ConditionFailed),
            RawAsync(() => durable.DeleteAsync("absent"u8.ToArray()), WriteOutcome.Committed),
            LevelOfAsync(HandleAsync(), JsonWriteStatus.AlreadyHandled),
            RefusedAsync(log.WithDurability(Geo).AppendBatchAsync("k", [new(Key)], new() { ExpectedPosition = 1 })),
        ];
        Task[] all = [.. answers, SeedAsync(durable)];
        await Task.Delay(500);
        Assert.All(all, answer => Assert.False(answer.IsCompleted));
        await Task.WhenAll(links.Select(each => each.ResumeAsync("dr")));

        await Task.WhenAll([first, .. all]);
        Assert.All(await Task.WhenAll(answers), level => Assert.Equal(Geo, level));

        Task<JsonTransactionResult> HandleAsync() => inbox.TransactAsync(Event, "e/a", tx => AddAsync(tx, effects));

        async Task SeedAsync(PartitionedStore handle)
        {
            using SingletonJobService seed = new(
                services, new HelperSource<PartitionedStore>("items", handle), "s", JobKind.Seed,
                (_, _, _) => Task.CompletedTask, NullLogger.Instance);
            await seed.RunAsync(default);
        }
    }

    [Fact]
    public async Task An_answer_names_its_fallback_or_fails_without_the_copies()
    {
        IReplicatedLog log = East.Client.ReplicatedLog("log");
        await PauseAndWriteAsync(East.Store, log);
        await Wait.UntilAsync(async () => await IsPausedAsync("kv") && await IsPausedAsync("log"));

        WriteDurability[] levels = await Task.WhenAll(Answers(East.Store, log, Geo.WithFallback(WriteDurability.All)));

        Assert.All(levels, level => Assert.Equal(WriteDurability.All, level));
        await Assert.AllAsync(Answers(East.Store, log, WriteDurability.Regions("mars")), async answer =>
            Assert.Equal(
                RejectReason.CopyRuleUnmet, (await Assert.ThrowsAsync<WriteFailedException>(() => answer)).Reason));

        async Task<bool> IsPausedAsync(string group) =>
            (await East.Client.Links(group).GetStatusAsync()).Links[0].IsPaused;
    }

    [Fact]
    public async Task Only_a_level_above_quorum_costs_a_write_whichever_handle_sets_it()
    {
        CopyRule rule = new(regionsMin: 1);
        (IKeyValueStore Store, int Commits)[] handles =
        [
            (East.Store, 0), (East.Store.WithSession(), 0), (East.Store.WithAcknowledgement(rule), 2),
            (East.Nodes[1].KeyValueStore("kv").WithAcknowledgement(rule), 2),
            (East.Store.WithDurability(WriteDurability.All).WithSession(), 2),
        ];
        foreach ((IKeyValueStore store, int commits) in handles)
        {
            CountingStore counted = new(store);
            JsonCollection<int> numbers = new(counted, "n/");

            await numbers.DeleteAsync("absent", "*");
            await numbers.TransactAsync(async tx => await tx.GetAsync(numbers, "a") is null ? tx.Abort("") : null!);

            Assert.Equal(commits, counted.Commits);
        }
    }

    private static Task<WriteDurability>[] Answers(IKeyValueStore store, IReplicatedLog log, WriteDurability level)
    {
        // The transactions start on the plain store, so only the collection asks for the level.
        JsonCollection<int> numbers = new JsonCollection<int>(store, "n/").WithDurability(level);
        JsonCollection<User> users = new JsonCollection<User>(store, "u/").WithDurability(level);
        IKeyValueStore durable = store.WithDurability(level);
        return
        [
            .. ItemAnswers(numbers),
            .. TransactionAnswers(PartitionedStore.Of(store), numbers),
            LevelOfAsync(users.AddAsync("b", new("ann")), JsonWriteStatus.UniqueViolation),
            RawAsync(() => durable.CompareAndSetAsync("n/a"u8.ToArray(), null, Key), WriteOutcome.ConditionFailed),
            RawAsync(() => durable.DeleteAsync("absent"u8.ToArray()), WriteOutcome.Committed),
            RefusedAsync(log.WithDurability(level).AppendBatchAsync([new(Key)], new() { ExpectedPosition = 1 })),
        ];
    }

    private static Task<WriteDurability>[] ItemAnswers(JsonCollection<int> numbers) =>
    [
        LevelOfAsync(numbers.AddAsync("a", 1), JsonWriteStatus.AlreadyExists),
        LevelOfAsync(numbers.ReplaceAsync("a", 2, new('0', 32)), JsonWriteStatus.ETagMismatch),
        LevelOfAsync(numbers.UpdateAsync("absent", number => number), JsonWriteStatus.NotFound),
        LevelOfAsync(numbers.DeleteAsync("absent", "*"), JsonWriteStatus.NotFound),
    ];

    private static Task<WriteDurability>[] TransactionAnswers(PartitionedStore store, JsonCollection<int> numbers)
    {
        return
        [
            LevelOfAsync(store.TransactAsync(tx => AddAsync(tx, numbers)), JsonWriteStatus.AlreadyExists),
            LevelOfAsync(ReadAsync(tx => tx.Commit()), JsonWriteStatus.Succeeded),
            LevelOfAsync(ReadAsync(tx => tx.Abort("paid")), JsonWriteStatus.Aborted),
        ];

        Task<JsonTransactionResult> ReadAsync(Func<JsonTransaction, JsonTransactionDecision> decide) =>
            store.TransactAsync(async tx => await tx.GetAsync(numbers, "a") is null ? null! : decide(tx));
    }

    private static async Task<WriteDurability> RawAsync(
        Func<ValueTask<KeyValueWriteResult>> write, WriteOutcome expected)
    {
        KeyValueWriteResult result = await write();
        Assert.Equal(expected, result.Outcome);
        return result.Durability;
    }

    private static async Task<WriteDurability> RefusedAsync(ValueTask<LogAppendResult> append)
    {
        LogAppendResult result = await append;
        Assert.Equal(WriteOutcome.ConditionFailed, result.Outcome);
        return result.Durability;
    }

    private static async Task<JsonTransactionDecision> AddAsync(JsonTransaction tx, JsonCollection<int> numbers)
    {
        tx.Add(numbers, "a", 1);
        return tx.Commit();
    }

    private static async Task<WriteDurability> LevelOfAsync<T>(Task<JsonWriteResult<T>> write, JsonWriteStatus expected)
    {
        Assert.Equal(expected, (await write).Status);
        return (await write).Durability;
    }

    private static async Task<WriteDurability> LevelOfAsync(Task<JsonTransactionResult> run, JsonWriteStatus expected)
    {
        Assert.Equal(expected, (await run).Status);
        return (await run).Durability;
    }

    // Leaves writes that only the primary has, as first attempts that ended as Indeterminate do.
    private async Task PauseAndWriteAsync(IKeyValueStore store, IReplicatedLog log)
    {
        await Task.WhenAll(new[] { East, West }.Select(at => at.Client.ReplicatedLog("log").GetInfoAsync().AsTask()));
        await new JsonCollection<User>(store, "u/").WithUniqueIndex("mail", user => user.Mail).CreateIndexesAsync();
        await Task.WhenAll(West.FollowAsync(East), West.FollowAsync(East, "log"));
        await Task.WhenAll(West.Links.PauseAsync("dr"), West.Client.Links("log").PauseAsync("dr"));
        await store.PutStringAsync("n/a", "1");
        await store.PutStringAsync("u/a", """{"mail":"ann"}""");
        await store.PutStringAsync("_seeded/s", "1");
        await log.AppendAsync(Key);
    }

    private sealed record User(string Mail);

    private sealed class CountingStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public int Commits { get; private set; }

        public override ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
        {
            Commits++;
            return base.TryCommitAsync(transaction, options, cancellationToken);
        }
    }
}
