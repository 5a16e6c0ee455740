using System.Diagnostics;
using System.Text.Json.Nodes;
using Replication;
using Replication.Geo;

namespace MultiRegion;

/// <summary>Loses east under load, fails back, and looks for every order and event.</summary>
internal sealed class Scenario(Topology topology, Steps steps) : IDisposable
{
    private const int OrdersPerStep = 50;

    private readonly Shop _east = new(topology, Region.East), _west = new(topology, Region.West);
    private readonly ReplicationClient _eastNode = Connect(topology, Region.East);
    private readonly ReplicationClient _westNode = Connect(topology, Region.West);
    private readonly string _lost = $"lost-{DateTime.UtcNow:yyyyMMdd-HHmmss}";

    public static async Task<int> RunAsync(Topology topology, CancellationToken token)
    {
        using Scenario scenario = new(topology, new Steps(token));
        return await scenario.RehearseAsync() ? 0 : 1;
    }

    public void Dispose()
    {
        _east.Dispose();
        _west.Dispose();
        _eastNode.Dispose();
        _westNode.Dispose();
    }

    private static ReplicationClient Connect(Topology topology, Region region)
    {
        string folder = topology.Certificates(region);
        return new(new()
        {
            Endpoints = { new(Topology.UrlOf(topology.Node(region))) },
            ConnectTimeout = TimeSpan.FromSeconds(5),
            AttemptTimeout = TimeSpan.FromSeconds(5),
            ClusterId = Guid.Parse(File.ReadAllText(Path.Combine(folder, "cluster-id"))),
            CertificateFiles = new()
            {
                AuthorityPath = Path.Combine(folder, "ca.pem"),
                CertificatePath = Path.Combine(folder, "operator.pem"),
                KeyPath = Path.Combine(folder, "operator.key"),
            },
        });
    }

    private static async Task<bool> CanTakeOverAsync(ReplicationClient node, CancellationToken token) =>
        await node.Standby.GetStatusAsync(token) is { Role: GeoRole.Standby, FailsOverAutomatically: true } status
        && status.Groups.Count(group => group.State == CopyState.Copied) == 2;

    private async Task<bool> RehearseAsync()
    {
        await steps.DoAsync("Switch everything on", RestoreAsync);
        await FoundClustersAsync();
        await steps.UntilAsync("Wait until east is the primary, and west is ready to take over", async token =>
            await _east.IsHealthyAsync("primary", token) && await _west.IsHealthyAsync("ready", token)
            && await CanTakeOverAsync(_westNode, token));

        await UnderLoadAsync(LoseEastAsync);
        string[] files = Directory.GetFiles(Path.Combine(topology.OperatorHome, _lost), "store-orders-*");
        HashSet<string> reported =
        [
            .. files.SelectMany(File.ReadLines).Select(line => JsonNode.Parse(line)!)
                .Where(change => (string?)change["type"] == "put").Select(change => $"{change["key"]}"),
        ];
        if (!await AccountAsync("west", _west, _westNode, reported))
        {
            return false;
        }

        await RunToolAsync($"import {_lost}/{Path.GetFileName(files.Single())} --store orders --config west.json");
        await UnderLoadAsync(ReturnToEastAsync);
        await RunToolAsync("standby verify --config west.json");
        return await AccountAsync("east", _east, _eastNode, reported: null);
    }

    // Only once: a node cannot tell a new cluster from a lost disk.
    private async Task FoundClustersAsync()
    {
        string marker = Path.Combine(topology.OperatorHome, "founded");
        if (!File.Exists(marker))
        {
            using ReplicationClient north = Connect(topology, Region.North);
            await steps.DoAsync("Found the three clusters", token => Task.WhenAll(
                north.BootstrapAsync(token), _eastNode.BootstrapAsync(token), _westNode.BootstrapAsync(token)));
            await File.WriteAllTextAsync(marker, "");
        }
    }

