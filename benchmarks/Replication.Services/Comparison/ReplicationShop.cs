using System.Text;
using Replication.TestSupport;

namespace Replication.Services.Comparison;

/// <summary>A line on collections, through the remote client. It has its own prefix, and its own log.</summary>
internal sealed class ReplicationShop : Shop
{
    private readonly ReplicationClient _client;
    private readonly JsonCollection<Account> _accounts;
    private readonly JsonCollection<Order> _orders;
    private readonly JsonQueue<Order> _queue;
    private readonly CancellationTokenSource _stop = new();
    private Task _relay = Task.CompletedTask;
    private FencingToken _lastToken;
    private long _added;

    public ReplicationShop(Line line, Uri leader)
        : base(line)
    {
        // Far nodes advertise their proxies, which would also delay the client.
        _client = new(new() { Endpoints = { leader }, DiscoverMembers = !line.IsFar });
        Store = _client.KeyValueStore("kv");
        Events = _client.ReplicatedLog(line.Name);
        _accounts = new(Store, $"{line.Name}/accounts/");
        _queue = new(Store, line.Name);
        _orders = new JsonCollection<Order>(Store, $"{line.Name}/orders/") { Outbox = Events }
            .WithIndex("customer", order => order.Customer).WithUniqueIndex("coupon", order => order.Coupon);
    }

    public IKeyValueStore Store { get; }

    public IReplicatedLog Events { get; }

    public override async Task CreateAsync()
    {
        if (Line.HasEvents || Line.Orders > 0)
        {
            await _orders.CreateIndexesAsync();
        }

        await LoadAsync(Line.Accounts, number => ($"accounts/{number}", Account.Opening));
        await LoadAsync(Line.Orders, number => ($"orders/{Order.NewId()}", Order.Numbered(number)));
        await Parallel.ForEachAsync(
            Enumerable.Range(0, Line.Delayed).Chunk(500), new ParallelOptions { MaxDegreeOfParallelism = 4 },
            async (numbers, token) => await Store.TransactAsync(
                tx =>
                {
                    Array.ForEach(numbers, n => tx.Enqueue(_queue, Order.Numbered(n), delay: TimeSpan.FromDays(1)));
                    return Task.FromResult(tx.Commit());
                },
                token));
        if (Line.HasEvents)
        {
            _relay = _orders.RunOutboxRelayAsync(cancellationToken: _stop.Token);
        }
    }

    public override Task FinishAsync() => !Line.HasEvents ? Task.CompletedTask
        : Wait.UntilAsync("the relay has sent all events", async () => await CountEventsAsync() >= _added);

    public override async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _relay.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _client.Dispose();
    }

    protected override async Task<bool> AddAsync(string id, Order order)
    {
        bool succeeded = (await _orders.AddAsync(id, order, [OutboxEvent.Create("placed", order)])).Succeeded;
        Interlocked.Add(ref _added, succeeded ? 1 : 0);
        return succeeded;
    }

    protected override async Task<Account?> GetAsync(string id) => (await _accounts.GetAsync(id))?.Value;

    protected override async Task<int> ReadPageAsync(string customer) =>
        (await _orders.Index("customer").GetPageAsync([customer], pageSize: PageSize)).Items
            .Count(item => item.Value.Customer == customer);

    protected override async Task<bool> TransferAsync(string[] ids) => (await _accounts.TransactAsync(async tx =>
    {
        List<Account> read = [];
        foreach (string id in ids)
        {
            read.Add((await tx.GetAsync(_accounts, id))!.Value);
        }

        tx.Replace(_accounts, ids[0], read[0].Plus(-1));
        tx.Replace(_accounts, ids[^1], read[^1].Plus(1));
        return tx.Commit();
    })).Succeeded;

    protected override async Task<bool> UpdateAsync(string id) =>
        (await _accounts.UpdateAsync(id, account => account.Plus(0))).Succeeded;

    protected override async Task<bool> LockAsync()
    {
        await using LockHandle held = await Store.AcquireLockAsync(Line.Name);
        Run.Check(held.FencingToken > _lastToken, "A fencing token did not increase.");
        _lastToken = held.FencingToken;
        return true;
    }

    protected override Task<bool> EnqueueAsync(Order order) => _queue.EnqueueAsync(order);

    protected override Task HandleAsync(Action<Order> handler, CancellationToken stop) => _queue.ConsumeAsync(
        (message, _) =>
        {
            handler(message.Value);
            return default;
        },
        new() { MaxConcurrency = Line.Callers / Line.Processes }, stop);

    // This reads the stored format, because counting would cover the delayed messages.
    protected override async Task<bool> HasMessagesAsync()
    {
        string keys = $"_queues/{Line.Name}/v1";
        long soon = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeMilliseconds();
        return await HasAsync(new($"{keys}/wait/", $"{keys}/wait/{soon:D14}"))
            || await HasAsync(KeyRange.Prefix($"{keys}/claim/"));

        async Task<bool> HasAsync(KeyRange range) =>
            (await Store.ReadRangeAsync(new(range) { Limit = 1, KeysOnly = true })).Count > 0;
    }

    protected override Task<long> CountOrdersAsync() => _orders.CountAsync();

    protected override async Task<long> CountEventsAsync() => (await Events.GetInfoAsync()).Count;

    protected override async Task<IReadOnlyList<Account>> ListAccountsAsync() =>
        [.. (await _accounts.GetPageAsync(Line.Accounts)).Items.Select(item => item.Value)];

    private Task LoadAsync<T>(int count, Func<int, (string Key, T Value)> item) =>
        Parallel.ForEachAsync(Enumerable.Range(0, count).Chunk(1000), async (numbers, token) =>
        {
            KeyValueBatch batch = new();
            foreach ((string key, T value) in numbers.Select(item))
            {
                batch.Put(Encoding.UTF8.GetBytes($"{Line.Name}/{key}"), Serialize(value));
            }

            await Store.WriteAsync(batch, cancellationToken: token);
        });
}
