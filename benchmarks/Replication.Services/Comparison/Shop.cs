using System.Diagnostics;
using System.Text.Json;

namespace Replication.Services.Comparison;

/// <param name="Changes">Counts the writes, so that a lost or repeated one shows.</param>
internal sealed record Account(long Balance, long Changes)
{
    public static Account Opening { get; } = new(1_000_000, 0);

    public Account Plus(long amount) => new(Balance + amount, Changes + 1);
}

internal sealed record Order(string Product, int Quantity, string Customer, string Coupon, string Address)
{
    public const int Customers = 500;

    private static readonly string Padding = new('a', 120);

    public static string NewId() => Guid.NewGuid().ToString("N");

    public static Order Numbered(long number) =>
        new("Espresso beans, 1 kg", 1 + (int)(number % 7), $"{number % Customers}", $"coupon-{number}", Padding);
}

/// <summary>The data of one line in one system, and the calls on it. A write returns whether it committed.</summary>
internal abstract class Shop(Line line) : ICallers
{
    protected const int PageSize = 20;

    private long _lastOrder;

    protected Line Line => line;

    /// <summary>Opens a shop from the URI of a node, or from a connection string of PostgreSQL.</summary>
    public static Shop Open(Line line, string address) => address.StartsWith("http:", StringComparison.Ordinal)
        ? new ReplicationShop(line, new(address))
        : new PostgreSqlShop(line, address);

    /// <summary>Creates the line's data, which no other line uses.</summary>
    public abstract Task CreateAsync();

    /// <summary>Waits for the work that acknowledged calls have left behind.</summary>
    public virtual Task FinishAsync() => Task.CompletedTask;

    /// <summary>Runs this process's share of the callers, each in a closed loop.</summary>
    /// <remarks>The time includes the handling of their messages.</remarks>
    public async Task<Pass> RunAsync(TimeSpan duration)
    {
        await using Handlers? handlers = line.Work == Work.Queue ? new(HandleAsync) : null;
        Stopwatch clock = Stopwatch.StartNew();
        Pass pass = Pass.Merge(await Task.WhenAll(
            Enumerable.Range(0, line.Callers / line.Processes).Select(_ => Task.Run(RepeatAsync))));
        await FinishAsync();
        await (handlers?.DrainAsync(HasMessagesAsync) ?? Task.CompletedTask);
        return pass with
        {
            Seconds = clock.Elapsed.TotalSeconds,
            Handled = handlers?.Handled ?? 0,
            HeapBytes = handlers is null ? 0 : GC.GetTotalMemory(forceFullCollection: true),
        };

        async Task<Pass> RepeatAsync()
        {
            List<double> times = [];
            int failed = 0;
            for (TimeSpan start = clock.Elapsed; start < duration; start = clock.Elapsed)
            {
                try
                {
                    if (await CallAsync())
                    {
                        times.Add((clock.Elapsed - start).TotalMilliseconds);
                        continue;
                    }
                }
                catch (Exception error) when (error is ReplicationException or Npgsql.NpgsqlException)
                {
                    await Console.Error.WriteLineAsync($"{line.Name}: {error.Message}");
                }

                failed++;
            }

            return new(0, [.. times], failed);
        }
    }

    /// <summary>Checks the data against all passes, including the warm-up. A failed call may have committed.</summary>
    public async Task CheckAsync(Pass all)
    {
        if (line.HasEvents)
        {
            CheckWrites("orders", await CountOrdersAsync(), 1);
            CheckWrites("events", await CountEventsAsync(), 1);
        }
        else if (line.Work == Work.Queue)
        {
            CheckWrites("handled messages", all.Handled, 1);
        }
        else if (line.Work is Work.Transaction or Work.Update)
        {
            IReadOnlyList<Account> accounts = await ListAccountsAsync();
            long gain = accounts.Sum(account => account.Balance) - (line.Accounts * Account.Opening.Balance);
            Run.Check(gain == 0, $"{line.Name}: the sum of the balances changed by {gain}.");
            CheckWrites("changes", accounts.Sum(account => account.Changes), line.Work == Work.Update ? 1 : 2);
        }

        void CheckWrites(string what, long count, int perCall) => Run.Check(
            count >= perCall * all.Count && count <= perCall * (all.Count + all.Failed),
            $"{line.Name}: {GetType().Name} has {count} {what} after {all.Count} calls and {all.Failed} failures.");
    }

    public abstract ValueTask DisposeAsync();

    /// <summary>Gives the JSON that a collection stores.</summary>
    protected static byte[] Serialize<T>(T value) =>
        JsonSerializer.SerializeToUtf8Bytes(value, JsonSerializerOptions.Web);

    protected abstract Task<bool> AddAsync(string id, Order order);

    protected abstract Task<Account?> GetAsync(string id);

    protected abstract Task<int> ReadPageAsync(string customer);

    /// <summary>Reads accounts one by one, and moves 1 from the first to the last.</summary>
    protected abstract Task<bool> TransferAsync(string[] ids);

    protected abstract Task<bool> UpdateAsync(string id);

    protected abstract Task<bool> LockAsync();

    protected abstract Task<bool> EnqueueAsync(Order order);

    /// <summary>Runs this process's share of the handlers, until it is stopped.</summary>
    protected abstract Task HandleAsync(Action<Order> handler, CancellationToken stop);

    /// <summary>Tells whether any message is due or running.</summary>
    protected abstract Task<bool> HasMessagesAsync();

    protected abstract Task<long> CountOrdersAsync();

    protected abstract Task<long> CountEventsAsync();

    protected abstract Task<IReadOnlyList<Account>> ListAccountsAsync();

    private static string RandomId(int count) => $"{Random.Shared.Next(count)}";

    private async Task<bool> CallAsync()
    {
        switch (line.Work)
        {
            case Work.Get:
                Run.Check(await GetAsync(RandomId(line.Accounts)) == Account.Opening, "A get missed its account.");
                return true;
            case Work.IndexPage:
                Run.Check(await ReadPageAsync(RandomId(Order.Customers)) == PageSize, "An index page is not full.");
                return true;
            case Work.Transaction:
                HashSet<string> ids = [];
                while (ids.Count < line.Reads)
                {
                    ids.Add(RandomId(line.Accounts));
                }

                return await TransferAsync([.. ids]);
            case Work.Update:
                return await UpdateAsync(RandomId(line.Accounts));
            case Work.Lock:
                return await LockAsync();
            case Work.Queue:
                return await EnqueueAsync(Order.Numbered(Interlocked.Increment(ref _lastOrder)));
            default:
                return await AddAsync(Order.NewId(), Order.Numbered(Interlocked.Increment(ref _lastOrder)));
        }
    }
}