    private async Task LoseEastAsync()
    {
        await WaitForOrdersAsync("Place orders in both regions: east accepts them", _east);
        await RunToolAsync("standby failover --dry-run --config west.json");

        // Without the cut, it would be chance whether an acknowledged order is lost.
        await steps.DoAsync(
            "Cut the line between east and west", token => Sockets.SwitchAsync(topology.LineSwitch, false, token));
        await WaitForOrdersAsync("East still has the arbiter's lease, and accepts orders that west never gets", _east);
        await steps.DoAsync(
            "Switch east off", token => Sockets.SwitchAsync(topology.PowerSwitch(Region.East), false, token));
        Stopwatch outage = Stopwatch.StartNew();
        await WaitForOrdersAsync("Wait for west to take over by itself", _west, count: 1);
        steps.Say($"  West accepted an order {outage.Elapsed.TotalSeconds:F1} s after east was lost");
        await WaitForOrdersAsync("Place orders in west", _west);

        await steps.DoAsync("Switch east and the line on", RestoreAsync);
        await steps.UntilAsync("Wait until east knows that it was replaced", async token =>
            await _eastNode.Standby.GetStatusAsync(token) is { Role: GeoRole.Fenced });
        await RunToolAsync($"standby failback --yes --output {_lost} --config east.json");
    }

    private async Task ReturnToEastAsync()
    {
        await steps.UntilAsync("Wait until east has its copy", token => CanTakeOverAsync(_eastNode, token));
        await RunToolAsync("standby switchover --config east.json");
        await WaitForOrdersAsync("Place orders in east", _east);
        await steps.UntilAsync("Wait until only east reports itself as the primary", async token =>
            await _east.IsHealthyAsync("primary", token) && !await _west.IsHealthyAsync("primary", token)
            && await CanTakeOverAsync(_westNode, token));
    }

    private async Task RestoreAsync(CancellationToken token)
    {
        await Sockets.SwitchAsync(topology.PowerSwitch(Region.East), true, token);
        await Sockets.SwitchAsync(topology.LineSwitch, true, token);
    }

    private async Task UnderLoadAsync(Func<Task> action)
    {
        using CancellationTokenSource stop = new();
        Task load = Task.WhenAll(_east.PlaceOrdersAsync(stop.Token), _west.PlaceOrdersAsync(stop.Token));
        try
        {
            await action();
        }
        finally
        {
            await stop.CancelAsync();
            await load;
        }
    }

    private Task WaitForOrdersAsync(string step, Shop shop, int count = OrdersPerStep)
    {
        int target = shop.Acknowledged.Count + count;
        return steps.UntilAsync(step, _ => Task.FromResult(shop.Acknowledged.Count >= target));
    }

    private async Task RunToolAsync(string command)
    {
        string output = "";
        await steps.DoAsync($"$ replication {command}", async token =>
            output = await Programs.RunToolAsync(topology.OperatorHome, $"{command} --timeout 1min", token));

        // An import lists each revision in which the relay only emptied the outbox.
        Console.WriteLine(string.Join('\n', output.TrimEnd().Split('\n').Where(IsNotRelay)));

        static bool IsNotRelay(string line) => !line.Contains("deletes of the outbox relay", StringComparison.Ordinal);
    }

    private async Task<bool> AccountAsync(string name, Shop shop, ReplicationClient node, HashSet<string>? reported)
    {
        await steps.UntilAsync($"Wait until the relay in {name} has emptied the outbox", async token =>
            await node.KeyValueStore("orders").CountAsync("_outbox/", cancellationToken: token) == 0);
        HashSet<string> orders = [], events = [];
        await steps.DoAsync($"Read the orders and events in {name}", async token =>
            (events, orders) = (await shop.ReadEventsAsync(token), await shop.ReadOrdersAsync("orders", token)));
        return new Accounting([.. _east.Acknowledged, .. _west.Acknowledged], orders, events, reported)
            .Report(Console.Out) && await CheckIndexesAsync(name, shop, orders);
    }

    private async Task<bool> CheckIndexesAsync(string name, Shop shop, HashSet<string> orders)
    {
        string? failure = null;
        await steps.DoAsync($"Look up each customer's orders in {name}, and use their coupons again", async token =>
        {
            foreach (string customer in new[] { Region.East.Name, Region.West.Name })
            {
                string[] own =
                    [.. orders.Where(key => key.StartsWith($"orders/{customer}-", StringComparison.Ordinal))];
                HashSet<string> found = await shop.ReadOrdersAsync($"customers/{customer}/orders", token);
                failure ??= !found.SetEquals(own) ? $"the index has {found.Count} of {customer}'s {own.Length} orders."
                    : !await shop.RefusesCouponOfAsync(own[0], token) ? $"a coupon from {customer} was used twice."
                    : null;
            }
        });
        Console.WriteLine(failure is null ? "The lookups are right, and no coupon works twice." : $"FAILED: {failure}");
        return failure is null;
    }
}
