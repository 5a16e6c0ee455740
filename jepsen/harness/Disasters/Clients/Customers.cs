using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using Harness.Operations;
using Harness.Operations.Steps;
using Harness.Streams;
using KvProcesses.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Disasters.Clients;

/// <summary>Customers in both regions, whatever their roles. In each, one orders with the default durability, and
/// one with <c>GeoAcked</c>.</summary>
internal sealed class Customers(IReadOnlyList<DataRegion> regions, CallRecorder recorder, ulong seed) : IAsyncDisposable
{
    // Orders wait for a while, so that another version or region ships them.
    private const int Backlog = 30;

    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _unshipped = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private Task _loops = Task.CompletedTask;
    private volatile string? _crash;
    private int _ids;

    public static IReadOnlyList<string> People { get; } = ["ada", "bob", "eve"];

    public OrderLedger Ledger { get; } = new();

    public ShopClient Client { get; } = new();

    public void Start()
    {
        SplitMix64 seeds = new(seed);
        _loops = Task.WhenAll([.. regions.SelectMany(region =>
            new[] { RunAsync(region, false, new(seeds.Next())), RunAsync(region, true, new(seeds.Next())) })]);
    }

    /// <summary>Waits until a region has acknowledged some orders that begin from now on.</summary>
    public async Task AwaitOrdersAsync(DataRegion region, int count = 3, bool isGeo = false)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        await Eventually.HoldsAsync("availability", () =>
        {
            Write[] tried = [.. Ledger.Writes.Where(
                write => write.Began > now && write.IsOrder && write.Region == region.Name && write.IsGeo == isGeo)];
            return tried.Count(write => write.IsAcknowledged) >= count
                ? null
                : $"{region.Name} takes no {(isGeo ? "GeoAcked " : "")}orders: {tried.LastOrDefault()?.Detail}";
        });
        if (_crash is { } crash)
        {
            throw new ViolationException("service", crash);
        }
    }

    /// <summary>Orders a certain seat, until that is acknowledged or the seat is sold.</summary>
    public Task BuyAsync(DataRegion region, int seat, SplitMix64 random) =>
        Eventually.HoldsAsync("availability", async () =>
        {
            ShopData.Order order = new(random.Pick(People), seat, Coupon: null, Shipped: false, Note: null);
            string id = $"o{Interlocked.Increment(ref _ids)}";
            Write write = await WriteAsync(
                ShopData.Placed + id, region, random.Pick(region.Site.Machines), $"orders/{id}?geo=false", order);
            return write.IsAcknowledged || write.Detail.Contains("Aborted", StringComparison.Ordinal)
                ? null
                : $"{region.Name} does not sell seat {seat}: {write.Detail}";
        });

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _loops;
        _stop.Dispose();
        Client.Dispose();
    }

    private async Task RunAsync(DataRegion region, bool isGeo, SplitMix64 random)
    {
        while (!_stop.IsCancellationRequested)
        {
            await Task.Delay(isGeo ? 400 : 150, CancellationToken.None);
            if (region.Site.Machines is not [_, ..] machines
                || !await PlaceAsync(region, random.Pick(machines), isGeo, random) || isGeo)
            {
                continue;
            }

            if (_unshipped.Count > Backlog && _unshipped.TryDequeue(out string? id))
            {
                await WriteAsync(ShopData.Shipped + id, region, random.Pick(machines), $"orders/{id}/ship");
            }

            if (region.Site.Release.Stores.Where(name => ShopData.AddedStoreOf(name) is not null).ToArray()
                is [.., var store])
            {
                string entry = $"{store}/{Interlocked.Increment(ref _ids)}";
                await WriteAsync(entry, region, random.Pick(machines), $"stores/{entry}");
            }
        }
    }

    // Seats and coupons follow the clock, so that customers compete for them, also across the regions.
    private async Task<bool> PlaceAsync(DataRegion region, Machine machine, bool isGeo, SplitMix64 random)
    {
        string id = $"o{Interlocked.Increment(ref _ids)}";
        int time = (int)_clock.ElapsedMilliseconds;
        ShopData.Order order = new(
            random.Pick(People), (time / 500 * 10) + random.Next(0, 10), random.Flip() ? null : $"c{time / 300}",
            Shipped: false, Note: "by the aisle");
        Write write = await WriteAsync(ShopData.Placed + id, region, machine, $"orders/{id}?geo={isGeo}", order, isGeo);
        if (!write.IsAcknowledged)
        {
            return false;
        }

        // Only a version with the field stores it.
        if (JsonElement.Parse(write.Detail).TryGetProperty("note", out _))
        {
            Ledger.Add(write with { Fact = ShopData.Noted + id });
        }

        if (!isGeo)
        {
            _unshipped.Enqueue(id);
        }

        return true;
    }

    private async Task<Write> WriteAsync(
        string fact, DataRegion region, Machine machine, string path, object? body = null, bool isGeo = false)
    {
        DateTimeOffset began = DateTimeOffset.UtcNow;
        HistoryValue value = HistoryValue.FromText(fact);
        ShopClient.Response response = await recorder.RecordAsync<ShopClient.Response>(
            "write", HistoryValue.FromText(region.Name), value,
            () => new(Client.SendAsync(HttpMethod.Put, machine, path, body, stop: _stop.Token)),
            end => (Operations.Clients.Writer.TypeOf(OutcomeOf(end.Status)), value));
        Write write =
            new(fact, region.Name, isGeo, began, DateTimeOffset.UtcNow, OutcomeOf(response.Status), response.Body);
        Ledger.Add(write);
        if (response.Status == 500)
        {
            _crash ??= $"An exception other than the library's own ended {write}. See {machine.Name}.log.";
        }

        return write;
    }

    private static WriteOutcome OutcomeOf(int status) => status switch
    {
        200 => WriteOutcome.Committed,
        (>= 400 and < 500) or 503 => WriteOutcome.Rejected,
        _ => WriteOutcome.Indeterminate,
    };
}
