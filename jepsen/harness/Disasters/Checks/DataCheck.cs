using System.Text.Json;
using Harness.Disasters.Clients;
using Harness.Operations;
using Orders = System.Collections.Generic.Dictionary<string, Harness.Disasters.Clients.ShopData.Order>;

namespace Harness.Disasters.Checks;

/// <summary>Checks the primary's data against the ledger and against itself, while customers keep writing.</summary>
/// <remarks>Orders are never deleted, and change only by being shipped. So two scans bound every read between them.
/// </remarks>
internal static class DataCheck
{
    public static async Task<ShopState> RunAsync(ShopDeployment run)
    {
        Site site = run.Primary.Site;
        DateTimeOffset asOf = DateTimeOffset.UtcNow;
        string[] stores = [.. run.Ledger.Stores];
        JsonElement[] rows = await ShopData.ScanAsync(run.Shell, site, ShopPrograms.Store);
        HashSet<string> facts =
            [.. ShopData.FactsOf(ShopPrograms.Store, rows), .. await ShopData.ReadFactsAsync(run.Shell, site, stores)];
        run.Ledger.Compare(facts, asOf);
        Orders before = new(ShopData.Under<ShopData.Order>(ShopData.Orders, rows));
        CheckSeats(before, new(ShopData.Under<string>("seats/", rows)));

        string[] events = await AwaitEventsAsync(run, facts);
        Dictionary<string, int> receipts = await AwaitReceiptsAsync(run, before.Keys);
        await AwaitMessagesAsync(run, before.Keys);
        List<(Lookup Lookup, string[] Ids)> results = [];
        foreach ((int index, Lookup lookup) in LookupsOf(site.Release).Index())
        {
            results.Add((lookup, await GetAsync(run, lookup.Path, index)));
        }

        rows = await ShopData.ScanAsync(run.Shell, site, ShopPrograms.Store);
        Require("events", "events have no write", events
            .Except(ShopData.FactsOf(ShopPrograms.Store, rows)).Except(run.Ledger.ExtraEvents()));
        Orders after = new(ShopData.Under<ShopData.Order>(ShopData.Orders, rows));
        results.ForEach(result => CheckLookup(result.Lookup, result.Ids, before, after));
        foreach (DeletedStore store in run.Deletions.Stores)
        {
            string[]? keys = store.IsRecreated
                ? Array.ConvertAll(await ShopData.ScanAsync(run.Shell, site, store.Name), ShopData.KeyOf)
                : await TryListAsync(run, store.Name);
            DeletionCheck.Check(store, keys, await TryListAsync(run, store.KeptAs));
        }

        return new(facts, before, events, receipts);
    }

    private static async Task<string[]?> TryListAsync(ShopDeployment run, string store) =>
        await run.Shell.QueryAsync(run.Primary.Site.CommandOf($"scan --store {store} --json")) is { ExitCode: 0 } scan
            ? Array.ConvertAll(Site.Rows(scan.Output), ShopData.KeyOf)
            : null;

    private static void CheckSeats(Orders orders, Dictionary<string, string> seats)
    {
        Require("seats", "seats or coupons were sold twice", orders.Values
            .SelectMany(order => new[] { $"{order.Seat}", order.Coupon ?? "" }).Where(name => name != "")
            .CountBy(name => name).Where(count => count.Value > 1).Select(count => count.Key));
        Require("seats", "orders lack their seat", orders
            .Where(order => order.Value.Seat is { } seat && seats.GetValueOrDefault($"{seat}") != order.Key)
            .Select(order => order.Key));
        Require("seats", "seats lack their order", seats
            .Where(seat => $"{orders.GetValueOrDefault(seat.Value)?.Seat}" != seat.Key).Select(seat => seat.Key));
    }

    private static Task<string[]> AwaitEventsAsync(ShopDeployment run, HashSet<string> facts) =>
        Eventually.GetAsync("events", async () =>
        {
            string[] events = await GetAsync(run, "events", turn: 0);
            string[] missing = [.. facts.Except(events).Where(ShopData.HasEvent)];
            return (missing is [] ? events : null, Describe("writes have no event", missing));
        });

    // A receipt may outlive its order, but no order gets two.
    private static Task<Dictionary<string, int>> AwaitReceiptsAsync(ShopDeployment run, IEnumerable<string> orders) =>
        Eventually.GetAsync("receipts", async () =>
        {
            JsonElement[] rows = await ShopData.ScanAsync(run.Shell, run.Primary.Site, ShopPrograms.Receipts);
            var counts = ShopData.Under<int>("receipts/", rows).ToDictionary(r => r.Key.Trim('{', '}'), r => r.Value);
            Require("receipts", "orders have several receipts", counts.Keys.Where(id => counts[id] > 1));
            string[] missing = [.. orders.Except(counts.Keys)];
            return (missing is [] ? counts : null, Describe("orders have no receipt", missing));
        });

    private static Task AwaitMessagesAsync(ShopDeployment run, IEnumerable<string> orders) =>
        Eventually.HoldsAsync(QueueCheck.Name, async () =>
            run.Queue.Check(await ShopData.ScanAsync(run.Shell, run.Primary.Site, ShopPrograms.Store), orders)
                is [_, ..] missing
                ? Describe("orders have a message that never had its effect", missing)
                : null);

    private static Lookup[] LookupsOf(Release release) =>
    [
        new("federated", _ => true),
        new("indexes/coupon", _ => true),
        .. Customers.People.Select(name => new Lookup($"indexes/customer?customer={name}", o => o.Customer == name)),
        .. (release.Features.Contains(ShopPrograms.Index) ? (bool[])[false, true] : [])
            .Select(shipped => new Lookup($"indexes/shipped?shipped={shipped}", order => order.Shipped == shipped)),
    ];

    private static void CheckLookup(Lookup lookup, string[] ids, Orders before, Orders after)
    {
        Require("lookups", $"orders are missing from /{lookup.Path}", before.Keys.Except(ids)
            .Where(id => lookup.Matches(before[id]) && after.TryGetValue(id, out var later) && lookup.Matches(later)));
        Require("lookups", $"orders do not belong in /{lookup.Path}", ids.Where(id => !MayMatch(id)));
        Require("lookups", $"orders are repeated in /{lookup.Path}",
            ids.CountBy(id => id).Where(count => count.Value > 1).Select(count => count.Key));

        bool MayMatch(string id) => after.TryGetValue(id, out var later)
            && (lookup.Matches(later) || lookup.Matches(before.GetValueOrDefault(id, later with { Shipped = false })));
    }

    private static async Task<string[]> GetAsync(ShopDeployment run, string path, int turn)
    {
        IReadOnlyList<Machine> machines = run.Primary.Site.Machines;
        ShopClient.Response response =
            await run.Customers.Client.RequireAsync(HttpMethod.Get, machines[turn % machines.Count], path);
        return JsonSerializer.Deserialize<string[]>(response.Body)!;
    }

    private static void Require(string check, string problem, IEnumerable<string> offenders)
    {
        if (offenders.ToArray() is [_, ..] some)
        {
            throw new ViolationException(check, Describe(problem, some));
        }
    }

    private static string Describe(string problem, string[] offenders) =>
        $"{offenders.Length} {problem}: {string.Join(", ", offenders.Take(5))}.";

    private sealed record Lookup(string Path, Func<ShopData.Order, bool> Matches);
}
